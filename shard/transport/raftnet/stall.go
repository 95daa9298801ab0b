package raftnet

import (
	"errors"
	"net"
	"os"
	"time"

	"stockade/internal/keepalive"
)

// A pause on a snapshot's connection does not prove that the other node is lost, because TCP also pauses for seconds on a
// lossy link. Neither does the loss of the connection that the two nodes share. A transfer ends early only if both happen.
const (
	// maxStall is how long a transfer may pause while the nodes are connected.
	maxStall = keepalive.Timeout
	// maxStallOfLostSender is how long a transfer may pause while its sender is disconnected. Raft reads a snapshot in its
	// main loop, so the follower cannot vote meanwhile. The time lets TCP retransmit a packet four times.
	maxStallOfLostSender = 3500 * time.Millisecond
	// stallCheckInterval is how often a blocked read checks these limits.
	stallCheckInterval = 250 * time.Millisecond
)

var (
	errStalled  = errors.New("the snapshot transfer has stalled")
	errNodeLost = errors.New("the node was lost during the snapshot transfer")
)

// checkSender returns an error if a follower must stop waiting for the data of a snapshot.
func (n *Net) checkSender(sender string, waited time.Duration) error {
	switch {
	case waited >= maxStall:
		return errStalled
	case waited >= maxStallOfLostSender && n.endpoint.Peer(sender).CurrentConn() == nil:
		return errNodeLost
	}
	return nil
}

// checkInstaller returns an error if a leader must stop waiting for a follower to install a snapshot of the given size.
// The follower sends nothing until it has finished. The leader tolerates a brief disconnection, because it would have to
// send the whole snapshot again.
func (n *Net) checkInstaller(follower string, size int64, waited time.Duration) error {
	lostAt := n.endpoint.Peer(follower).DisconnectedSince()
	switch {
	case waited >= n.timeoutFor(size):
		return errStalled
	case !lostAt.IsZero() && time.Since(lostAt) >= maxStall:
		return errNodeLost
	}
	return nil
}

// stallCheckingReader reads from a connection, and calls check regularly while a read is blocked. An error from check
// also fails all later reads, because Raft drains the reader of a snapshot that has failed.
type stallCheckingReader struct {
	conn  net.Conn
	check func(waited time.Duration) error
	err   error
}

// Read implements io.Reader.
func (r *stallCheckingReader) Read(b []byte) (int, error) {
	for waited := stallCheckInterval; r.err == nil; waited += stallCheckInterval {
		if err := r.conn.SetReadDeadline(time.Now().Add(stallCheckInterval)); err != nil {
			return 0, err
		}
		n, err := r.conn.Read(b)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
		r.err = r.check(waited)
	}
	return 0, r.err
}

// stallLimitingWriter writes to a connection. Each write must complete within maxStall.
type stallLimitingWriter struct{ conn net.Conn }

// Write implements io.Writer.
func (w stallLimitingWriter) Write(b []byte) (int, error) {
	if err := w.conn.SetWriteDeadline(time.Now().Add(maxStall)); err != nil {
		return 0, err
	}
	return w.conn.Write(b)
}
