package raftnet

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"stockade/internal/keepalive"
	"stockade/internal/sleep"
	"stockade/shard/transport/peernet"
)

// A snapshot that fails starts over, so a transfer must outlast the faults of a lossy link. There, TCP pauses for many
// seconds, and the connection that the two nodes share breaks briefly.
const (
	// maxStall is how long a transfer may pause while the nodes are connected.
	maxStall = keepalive.NodeTimeout
	// maxWriteTime is longer, because the kernel resumes a write only after it has sent much of the socket's buffer.
	maxWriteTime = 5 * maxStall
	// A sender is lost if its transfer has paused for lostSenderStall, and it has been disconnected for lostSenderAbsence.
	// A silent node is disconnected after about 1.5 seconds, so both times end together. They are short because Raft
	// reads a snapshot in its main loop, and the follower cannot vote meanwhile.
	lostSenderStall   = 3500 * time.Millisecond
	lostSenderAbsence = 2 * time.Second
	// A follower is lost if its transfer has paused and it has been disconnected, both for lostFollowerSilence. The
	// disconnection alone proves nothing, because a snapshot can fill a slow link so that no handshake completes in time.
	// The sender sees progress only when a write returns.
	lostFollowerSilence = 15 * time.Second
	// stallCheckInterval is how often these limits are checked.
	stallCheckInterval = 250 * time.Millisecond
)

var (
	errStalled    = errors.New("the snapshot transfer has stalled")
	errSenderLost = errors.New("the sender of the snapshot is unreachable")
)

func hasBeenDisconnectedFor(p *peernet.Peer, d time.Duration) bool {
	since := p.DisconnectedSince()
	return !since.IsZero() && time.Since(since) >= d
}

// closeWhenFollowerIsLost closes the connection of a snapshot when its follower is lost or ctx ends. A deadline would not
// suffice, because a follower sends nothing while it installs the snapshot, which can take minutes.
func closeWhenFollowerIsLost(ctx context.Context, w *stallLimitingWriter, follower *peernet.Peer) {
	progressAt := time.Now()
	for sleep.For(ctx, stallCheckInterval) {
		if w.hasWritten.Swap(false) {
			progressAt = time.Now()
		}
		if time.Since(progressAt) >= lostFollowerSilence && hasBeenDisconnectedFor(follower, lostFollowerSilence) {
			break
		}
	}
	_ = w.conn.Close()
}

// stallLimitingReader reads a snapshot from a connection until the transfer stalls or its sender is lost. All later
// reads then fail at once, because Raft drains the reader of a snapshot that has failed.
type stallLimitingReader struct {
	conn   net.Conn
	sender *peernet.Peer
	err    error
}

// Read implements io.Reader.
func (r *stallLimitingReader) Read(b []byte) (int, error) {
	for waited := stallCheckInterval; r.err == nil; waited += stallCheckInterval {
		if err := r.conn.SetReadDeadline(time.Now().Add(stallCheckInterval)); err != nil {
			return 0, err
		}
		n, err := r.conn.Read(b)
		switch {
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return n, err
		case n > 0:
			return n, nil
		case waited >= maxStall:
			r.err = errStalled
		case waited >= lostSenderStall && hasBeenDisconnectedFor(r.sender, lostSenderAbsence):
			r.err = errSenderLost
		}
	}
	return 0, r.err
}

// stallLimitingWriter writes to a connection. Each write must complete within maxWriteTime.
type stallLimitingWriter struct {
	conn       net.Conn
	hasWritten atomic.Bool // A write has ended since closeWhenFollowerIsLost last checked.
}

// Write implements io.Writer.
func (w *stallLimitingWriter) Write(b []byte) (int, error) {
	if err := w.conn.SetWriteDeadline(time.Now().Add(maxWriteTime)); err != nil {
		return 0, err
	}
	defer w.hasWritten.Store(true)
	return w.conn.Write(b)
}
