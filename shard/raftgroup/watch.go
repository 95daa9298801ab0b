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
	// watchEvery is how often a leader is examined, transferLimit how long it
	// may say that it is handing over. A transfer that was interrupted in an
	// unlucky moment never ends, and the leader refuses everything
	// (hashicorp/raft issue 696).
	watchEvery    = 2 * time.Second
	transferLimit = 10 * time.Second

	// stuckLimit is how long a follower that answers may take no entries.
	stuckLimit = 10 * time.Second
)

// Watch watches the group during one term in which this replica leads, until ctx, which is the term's, ends.
// It ends the node when the leader hangs in a transfer. To restart the group alone would not be safe: Raft's
// shutdown does not wait for the goroutines of the transfer, and one that lives on could act for the next instance.
func (g *Group) Watch(ctx context.Context) {
	g.cfg.Metrics.elections.WithLabelValues(shardLabel(g.cfg.Shard)).Inc()
	ticker := time.NewTicker(watchEvery)
	defer ticker.Stop()
	var transfer transferWatch
	stuck := make(map[raft.ServerID]*stuckWatch)
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			g.watchFollowers(now, stuck)
			if transfer.overdue(now, g.transferring(ctx)) {
				g.cfg.Fatal(fmt.Errorf("the leadership transfer of shard %d has been stuck for %v, and the shard "+
					"is unavailable: this node is exiting so that another node can take over; restart it", g.cfg.Shard, transferLimit))
				return
			}
		}
	}
}

// watchFollowers sounds the alarm for followers that answer and take nothing (hashicorp/raft issue
// 612). The remedy is in human hands: the group goes on with the others.
func (g *Group) watchFollowers(now time.Time, stuck map[raft.ServerID]*stuckWatch) {
	for id, lag := range g.Lags() {
		w := stuck[id]
		if w == nil {
			w = new(stuckWatch)
			stuck[id] = w
		}
		matched, heard := g.trans.followers.progress(id)
		if w.alarm(now, followerState{lag: lag, matched: matched, answers: now.Sub(heard) < answeredWithin}) {
			peer := clusterconfig.NodeOf(id)
			g.cfg.Metrics.alarm(g.cfg.Shard, peer, alarmStuck)
			g.cfg.Log.Error("follower responds to heartbeats but accepts no log entries; restart its node", "peer", peer, "lag_entries", lag, "since", w.since)
		}
	}
}

// transferring asks Raft whether it is handing the leadership over, by a change
// of configuration that is refused in any case because its index is not the
// current one.
func (g *Group) transferring(ctx context.Context) bool {
	const never = 1<<64 - 1
	err := await(ctx, func() raft.Future { return g.Raft.DemoteVoter(g.cfg.Self, never, acceptTimeout) })
	return errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// transferWatch times a transfer. The zero value has seen none.
type transferWatch struct{ since time.Time }

// overdue notes whether a transfer is going on, and reports whether it has been for
// too long.
func (w *transferWatch) overdue(now time.Time, transferring bool) bool {
	switch {
	case !transferring:
		w.since = time.Time{}
	case w.since.IsZero():
		w.since = now
	}
	return transferring && now.Sub(w.since) >= transferLimit
}

// followerState is what the leader sees of a follower.
type followerState struct {
	lag, matched uint64
	answers      bool
}

// stuckWatch times a follower that does not move. The zero value has seen none.
type stuckWatch struct {
	since   time.Time // since when it stands still; zero: it does not
	matched uint64
	told    time.Time
}

// alarm notes how a follower does, and reports whether somebody should know now.
func (w *stuckWatch) alarm(now time.Time, s followerState) bool {
	if s.lag == 0 || !s.answers || s.matched != w.matched || w.since.IsZero() {
		w.matched, w.since = s.matched, now
		if s.lag == 0 || !s.answers {
			w.since = time.Time{}
		}
		return false
	}
	if now.Sub(w.since) < stuckLimit || now.Sub(w.told) < alarmPause {
		return false
	}
	w.told = now
	return true
}
