package client

import (
	"container/list"
	"sync"
	"time"
)

// This file limits the requests that are not part of a lane. Each of them needs a connection of its own.

const (
	// maxRequestsInFlight applies separately to reads, to unbatched reservations and to all other writes.
	maxRequestsInFlight = 128
	// maxLargeRequestsInFlight limits the concurrent requests of calls that are too large for a batch.
	maxLargeRequestsInFlight = 8
	// waitSlots reservations with wait_ms may start in each waitSlotTime. Any number may wait for units.
	waitSlots    = 32
	waitSlotTime = 20 * time.Millisecond
)

// requestLimit lets a limited number of attempts proceed, and queues the others. It is safe for concurrent use.
type requestLimit struct {
	mu        sync.Mutex
	freeSlots int
	// Both queues hold *limitWaiter values, the oldest first. The urgent attempts get the slots first.
	urgent, ordinary list.List
	policy           queuePolicy
}

type limitWaiter struct {
	call     *call
	queuedAt time.Time
	hasSlot  bool          // It is guarded by requestLimit.mu.
	done     chan struct{} // It is closed when the attempt has a slot or was dropped.
}

// acquire waits for a slot, and returns false if the call ends or is dropped first. release may be called more than once.
func (l *requestLimit) acquire(k *call) (release func(), ok bool) {
	if !l.awaitSlot(k) {
		return nil, false
	}
	acquiredAt := time.Now()
	return sync.OnceFunc(func() { l.release(acquiredAt) }), true
}

func (l *requestLimit) awaitSlot(k *call) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.freeSlots > 0 {
		l.freeSlots--
		return true
	}
	queue := &l.ordinary
	if k.isUrgent() {
		queue = &l.urgent
	}
	waiter := &limitWaiter{call: k, queuedAt: time.Now(), done: make(chan struct{})}
	position := queue.PushBack(waiter)
	l.mu.Unlock()
	select {
	case <-waiter.done:
	case <-k.ctx.Done():
	}
	l.mu.Lock()
	queue.Remove(position) // This does nothing if release has removed the waiter.
	return waiter.hasSlot
}

// release passes a slot to the next attempt that is worth sending.
func (l *requestLimit) release(acquiredAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.policy.recordResponse(acquiredAt, now)
	for _, queue := range []*list.List{&l.urgent, &l.ordinary} {
		for queue.Len() > 0 {
			next := queue.Remove(queue.Front()).(*limitWaiter)
			next.hasSlot = queue == &l.urgent || !l.policy.drops(next.call, next.queuedAt, now)
			close(next.done)
			if next.hasSlot {
				return
			}
		}
	}
	l.policy.recordEmptyQueue()
	l.freeSlots++
}
