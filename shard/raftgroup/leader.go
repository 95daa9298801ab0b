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

func (l *leaderTracker) set(node shardrpc.NodeID, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.since.IsZero() || l.node != node {
		l.node, l.since = node, now
	}
}

// watch records every change of leader until ctx ends.
func (l *leaderTracker) watch(ctx context.Context, r *raft.Raft) {
	// Dropped observations are harmless, because the loop reads the current leader after each one that arrives.
	changes := make(chan raft.Observation, 1)
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	for {
		_, id := r.LeaderWithID()
		l.set(clusterconfig.NodeOf(id), time.Now())
		select {
		case <-changes:
		case <-ctx.Done():
			return
		}
	}
}
