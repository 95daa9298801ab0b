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
	// snapshotScale is how much of a received snapshot a follower must install within one Timeout.
	snapshotScale = 256 << 10

	// snapshotBuffer is how much of a snapshot is sent at a time.
	snapshotBuffer = 64 << 10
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
	b = appendNumbers(b, uint64(r.SnapshotVersion), r.Term, r.LastLogIndex, r.LastLogTerm, r.ConfigurationIndex, uint64(r.InstallSnapshotRequest.Size))
	return append(b, r.Configuration...)
}

func decodeInstall(body []byte, from raft.RPCHeader) (*raft.InstallSnapshotRequest, error) {
	d := decoder{b: body}
	r := &raft.InstallSnapshotRequest{
		RPCHeader: from, SnapshotVersion: raft.SnapshotVersion(d.u64()),
		Term: d.u64(), LastLogIndex: d.u64(), LastLogTerm: d.u64(), ConfigurationIndex: d.u64(), Size: int64(d.u64()),
	}
	if r.Size < 0 {
		return nil, errRest
	}
	r.Configuration = append([]byte(nil), d.b...)
	return r, d.err
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	nc, err := t.net.endpoint.Open(t.life, string(id), peernet.Snapshots, t.shard)
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }()
	stop := context.AfterFunc(t.life, func() { _ = nc.Close() })
	defer stop()
	timeout := t.net.cfg.Timeout
	out := bufio.NewWriterSize(steadyConn{nc, timeout}, snapshotBuffer)
	_, err = out.Write(peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindInstall, Shard: t.shard}, installRequest{req}))
	if err == nil {
		_, err = io.CopyN(out, data, req.Size)
	}
	if err == nil {
		err = out.Flush()
	}
	if err == nil {
		err = nc.SetReadDeadline(time.Now().Add(timeout * time.Duration(1+req.Size/snapshotScale)))
	}
	if err != nil {
		return err
	}
	a, err := readAnswer(nc)
	resp.Term, resp.Success = a.term, a.flags&flagYes != 0
	return err
}

func readAnswer(r io.Reader) (answer, error) {
	h, body, _, err := peernet.NewReader(r).Next()
	switch {
	case err != nil:
		return answer{}, err
	case h.Kind == peernet.KindRefusal:
		return answer{}, errors.New(string(body))
	}
	return decodeAnswer(body)
}

// steadyConn fails if no data moves for a while.
type steadyConn struct {
	net.Conn
	timeout time.Duration
}

func (c steadyConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c steadyConn) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// install is an incoming snapshot.
type install struct {
	io.Reader
	answer chan raft.RPCResponse // buffered
	done   chan struct{}         // closed after the answer
}

// wait waits for the answer, or until ctx ends.
func (i *install) wait(ctx context.Context) {
	select {
	case <-i.done:
	case <-ctx.Done():
	}
}

// receiveSnapshot lets Raft install a snapshot, and sends the answer.
func (n *Net) receiveSnapshot(nc net.Conn, from string, shard uint16) {
	steady := steadyConn{nc, n.cfg.Timeout}
	a, err := n.install(nc, peernet.NewReader(steady), raft.ServerID(from), shard)
	frame := peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindAnswer}, a)
	if err != nil {
		n.cfg.Log.Info("snapshot not installed", "shard", shard, "from", from, "error", err)
		frame = peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindRefusal}, peernet.Text(err.Error()))
	}
	_, _ = steady.Write(frame) // if this fails, the other side gets no answer
}

func (n *Net) install(nc net.Conn, r *peernet.Reader, from raft.ServerID, shard uint16) (answer, error) {
	t := n.transport(shard)
	if t == nil {
		return answer{}, errNoShard
	}
	stop := context.AfterFunc(t.life, func() { _ = nc.Close() }) // Raft may be reading
	defer stop()
	_, body, _, err := r.Next() // streams have one kind only
	if err != nil {
		return answer{}, err
	}
	req, err := decodeInstall(body, rpcHeader(from))
	if err != nil {
		return answer{}, err
	}
	in := &install{io.LimitReader(r, req.Size), make(chan raft.RPCResponse, 1), make(chan struct{})}
	defer close(in.done)
	if !t.offer(request{command: req, install: in}) {
		return answer{}, errBusy
	}
	select {
	case a := <-in.answer:
		return toAnswer(a.Response), a.Error
	case <-t.life.Done():
		return answer{}, errNoShard
	}
}
