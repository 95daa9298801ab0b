package shardrpc

import (
	"context"
	"errors"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/shard/transport/peernet"
)

// This file moves requests from a leader that does not respond to its successor, long before the connection times out.

var errLeaderReplaced = errors.New("the shard has a new leader")

// tenure is the time from when the directory names a node as a shard's leader until it names another one. Forgetting the
// leader does not end its tenure.
type tenure struct {
	leader NodeID
	ctx    context.Context
	end    context.CancelFunc // nil until the shard has had a leader
}

// setLeader records a leader, which cancels the reads at its predecessor. The caller must hold Directory.mu.
func (r *shardRoute) setLeader(leader NodeID) {
	r.leader = leader
	if r.tenure.leader == leader {
		return
	}
	if r.tenure.end != nil {
		r.tenure.end()
	}
	ctx, end := context.WithCancel(context.Background())
	r.tenure = tenure{leader: leader, ctx: ctx, end: end}
}

// cancelOnSuccessor calls cancel with errLeaderReplaced as soon as a node other than leader leads the shard. The caller
// must call stop when its read has ended.
func (d *Directory) cancelOnSuccessor(shard allocator.ShardID, leader NodeID, cancel context.CancelCauseFunc) (stop func() bool) {
	d.mu.RLock()
	current := d.routes[shard].tenure
	d.mu.RUnlock()
	if current.leader != leader {
		cancel(errLeaderReplaced)
	}
	return context.AfterFunc(current.ctx, func() { cancel(errLeaderReplaced) })
}

// leaveSilentNode searches for the successors of a node while it is silent on conn, and abandons the proposals that it has
// received for their shards. Those attempts get an unknown outcome, so the dispatcher repeats them. A former leader that is
// not silent keeps its proposals, because it can report their true outcomes.
//
// The connection stays open, because the node may be merely busy, and still lead other shards.
func (d *Directory) leaveSilentNode(id NodeID, conn *peernet.Conn) {
	for conn.IsSilent() && d.ctx.Err() == nil {
		hasSuccessor := d.shardsLedByOthers(id)
		for shard := range allocator.ShardID(d.ActiveShards()) {
			if !hasSuccessor[shard] {
				d.SearchLeader(shard)
			}
		}
		conn.AbandonCalls(errLeaderReplaced, func(call peernet.ResponseHandler) bool {
			proposal, ok := call.(*remoteProposal)
			return ok && hasSuccessor[proposal.p.Shard]
		})
		sleep.For(conn.Context(), refreshInterval)
	}
}

// shardsLedByOthers reports for each shard whether its last known leader is a node other than id.
func (d *Directory) shardsLedByOthers(id NodeID) (byShard [allocator.MaxShards]bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for shard := range d.routes {
		leader := d.routes[shard].tenure.leader
		byShard[shard] = leader != "" && leader != id
	}
	return byShard
}

// isSilent reports whether the member is connected, but does not respond.
func (m *member) isSilent() bool {
	client, isRemote := m.node.(*Client)
	if !isRemote {
		return false
	}
	conn := client.peer.CurrentConn()
	return conn != nil && conn.IsSilent()
}
