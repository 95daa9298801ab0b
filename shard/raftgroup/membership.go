package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// This file has the methods that inspect and change the members and the leader of a running group.

// maxCaughtUpLag is how many entries a replica may lag and still be promoted to voter or leader. That many can be
// in flight under full load, and they arrive within milliseconds.
const maxCaughtUpLag = 256

// IsLeader reports whether this replica believes that it is the leader.
func (g *Group) IsLeader() bool { return g.Raft.State() == raft.Leader }

// Leader returns the node that this replica believes to be the leader, and the time of the last change. The ID is
// empty if no leader is known.
func (g *Group) Leader() (shardrpc.NodeID, time.Time) { return g.leader.get() }

// IsRebuilding reports whether this replica withholds its votes because it may lack acknowledged entries.
func (g *Group) IsRebuilding() bool { return g.transport.filter.votes.isWithheld() }

// HighestKnownCommitIndex returns the highest commit index that this replica has reached or has received from a leader.
func (g *Group) HighestKnownCommitIndex() uint64 {
	return max(g.Raft.CommitIndex(), g.transport.filter.highestLeaderCommit.Load())
}

// PeerAcks returns the last log position that each other server is known to have had on disk.
func (g *Group) PeerAcks() map[string]shardrpc.AckedPosition {
	return g.transport.filter.peerAcks.positions()
}

// Barrier waits until all entries that were committed before the call are applied locally. It returns nil only if
// this replica was the leader at some time during the call.
func (g *Group) Barrier(ctx context.Context) error { return g.barriers.wait(ctx) }

// Servers returns the members of the group, and the log index that Raft reports for that configuration.
// In hashicorp/raft v1.8.0, GetConfiguration does not fill in the index, so it is always 0.
func (g *Group) Servers() (all []placement.Server, index uint64) {
	future := g.Raft.GetConfiguration()
	for _, s := range future.Configuration().Servers {
		all = append(all, placement.Server{Name: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return all, future.Index()
}

// FollowerLags returns how many entries of the leader's log each follower has not acknowledged. It omits followers
// that have not responded since this node started. The result is meaningful only on the leader.
func (g *Group) FollowerLags() map[raft.ServerID]uint64 {
	last := g.Raft.LastIndex()
	lags := make(map[raft.ServerID]uint64)
	for _, s := range g.Raft.GetConfiguration().Configuration().Servers {
		if matched, respondedAt := g.transport.followers.progress(s.ID); s.ID != g.cfg.Self && !respondedAt.IsZero() {
			lags[s.ID] = last - min(last, matched)
		}
	}
	return lags
}

// IsServerCaughtUp reports whether a server is responsive and has nearly all entries. The result is meaningful only on
// the leader.
func (g *Group) IsServerCaughtUp(server string) bool {
	id := raft.ServerID(server)
	if id == g.cfg.Self {
		return true
	}
	matched, respondedAt := g.transport.followers.progress(id)
	return time.Since(respondedAt) < responsiveWindow && matched+maxCaughtUpLag >= g.Raft.LastIndex()
}

// ChangeMembership adds, promotes or removes a server. Unless index is 0, it fails if the current Raft configuration
// is not the one at that log index. It stops waiting when ctx ends.
func (g *Group) ChangeMembership(ctx context.Context, action placement.Action, server string, index uint64) error {
	id, address := raft.ServerID(server), raft.ServerAddress(server)
	return awaitFuture(ctx, func() raft.Future {
		switch action {
		case placement.AddNonvoter:
			return g.Raft.AddNonvoter(id, address, index, raftEnqueueTimeout)
		case placement.Promote:
			return g.Raft.AddVoter(id, address, index, raftEnqueueTimeout)
		default:
			return g.Raft.RemoveServer(id, index, raftEnqueueTimeout)
		}
	})
}

// TransferLeadership transfers leadership to the server to, or to the most up-to-date voter if to is empty. It does
// nothing if this replica is not the leader or is the only voter. It stops waiting when ctx ends.
func (g *Group) TransferLeadership(ctx context.Context, to string) error {
	voters := 0
	servers, _ := g.Servers()
	for _, s := range servers {
		if s.Voter {
			voters++
		}
	}
	if !g.IsLeader() || voters < 2 {
		return nil
	}
	if to == "" {
		return awaitFuture(ctx, func() raft.Future { return g.Raft.LeadershipTransfer() })
	}
	return awaitFuture(ctx, func() raft.Future {
		return g.Raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to))
	})
}

// awaitFuture starts a Raft operation with begin, and waits for its result until ctx ends.
func awaitFuture(ctx context.Context, begin func() raft.Future) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	// The future completes on a timeout, at the end of the term, or when Raft shuts down.
	go func() { result <- begin().Error() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
