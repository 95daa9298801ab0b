package raftgroup

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// leaderTracker records which node this replica believes to be the leader, and since when.
type leaderTracker struct {
	mu    sync.Mutex
	node  shardrpc.NodeID // Empty if no leader is known.
	since time.Time
}

func (l *leaderTracker) get() (shardrpc.NodeID, time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.node, l.since
}

func (l *leaderTracker) set(server string) {
	node := clusterconfig.NodeOf(server)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.since.IsZero() || l.node != node {
		l.node, l.since = node, time.Now()
	}
}

// WatchLeader calls observe with the result of LeaderServer, at once and after every change, until ctx ends. It may
// repeat a leader, and may skip one that changed again while observe was running.
func (g *Group) WatchLeader(ctx context.Context, observe func(server string)) {
	// Dropped observations are harmless, because the loop reads the current leader after each one that arrives.
	changes := make(chan raft.Observation, 1)
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	g.raft.RegisterObserver(observer)
	defer g.raft.DeregisterObserver(observer)
	for {
		observe(g.LeaderServer())
		select {
		case <-changes:
		case <-ctx.Done():
			return
		}
	}
}
