package raftgroup

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// leaderTracker is who leads by the knowledge of this replica, and since when.
type leaderTracker struct {
	mu    sync.Mutex
	node  shardrpc.NodeID // empty: none is known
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

// watch notes who leads until ctx ends.
func (l *leaderTracker) watch(ctx context.Context, r *raft.Raft) {
	changes := make(chan raft.Observation, 1) // one that finds no room is made up for by the one that is there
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
