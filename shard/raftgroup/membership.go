package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// What a node asks of a group that runs: who is in it, who leads, how far the others are; and what it changes
// about that.

// maxCaughtUpLag is how many entries a replica may lack to vote or lead next: what is under way at
// full load, and is sent within milliseconds.
const maxCaughtUpLag = 256

// Leading reports whether this replica is the leader by its own knowledge.
func (g *Group) Leading() bool { return g.Raft.State() == raft.Leader }

// Leader is the node that leads by the knowledge of this replica, empty if none is known, and
// since when that has been so.
func (g *Group) Leader() (shardrpc.NodeID, time.Time) { return g.leader.get() }

// Rebuilding reports whether this replica does not vote yet, because it lacks what it once had.
func (g *Group) Rebuilding() bool { return g.transport.filter.votes.isWithheld() }

// Committed is the last entry that this replica or a leader has called committed.
func (g *Group) Committed() uint64 {
	return max(g.Raft.CommitIndex(), g.transport.filter.committed.Load())
}

// Had is the last entry that each of the other servers is known to have had on its disk.
func (g *Group) Had() map[string]shardrpc.Position { return g.transport.filter.peerAcks.positions() }

// Barrier returns nil when everything that was committed before the call has
// been applied here, and this replica led at some time during the call.
func (g *Group) Barrier(ctx context.Context) error { return g.barriers.wait(ctx) }

// Servers gives the group's servers, and the index of the log entry that says so.
func (g *Group) Servers() (all []placement.Server, index uint64) {
	future := g.Raft.GetConfiguration()
	for _, s := range future.Configuration().Servers {
		all = append(all, placement.Server{Name: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return all, future.Index()
}

// Lags gives how many entries of the leader's log each follower has not acknowledged in this term. Of one that
// has not answered since this node started that is unknown. It means something on the leader only.
func (g *Group) Lags() map[raft.ServerID]uint64 {
	last := g.Raft.LastIndex()
	lags := make(map[raft.ServerID]uint64)
	for _, s := range g.Raft.GetConfiguration().Configuration().Servers {
		if matched, respondedAt := g.transport.followers.progress(s.ID); s.ID != g.cfg.Self && !respondedAt.IsZero() {
			lags[s.ID] = last - min(last, matched)
		}
	}
	return lags
}

// KeepsUp reports whether a server answers this one, which leads, and has nearly everything.
func (g *Group) KeepsUp(server string) bool {
	id := raft.ServerID(server)
	if id == g.cfg.Self {
		return true
	}
	matched, respondedAt := g.transport.followers.progress(id)
	return time.Since(respondedAt) < responsiveWindow && matched+maxCaughtUpLag >= g.Raft.LastIndex()
}

// Change adds a server, lets it vote or removes it, unless the servers are not those of the log entry index
// any more. It gives up when ctx ends.
func (g *Group) Change(ctx context.Context, action placement.Action, server string, index uint64) error {
	id, address := raft.ServerID(server), raft.ServerAddress(server)
	return awaitFuture(ctx, func() raft.Future {
		switch action {
		case placement.Learn:
			return g.Raft.AddNonvoter(id, address, index, acceptTimeout)
		case placement.Promote:
			return g.Raft.AddVoter(id, address, index, acceptTimeout)
		default:
			return g.Raft.RemoveServer(id, index, acceptTimeout)
		}
	})
}

// HandOver moves the leadership to another server, if this one leads: to a certain one, or
// without a name to the one that has most. It gives up when ctx ends.
func (g *Group) HandOver(ctx context.Context, to string) error {
	voters := 0
	servers, _ := g.Servers()
	for _, s := range servers {
		if s.Voter {
			voters++
		}
	}
	if !g.Leading() || voters < 2 {
		return nil
	}
	if to == "" {
		return awaitFuture(ctx, func() raft.Future { return g.Raft.LeadershipTransfer() })
	}
	return awaitFuture(ctx, func() raft.Future {
		return g.Raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to))
	})
}

// awaitFuture has Raft begin something and waits for it until ctx ends.
func awaitFuture(ctx context.Context, begin func() raft.Future) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	go func() { result <- begin().Error() }() // ends with a timeout, the term, or with Raft
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
