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

// snapshotBufferSize is the size of the writes in which a snapshot is sent.
const snapshotBufferSize = 64 << 10

// A snapshot uses a dedicated connection. The leader sends one frame with the request, followed by the snapshot.
// The follower sends one frame with the response. The body of the request is:
//
//	version 8, term 8, last index 8, last term 8, configuration index 8, snapshot size 8,
//	then the configuration up to the end of the frame

// installSnapshotMessage encodes a raft.InstallSnapshotRequest as a peernet.Message.
type installSnapshotMessage struct{ *raft.InstallSnapshotRequest }

func (r installSnapshotMessage) Size() int { return 48 + len(r.Configuration) }

func (r installSnapshotMessage) AppendTo(b []byte) []byte {
	b = appendUint64s(b, uint64(r.SnapshotVersion), r.Term, r.LastLogIndex, r.LastLogTerm)
	b = appendUint64s(b, r.ConfigurationIndex, uint64(r.InstallSnapshotRequest.Size))
	return append(b, r.Configuration...)
}

func decodeInstallSnapshot(body []byte, from raft.RPCHeader) (*raft.InstallSnapshotRequest, error) {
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

// InstallSnapshot implements raft.Transport. The caller should call FailSlowlyIfAbsent first.
func (t *Transport) InstallSnapshot(
	id raft.ServerID, _ raft.ServerAddress,
	req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	nc, err := t.net.endpoint.OpenStream(t.ctx, string(id), peernet.PurposeSnapshot, t.shard)
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }()
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	writer := &stallLimitingWriter{conn: nc}
	go closeWhenFollowerIsLost(ctx, writer, t.net.endpoint.Peer(string(id))) // It stops when ctx ends.
	out := bufio.NewWriterSize(writer, snapshotBufferSize)
	_, err = out.Write(peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindInstallSnapshot, Shard: t.shard}, installSnapshotMessage{req}))
	if err == nil {
		_, err = io.CopyN(out, data, req.Size)
	}
	if err == nil {
		err = out.Flush()
	}
	if err == nil {
		err = nc.SetReadDeadline(time.Now().Add(t.net.timeoutFor(req.Size)))
	}
	if err != nil {
		return err
	}
	a, err := readResponse(nc)
	resp.Term, resp.Success = a.term, a.flags&flagSuccessOrLeadershipTransfer != 0
	return err
}

func readResponse(r io.Reader) (response, error) {
	h, body, _, err := peernet.NewReader(r).Next()
	switch {
	case err != nil:
		return response{}, err
	case h.Kind == peernet.KindRejection:
		return response{}, errors.New(string(body))
	}
	return decodeResponse(body)
}

// incomingSnapshot is a snapshot that this node is receiving. Raft reads the data from it.
type incomingSnapshot struct {
	io.Reader
	response chan raft.RPCResponse // buffered
	done     chan struct{}         // closed when installSnapshot returns
}

// wait blocks until the installation has finished or ctx ends.
func (i *incomingSnapshot) wait(ctx context.Context) {
	select {
	case <-i.done:
	case <-ctx.Done():
	}
}

// receiveSnapshot serves a snapshot connection. It lets Raft install the snapshot, and sends the response.
func (n *Net) receiveSnapshot(nc net.Conn, from string, shard uint16) {
	in := peernet.NewReader(&stallLimitingReader{conn: nc, sender: n.endpoint.Peer(from)})
	a, err := n.installSnapshot(nc, in, raft.ServerID(from), shard)
	frame := peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindResponse}, a)
	if err != nil {
		n.cfg.Log.Info("snapshot not installed", "shard", shard, "from", from, "error", err)
		frame = peernet.AppendFrame(nil, peernet.Header{Kind: peernet.KindRejection}, peernet.Text(err.Error()))
	}
	out := &stallLimitingWriter{conn: nc}
	_, _ = out.Write(frame) // If this write fails, the leader sees an error and retries.
}

// installSnapshot reads the request from r, queues it for the shard's Raft, and waits for Raft's response.
func (n *Net) installSnapshot(nc net.Conn, r *peernet.Reader, from raft.ServerID, shard uint16) (response, error) {
	t := n.transport(shard)
	if t == nil {
		return response{}, errNoReplica
	}
	stop := context.AfterFunc(t.ctx, func() { _ = nc.Close() }) // unblocks Raft if it is reading the snapshot
	defer stop()
	_, body, _, err := r.Next() // The first frame is always KindInstallSnapshot.
	if err != nil {
		return response{}, err
	}
	req, err := decodeInstallSnapshot(body, rpcHeader(from))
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
