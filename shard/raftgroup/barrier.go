package raftgroup

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// raftEnqueueTimeout limits how long Raft's main loop may take to accept a request. It allows for one slow write.
const raftEnqueueTimeout = time.Second

// barrierBatcher lets concurrent callers share one Raft barrier, and therefore one log entry.
type barrierBatcher struct {
	raft *raft.Raft
	// stopping is closed when the group begins to shut down. The round in flight may then never complete.
	stopping <-chan struct{}

	mu      sync.Mutex
	next    *barrierRound // The round that starts next, or nil if no caller waits for one.
	runDone chan struct{} // Closed when run exits. It is nil while run is not active.
	closed  bool
}

// barrierRound is one Raft barrier, shared by all callers that wait for it.
type barrierRound struct {
	done chan struct{}
	err  error // Set before done is closed.
}

func newBarrierBatcher(r *raft.Raft, stopping <-chan struct{}) *barrierBatcher {
	return &barrierBatcher{raft: r, stopping: stopping}
}

// wait implements Group.Barrier. Only one barrier is in flight at a time. Callers that arrive meanwhile share the
// next one.
func (b *barrierBatcher) wait(ctx context.Context) error {
	round := b.joinNextRound()
	if round == nil {
		return raft.ErrRaftShutdown
	}
	select {
	case <-round.done:
		return round.err
	case <-b.stopping:
		return raft.ErrRaftShutdown
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// joinNextRound returns the round that starts next, and starts run if necessary. It returns nil after close.
func (b *barrierBatcher) joinNextRound() *barrierRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil
	}
	if b.next == nil {
		b.next = &barrierRound{done: make(chan struct{})}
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
		round.err = b.raft.Barrier(raftEnqueueTimeout).Error()
		close(round.done)
	}
}

// takeNextRound removes and returns the waiting round. If there is none, it returns nil and marks run as finished.
func (b *barrierBatcher) takeNextRound() *barrierRound {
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
