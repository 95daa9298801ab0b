package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/clusterconfig"
)

const (
	// watchdogInterval is how often a leader is examined, stuckTransferTimeout how long it
	// may say that it is handing over. A transfer that was interrupted in an
	// unlucky moment never ends, and the leader refuses everything
	// (hashicorp/raft issue 696).
	watchdogInterval     = 2 * time.Second
	stuckTransferTimeout = 10 * time.Second

	// stuckFollowerTimeout is how long a follower that answers may take no entries.
	stuckFollowerTimeout = 10 * time.Second
)

// Watch watches the group during one term in which this replica leads, until ctx, which is the term's, ends.
// It ends the node when the leader hangs in a transfer. To restart the group alone would not be safe: Raft's
// shutdown does not wait for the goroutines of the transfer, and one that lives on could act for the next instance.
func (g *Group) Watch(ctx context.Context) {
	g.cfg.Metrics.elections.WithLabelValues(shardLabel(g.cfg.Shard)).Inc()
	ticker := time.NewTicker(watchdogInterval)
	defer ticker.Stop()
	var transfer transferTimer
	stuck := make(map[raft.ServerID]*stuckFollowerDetector)
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			g.checkFollowers(now, stuck)
			if transfer.isOverdue(now, g.isTransferringLeadership(ctx)) {
				g.cfg.Fatal(fmt.Errorf("the leadership transfer of shard %d has been stuck for %v, and the shard "+
					"is unavailable: this node is exiting so that another node can take over; restart it", g.cfg.Shard, stuckTransferTimeout))
				return
			}
		}
	}
}

// checkFollowers sounds the alarm for followers that answer and take nothing (hashicorp/raft issue
// 612). The remedy is in human hands: the group goes on with the others.
func (g *Group) checkFollowers(now time.Time, stuck map[raft.ServerID]*stuckFollowerDetector) {
	for id, lag := range g.Lags() {
		w := stuck[id]
		if w == nil {
			w = new(stuckFollowerDetector)
			stuck[id] = w
		}
		matched, respondedAt := g.transport.followers.progress(id)
		if w.shouldAlarm(now, followerState{lag: lag, matched: matched, responsive: now.Sub(respondedAt) < responsiveWindow}) {
			peer := clusterconfig.NodeOf(id)
			g.cfg.Metrics.countAlarm(g.cfg.Shard, peer, alarmStuck)
			g.cfg.Log.Error("follower responds to heartbeats but accepts no log entries; restart its node", "peer", peer, "lag_entries", lag, "since", w.since)
		}
	}
}

// isTransferringLeadership asks Raft whether it is handing the leadership over, by a change
// of configuration that is refused in any case because its index is not the
// current one.
func (g *Group) isTransferringLeadership(ctx context.Context) bool {
	const invalidIndex = 1<<64 - 1
	err := awaitFuture(ctx, func() raft.Future { return g.Raft.DemoteVoter(g.cfg.Self, invalidIndex, acceptTimeout) })
	return errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// transferTimer times a transfer. The zero value has seen none.
type transferTimer struct{ since time.Time }

// isOverdue notes whether a transfer is going on, and reports whether it has been for
// too long.
func (w *transferTimer) isOverdue(now time.Time, transferring bool) bool {
	switch {
	case !transferring:
		w.since = time.Time{}
	case w.since.IsZero():
		w.since = now
	}
	return transferring && now.Sub(w.since) >= stuckTransferTimeout
}

// followerState is what the leader sees of a follower.
type followerState struct {
	lag, matched uint64
	responsive   bool
}

// stuckFollowerDetector times a follower that does not move. The zero value has seen none.
type stuckFollowerDetector struct {
	since     time.Time // since when it stands still; zero: it does not
	matched   uint64
	alarmedAt time.Time
}

// shouldAlarm notes how a follower does, and reports whether somebody should know now.
func (w *stuckFollowerDetector) shouldAlarm(now time.Time, s followerState) bool {
	if s.lag == 0 || !s.responsive || s.matched != w.matched || w.since.IsZero() {
		w.matched, w.since = s.matched, now
		if s.lag == 0 || !s.responsive {
			w.since = time.Time{}
		}
		return false
	}
	if now.Sub(w.since) < stuckFollowerTimeout || now.Sub(w.alarmedAt) < alarmInterval {
		return false
	}
	w.alarmedAt = now
	return true
}
