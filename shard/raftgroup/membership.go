package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/sleep"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// This file has the methods that inspect and change the members and the leader of a running group.

// maxCaughtUpLag is how many entries a replica may lag and still be promoted to voter or leader. That many can be
// in flight under full load, and they arrive within milliseconds.
const maxCaughtUpLag = 256

// IsLeader reports whether this replica believes that it is the leader.
func (g *Group) IsLeader() bool { return g.raft.State() == raft.Leader }

// Leader returns the node that this replica believes to be the leader, and the time of the last change. The ID is
// empty if no leader is known.
func (g *Group) Leader() (shardrpc.NodeID, time.Time) { return g.leader.get() }

// LeaderServer returns the server ID of the replica that this replica believes to be the leader, or an empty string.
func (g *Group) LeaderServer() string {
	_, id := g.raft.LeaderWithID()
	return string(id)
}

// Term returns this replica's current term.
func (g *Group) Term() uint64 { return g.raft.CurrentTerm() }

// LastIndex returns the index of the last entry in this replica's log or snapshot.
func (g *Group) LastIndex() uint64 { return g.raft.LastIndex() }

// CommitIndex returns the index of the last local entry that this replica knows to be committed.
func (g *Group) CommitIndex() uint64 { return g.raft.CommitIndex() }

// SnapshotIndex returns the last index that the latest snapshot includes, or zero. It may be called before Start.
func (g *Group) SnapshotIndex() uint64 { return g.snapshots.LastEntry().Index }

// CachedLogBytes returns the size of the log entries that this replica keeps in memory.
func (g *Group) CachedLogBytes() int64 { return g.logStore.CachedBytes() }

// IsRebuilding reports whether this replica withholds its votes because it may lack acknowledged entries.
func (g *Group) IsRebuilding() bool { return g.transport.filter.votes.isWithheld() }

// IsCatchingUp reports whether this replica is installing a snapshot, or was far behind when the leader last sent its
// commit index. Its state may be unavailable meanwhile.
func (g *Group) IsCatchingUp() bool { return g.transport.filter.catchingUp.Load() && !g.IsLeader() }

// AppliedIndex returns the index of the last entry that this replica has applied. Raft's own applied index includes
// entries that are only queued for the state machine, and stands still during a long replay. The state machine's index
// omits barriers.
func (g *Group) AppliedIndex() uint64 {
	queued := g.raft.AppliedIndex()
	if applying := g.fsm.ApplyingIndex(); applying > 0 {
		return applying - 1
	}
	return max(queued, g.fsm.Progress().Index)
}

// HighestKnownCommitIndex returns the highest commit index that this replica has reached or has received from a leader.
func (g *Group) HighestKnownCommitIndex() uint64 {
	return max(g.raft.CommitIndex(), g.transport.filter.highestLeaderCommit.Load())
}

// PeerAcks returns the last log position that each other server is known to have had on disk.
func (g *Group) PeerAcks() map[string]shardrpc.AckedPosition {
	return g.transport.filter.peerAcks.positions()
}

// Barrier waits until all entries that were committed before the call are applied locally. It returns nil only if
// this replica was the leader at some time during the call. It stops waiting when ctx ends or the group shuts down.
func (g *Group) Barrier(ctx context.Context) error { return g.waitFor(ctx, g.barriers.joinNextRound()) }

// Servers returns the members of the group according to the latest configuration, which may not be committed.
func (g *Group) Servers() (all []placement.Server) {
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
		all = append(all, placement.Server{Name: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return all
}

// CommittedServers is like Servers, but returns nil while a membership change is in progress. The result is meaningful
// only on a leader that has committed an entry in its term. Raft itself does not show whether a configuration is
// committed, because GetConfiguration always reports the index 0.
func (g *Group) CommittedServers() []placement.Server {
	g.membershipMu.Lock()
	defer g.membershipMu.Unlock()
	if g.pendingChanges > 0 {
		return nil
	}
	return g.Servers()
}

func (g *Group) addPendingChanges(delta int) {
	g.membershipMu.Lock()
	defer g.membershipMu.Unlock()
	g.pendingChanges += delta
}

// waitForPendingChanges waits until Raft has reported the outcome of every membership change, or ctx ends. It must be
// called before Raft shuts down, because a change that is left in the state machine's queue never completes. Once the
// transport is closed, an uncommitted change fails when the leader's lease ends.
func (g *Group) waitForPendingChanges(ctx context.Context) {
	const pollInterval = 10 * time.Millisecond
	for {
		g.membershipMu.Lock()
		pending := g.pendingChanges
		g.membershipMu.Unlock()
		if pending == 0 || !sleep.For(ctx, pollInterval) {
			return
		}
	}
}

// FollowerLags returns how many entries of the leader's log each follower has not acknowledged. It omits followers
// that have not responded since this node started. The result is meaningful only on the leader.
func (g *Group) FollowerLags() map[raft.ServerID]uint64 {
	last := g.raft.LastIndex()
	lags := make(map[raft.ServerID]uint64)
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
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
	return time.Since(respondedAt) < responsiveWindow && matched+maxCaughtUpLag >= g.raft.LastIndex()
}

// ChangeMembership adds, promotes, demotes or removes a server, and waits until the change is committed. It stops
// waiting when ctx ends.
func (g *Group) ChangeMembership(ctx context.Context, action placement.Action, server string) error {
	const anyConfiguration = 0
	id, address := raft.ServerID(server), raft.ServerAddress(server)
	return g.await(ctx, func() error {
		g.addPendingChanges(1)
		defer g.addPendingChanges(-1)
		if g.ctx.Err() != nil { // PrepareShutdown may already have waited for the pending changes.
			return raft.ErrRaftShutdown
		}
		switch action {
		case placement.AddNonvoter:
			return g.raft.AddNonvoter(id, address, anyConfiguration, raftEnqueueTimeout).Error()
		case placement.Promote:
			promotion := g.raft.AddVoter(id, address, anyConfiguration, raftEnqueueTimeout)
			// Raft sends the entry before it counts the server as a voter, and ignores an acknowledgment that arrives in
			// between. Another entry gets a new one. Nothing waits for this barrier.
			g.raft.Barrier(raftEnqueueTimeout)
			return promotion.Error()
		case placement.Demote:
			return g.raft.DemoteVoter(id, anyConfiguration, raftEnqueueTimeout).Error()
		default:
			return g.raft.RemoveServer(id, anyConfiguration, raftEnqueueTimeout).Error()
		}
	})
}

// TransferLeadership transfers leadership to the server to, or to the most up-to-date voter if to is empty. It does
// nothing if this replica is not the leader or is the only voter. It stops waiting when ctx ends.
func (g *Group) TransferLeadership(ctx context.Context, to string) error {
	voters := 0
	for _, s := range g.Servers() {
		if s.Voter {
			voters++
		}
	}
	if !g.IsLeader() || voters < 2 {
		return nil
	}
	if to == "" {
		return g.await(ctx, func() error { return g.raft.LeadershipTransfer().Error() })
	}
	return g.await(ctx, func() error {
		return g.raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to)).Error()
	})
}

// RequestTakeover makes another voter start an election at once, in which the other replicas may vote although they
// have a leader. Unlike TransferLeadership, it does not wait for the leader's disk, so the entries in flight may be
// lost. It does not wait for the election either, and stops waiting for the voter when ctx ends.
func (g *Group) RequestTakeover(ctx context.Context, server string) error {
	id, address := raft.ServerID(server), raft.ServerAddress(server)
	return g.await(ctx, func() error {
		return g.transport.TimeoutNow(id, address, new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
	})
}
