package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/sleep"
)

// Raft checks for a silent leader only at random intervals of one to two heartbeat timeouts, and an election must wait
// until a whole quorum has checked. This file triggers the check on time. Raft itself still decides whether the leader
// has been silent for long enough, so the read lease is unaffected.

// retriesPerHeartbeatTimeout is how often a step of a failover is retried within one heartbeat timeout.
const retriesPerHeartbeatTimeout = 25

// watchForLostLeader makes a follower notice a silent leader after exactly one heartbeat timeout. It returns when ctx
// ends.
func (g *Group) watchForLostLeader(ctx context.Context) {
	timeout := g.cfg.Raft.HeartbeatTimeout
	for {
		pause := timeout - g.leaderSilence()
		if pause <= 0 {
			g.reloadMu.Lock()
			fireHeartbeatTimer(g.raft)
			g.reloadMu.Unlock()
			pause = timeout / retriesPerHeartbeatTimeout
		}
		if !sleep.For(ctx, pause) {
			return
		}
	}
}

// leaderSilence returns how long the leader has been silent, or 0 if this replica follows none.
func (g *Group) leaderSilence() time.Duration {
	if g.raft.State() != raft.Follower || g.LeaderServer() == "" {
		return 0
	}
	// Raft's last contact omits the entries that it rejects, and the heartbeats that the transport acknowledges itself.
	return min(time.Since(g.raft.LastContact()), g.transport.SinceLastAppend())
}

// fireHeartbeatTimer makes a follower check its last contact now, as any decrease of the heartbeat timeout does. The
// timeout is never shorter than before.
func fireHeartbeatTimer(r *raft.Raft) {
	current := r.ReloadableConfig()
	longer := current
	longer.HeartbeatTimeout += time.Nanosecond
	longer.ElectionTimeout += time.Nanosecond
	_ = r.ReloadConfig(longer) // Both are valid, because the current timeouts are.
	_ = r.ReloadConfig(current)
}
