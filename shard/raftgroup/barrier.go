package raftgroup

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// acceptTimeout bounds how long Raft's main loop may take to accept a
// request: one slow write.
const acceptTimeout = time.Second

// barrierBatcher lets all callers that wait for a barrier of a group at the same time share one.
type barrierBatcher struct {
	raft *raft.Raft

	mu      sync.Mutex
	next    *barrierRound // not yet begun; nil: nobody waits
	running chan struct{} // closed when the rounds under way have ended; nil: none are
	closed  bool
}

// barrierRound is one barrier with all who wait for it.
type barrierRound struct {
	done chan struct{}
	err  error // set before done is closed
}

func newBarrierBatcher(r *raft.Raft) *barrierBatcher { return &barrierBatcher{raft: r} }

// wait is Group.Barrier. One barrier is under way at a time; callers that come before the next one begins share
// that.
func (b *barrierBatcher) wait(ctx context.Context) error {
	round := b.joinNextRound()
	if round == nil {
		return raft.ErrRaftShutdown
	}
	select {
	case <-round.done:
		return round.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// joinNextRound gives the round that begins next; nil when the group is closed.
func (b *barrierBatcher) joinNextRound() *barrierRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil
	}
	if b.next == nil {
		b.next = &barrierRound{done: make(chan struct{})}
	}
	if b.running == nil {
		b.running = make(chan struct{})
		go b.run()
	}
	return b.next
}

// run runs rounds until nobody waits.
func (b *barrierBatcher) run() {
	for round := b.takeNextRound(); round != nil; round = b.takeNextRound() {
		round.err = b.raft.Barrier(acceptTimeout).Error()
		close(round.done)
	}
}

// takeNextRound gives the round that begins now; without one the rounds are over.
func (b *barrierBatcher) takeNextRound() *barrierRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	round := b.next
	b.next = nil
	if round == nil {
		close(b.running)
		b.running = nil
	}
	return round
}

// close refuses new rounds and waits for those under way until ctx ends. It must
// come before Raft's shutdown: a barrier that Raft leaves behind in a queue
// never ends.
func (b *barrierBatcher) close(ctx context.Context) {
	b.mu.Lock()
	b.closed = true
	running := b.running
	b.mu.Unlock()
	if running == nil {
		return
	}
	select {
	case <-running:
	case <-ctx.Done():
	}
}
