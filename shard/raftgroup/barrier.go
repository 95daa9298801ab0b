package raftgroup

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// barrierBatcher lets concurrent callers share one Raft barrier, and therefore one log entry.
type barrierBatcher struct {
	raft *raft.Raft

	mu      sync.Mutex
	next    *operation    // The round that starts next, or nil if no caller waits for one.
	runDone chan struct{} // Closed when run exits. It is nil while run is not active.
	closed  bool
}

func newBarrierBatcher(r *raft.Raft) *barrierBatcher { return &barrierBatcher{raft: r} }

// joinNextRound returns the barrier that starts next, and starts run if necessary. Only one barrier is in flight at a
// time, and the callers that arrive meanwhile share the next one. After close, it returns a barrier that has failed.
func (b *barrierBatcher) joinNextRound() *operation {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		rejected := newOperation()
		rejected.complete(raft.ErrRaftShutdown)
		return rejected
	}
	if b.next == nil {
		b.next = newOperation()
	}
	if b.runDone == nil {
		b.runDone = make(chan struct{})
		go b.run()
	}
	return b.next
}

// run executes rounds until no caller is waiting.
func (b *barrierBatcher) run() {
	for round := b.takeNextRound(); round != nil; round = b.takeNextRound() {
		round.complete(b.raft.Barrier(raftEnqueueTimeout).Error())
	}
}

// takeNextRound removes and returns the waiting round. If there is none, it returns nil and marks run as finished.
func (b *barrierBatcher) takeNextRound() *operation {
	b.mu.Lock()
	defer b.mu.Unlock()
	round := b.next
	b.next = nil
	if round == nil {
		close(b.runDone)
		b.runDone = nil
	}
	return round
}

// close rejects new callers, and waits for the pending rounds until ctx ends. It must be called before Raft shuts
// down, because a barrier that is left in Raft's queue never completes.
func (b *barrierBatcher) close(ctx context.Context) {
	b.mu.Lock()
	b.closed = true
	running := b.runDone
	b.mu.Unlock()
	if running == nil {
		return
	}
	select {
	case <-running:
	case <-ctx.Done():
	}
}
