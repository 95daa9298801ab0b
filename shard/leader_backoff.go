package shard

import (
	"context"
	"sync"
	"time"

	"stockade/shard/cluster/placement"
)

const (
	// minLeaderBackoff is how long a server must be fit to lead after its second failure, before it receives leadership
	// again. maxLeaderBackoff applies after further failures. The first failure causes no backoff, because it is
	// usually a restart.
	minLeaderBackoff = 20 * time.Second
	maxLeaderBackoff = 80 * time.Second
	// leaderFailureRetention is how long failures count. It exceeds maxLeaderBackoff, so that a lasting fault keeps the
	// longest backoff.
	leaderFailureRetention = 3 * time.Minute
)

// leaderBackoff delays the transfer of leadership to servers that have repeatedly failed to take it or to keep it,
// because every attempt pauses sales. Each replica counts the failures, so the backoff outlasts a change of leader.
//
// A new revision of the cluster configuration clears the failures, so that an operator's command takes effect promptly.
// The methods are safe for concurrent use.
type leaderBackoff struct {
	revision func() uint64 // Returns the revision of the cluster configuration.

	mu       sync.Mutex
	byServer map[string]leaderFailures
}

// leaderFailures counts the recent failures of one server.
type leaderFailures struct {
	count    int
	revision uint64
	fitSince time.Time // The last failure, or the last time at which the server was unfit during its backoff.
}

func newLeaderBackoff(revision func() uint64) *leaderBackoff {
	return &leaderBackoff{revision: revision, byServer: make(map[string]leaderFailures)}
}

// recordFailure records that a server has lost leadership, or has not taken it over.
func (b *leaderBackoff) recordFailure(server string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	count := b.recentFailures(server).count + 1
	b.byServer[server] = leaderFailures{count: count, revision: b.revision(), fitSince: time.Now()}
}

// update restarts the backoff of the followers that cannot lead now. A flapping node therefore receives leadership only
// after a whole backoff without an outage.
func (b *leaderBackoff) update(followers []placement.Voter) {
	for _, v := range followers {
		switch {
		case v.SlowDisk:
			b.clear(v.Name) // The server gave up leadership on purpose, and the disk monitor delays its return.
		case v.BackedOff && v.Fitness != placement.Fit:
			b.restart(v.Name)
		}
	}
}

// restart makes the backoff of a server start over, because the server is unfit to lead.
func (b *leaderBackoff) restart(server string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	failures := b.recentFailures(server)
	failures.fitSince = time.Now()
	b.byServer[server] = failures
}

// clear forgets the failures of a server.
func (b *leaderBackoff) clear(server string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.byServer, server)
}

// isWaiting reports whether a server must still wait before it receives leadership.
func (b *leaderBackoff) isWaiting(server string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch failures := b.recentFailures(server); failures.count {
	case 0, 1:
		return false
	case 2:
		return time.Since(failures.fitSince) < minLeaderBackoff
	default:
		return time.Since(failures.fitSince) < maxLeaderBackoff
	}
}

// recentFailures returns the failures of a server that still count. The caller must hold b.mu.
func (b *leaderBackoff) recentFailures(server string) leaderFailures {
	failures := b.byServer[server]
	if failures.revision != b.revision() || time.Since(failures.fitSince) > leaderFailureRetention {
		return leaderFailures{}
	}
	return failures
}

// countLostLeaderships records a failure whenever a server loses leadership to a less suitable one, until ctx ends. A
// change to a more suitable leader is an ordinary transfer.
func (r *replica) countLostLeaderships(ctx context.Context) {
	var previous string
	r.group.WatchLeader(ctx, func(leader string) {
		if leader == "" || leader == previous {
			return
		}
		c := r.env.cluster()
		loser, winner := r.describeVoter(c, previous), r.describeVoter(c, leader)
		if loser.Outranks(&winner) {
			r.backoff.recordFailure(previous)
		}
		previous = leader
	})
}
