package raftnet

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/transport/peernet"
)

const (
	// snapshotBytesPerTimeout is how much of a received snapshot a follower must install within one Timeout.
	snapshotBytesPerTimeout = 256 << 10

	// snapshotBufferSize is how much of a snapshot is sent at a time.
	snapshotBufferSize = 64 << 10
)

// A snapshot's connection has one frame with the request, then the snapshot, and in the other
// direction one frame with the answer:
//
//	install  version, term, last entry, its term, index of the configuration, bytes of the
//	         snapshot: 8 bytes each; the configuration to the end

// installRequest is a message.
type installRequest struct{ *raft.InstallSnapshotRequest }

func (r installRequest) Size() int { return 48 + len(r.Configuration) }

func (r installRequest) AppendTo(b []byte) []byte {
	b = appendUint64s(b, uint64(r.SnapshotVersion), r.Term, r.LastLogIndex, r.LastLogTerm, r.ConfigurationIndex, uint64(r.InstallSnapshotRequest.Size))
	return append(b, r.Configuration...)
}

func decodeInstall(body []byte, from raft.RPCHeader) (*raft.InstallSnapshotRequest, error) {
	d := decoder{b: body}
	r := &raft.InstallSnapshotRequest{
		RPCHeader: from, SnapshotVersion: raft.SnapshotVersion(d.u64()),
		Term: d.u64(), LastLogIndex: d.u64(), LastLogTerm: d.u64(), ConfigurationIndex: d.u64(), Size: int64(d.u64()),
	}
	if r.Size < 0 {
		return nil, errTrailingData
	}
	r.Configuration = append([]byte(nil), d.b...)
	return r, d.err
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	nc, err := t.net.endpoint.Open(t.ctx, string(id), peernet.Snapshots, t.shard)
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }()
	stop := context.AfterFunc(t.ctx, func() { _ = nc.Close() })
	defer stop()
	timeout := t.net.cfg.Timeout
	out := bufio.NewWriterSize(idleTimeoutConn{nc, timeout}, snapshotBufferSize)
	_, err = out.Write(peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindInstall, Shard: t.shard}, installRequest{req}))
	if err == nil {
		_, err = io.CopyN(out, data, req.Size)
	}
	if err == nil {
		err = out.Flush()
	}
	if err == nil {
		err = nc.SetReadDeadline(time.Now().Add(timeout * time.Duration(1+req.Size/snapshotBytesPerTimeout)))
	}
	if err != nil {
		return err
	}
	a, err := readResponse(nc)
	resp.Term, resp.Success = a.term, a.flags&flagYes != 0
	return err
}

func readResponse(r io.Reader) (response, error) {
	h, body, _, err := peernet.NewReader(r).Next()
	switch {
	case err != nil:
		return response{}, err
	case h.Kind == peernet.KindRefusal:
		return response{}, errors.New(string(body))
	}
	return decodeResponse(body)
}

// idleTimeoutConn fails if no data moves for a while.
type idleTimeoutConn struct {
	net.Conn
	timeout time.Duration
}

func (c idleTimeoutConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c idleTimeoutConn) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// incomingSnapshot is an incoming snapshot.
type incomingSnapshot struct {
	io.Reader
	response chan raft.RPCResponse // buffered
	done     chan struct{}         // closed after the answer
}

// wait waits for the answer, or until ctx ends.
func (i *incomingSnapshot) wait(ctx context.Context) {
	select {
	case <-i.done:
	case <-ctx.Done():
	}
}

// receiveSnapshot lets Raft install a snapshot, and sends the answer.
func (n *Net) receiveSnapshot(nc net.Conn, from string, shard uint16) {
	conn := idleTimeoutConn{nc, n.cfg.Timeout}
	a, err := n.installSnapshot(nc, peernet.NewReader(conn), raft.ServerID(from), shard)
	frame := peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindAnswer}, a)
	if err != nil {
		n.cfg.Log.Info("snapshot not installed", "shard", shard, "from", from, "error", err)
		frame = peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindRefusal}, peernet.Text(err.Error()))
	}
	_, _ = conn.Write(frame) // if this fails, the other side gets no answer
}

func (n *Net) installSnapshot(nc net.Conn, r *peernet.Reader, from raft.ServerID, shard uint16) (response, error) {
	t := n.transport(shard)
	if t == nil {
		return response{}, errNoReplica
	}
	stop := context.AfterFunc(t.ctx, func() { _ = nc.Close() }) // Raft may be reading
	defer stop()
	_, body, _, err := r.Next() // streams have one kind only
	if err != nil {
		return response{}, err
	}
	req, err := decodeInstall(body, rpcHeader(from))
	if err != nil {
		return response{}, err
	}
	in := &incomingSnapshot{io.LimitReader(r, req.Size), make(chan raft.RPCResponse, 1), make(chan struct{})}
	defer close(in.done)
	if !t.tryEnqueue(incomingRequest{command: req, snapshot: in}) {
		return response{}, errQueueFull
	}
	select {
	case a := <-in.response:
		return toResponse(a.Response), a.Error
	case <-t.ctx.Done():
		return response{}, errNoReplica
	}
}
