package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// watchdogInterval is how often the watchdog checks the leader and its followers.
	watchdogInterval = 2 * time.Second

	// stuckTransferTimeout is how long a leadership transfer may be in progress. A transfer that is interrupted at the
	// wrong moment never finishes, and the leader then rejects all requests (hashicorp/raft issue 696).
	stuckTransferTimeout = 10 * time.Second

	// stuckFollowerTimeout is how long a responsive follower may accept no entries before the leader raises an
	// alarm.
	stuckFollowerTimeout = 10 * time.Second
)

// AppliedIndexFunc asks another node for the applied index of its replica. It returns 0 if the node does not respond.
type AppliedIndexFunc func(context.Context, shardrpc.NodeID) uint64

// RunWatchdog monitors the group while this replica is the leader. It returns when ctx, the context of the term,
// ends.
//
// It stops the node if a leadership transfer is stuck. Restarting only the group would be unsafe, because Raft's
// shutdown does not wait for the goroutines of the transfer, and they could act on the next instance.
func (g *Group) RunWatchdog(ctx context.Context, appliedIndexOf AppliedIndexFunc) {
	g.cfg.Metrics.electionsWon.WithLabelValues(shardLabel(g.cfg.Shard)).Inc()
	ticker := time.NewTicker(watchdogInterval)
	defer ticker.Stop()
	var transfer leadershipTransferTimer
	stuck := make(map[raft.ServerID]*stuckFollowerDetector)
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			g.checkFollowers(ctx, now, stuck, appliedIndexOf)
			if transfer.isOverdue(now, g.isTransferringLeadership(ctx)) {
				g.cfg.Fatal(fmt.Errorf("the leadership transfer of shard %d has been stuck for %v, and the shard "+
					"is unavailable: this node is exiting so that another node can take over; restart it", g.cfg.Shard, stuckTransferTimeout))
				return
			}
		}
	}
}

// checkFollowers raises an alarm for each follower that responds but accepts no entries (hashicorp/raft issue 612).
// The group continues with the other replicas, and an operator must restart the follower.
func (g *Group) checkFollowers(
	ctx context.Context, now time.Time, stuck map[raft.ServerID]*stuckFollowerDetector, appliedIndexOf AppliedIndexFunc,
) {
	for id, lag := range g.FollowerLags() {
		w := stuck[id]
		if w == nil {
			w = new(stuckFollowerDetector)
			stuck[id] = w
		}
		matched, respondedAt := g.transport.followers.progress(id)
		peer := clusterconfig.NodeOf(id)
		state := followerState{lag: lag, ackedIndex: matched, responsive: now.Sub(respondedAt) < responsiveWindow}
		if lag > 0 && state.responsive && matched == w.ackedIndex {
			state.appliedIndex = appliedIndexOf(ctx, peer)
		}
		if w.shouldAlarm(now, state) {
			g.cfg.Metrics.countAlarm(g.cfg.Shard, peer, alarmStuck)
			g.cfg.Log.Error("follower responds to heartbeats but accepts no log entries; restart its node",
				"peer", peer, "lag_entries", lag, "since", w.since)
		}
	}
}

// isTransferringLeadership reports whether Raft has a leadership transfer in progress. Raft has no accessor for
// this, so the method inspects the error of a membership change that always fails because of its invalid index.
func (g *Group) isTransferringLeadership(ctx context.Context) bool {
	const invalidIndex = 1<<64 - 1
	err := g.await(ctx, func() error { return g.raft.DemoteVoter(g.cfg.Self, invalidIndex, raftEnqueueTimeout).Error() })
	return errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// leadershipTransferTimer measures how long a leadership transfer has been in progress. The zero value is ready to use.
type leadershipTransferTimer struct{ since time.Time }

// isOverdue records whether a transfer is in progress, and reports whether it has lasted for stuckTransferTimeout.
func (w *leadershipTransferTimer) isOverdue(now time.Time, transferring bool) bool {
	switch {
	case !transferring:
		w.since = time.Time{}
	case w.since.IsZero():
		w.since = now
	}
	return transferring && now.Sub(w.since) >= stuckTransferTimeout
}

// followerState is the leader's current view of a follower.
type followerState struct {
	lag, ackedIndex uint64
	responsive      bool
	// appliedIndex is 0 if it is unknown. A restarted follower accepts no entries until it has applied its own log.
	appliedIndex uint64
}

// stuckFollowerDetector detects a responsive follower that makes no progress. The zero value is ready to use.
type stuckFollowerDetector struct {
	since        time.Time // When progress stopped. It is zero if the follower is idle or down.
	ackedIndex   uint64
	appliedIndex uint64
	alarmedAt    time.Time
}

// shouldAlarm records the state of the follower, and reports whether to raise an alarm now.
func (w *stuckFollowerDetector) shouldAlarm(now time.Time, s followerState) bool {
	isApplying := w.appliedIndex > 0 && s.appliedIndex > w.appliedIndex
	w.appliedIndex = s.appliedIndex
	if s.lag == 0 || !s.responsive || isApplying || s.ackedIndex != w.ackedIndex || w.since.IsZero() {
		w.ackedIndex, w.since = s.ackedIndex, now
		if s.lag == 0 || !s.responsive {
			w.since = time.Time{}
		}
		return false
	}
	if now.Sub(w.since) < stuckFollowerTimeout || now.Sub(w.alarmedAt) < minFollowerAlarmInterval {
		return false
	}
	w.alarmedAt = now
	return true
}
