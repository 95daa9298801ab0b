package client

import (
	"container/list"
	"math"
	"sync"
	"time"
)

// This file limits the requests that are not part of a lane. Each of them needs a connection of its own.

const (
	// maxRequestsInFlight applies separately to reads, to unbatched reservations and to all other writes.
	maxRequestsInFlight = 128
	// maxLargeRequestsInFlight limits the concurrent requests of calls that are too large for a batch.
	maxLargeRequestsInFlight = 8
	// maxConnectingWaits limits the reservations with wait_ms that have no connection yet. Any number may wait for units.
	maxConnectingWaits = 32
	// assumedConnectTime is how long such a reservation counts as connecting with a custom Config.HTTP.
	assumedConnectTime = 20 * time.Millisecond
)

// requestLimit lets a limited number of attempts proceed, and queues the others until their calls end. It is safe for
// concurrent use.
type requestLimit struct {
	mu        sync.Mutex
	freeSlots int
	// Both queues hold *limitWaiter values, the oldest first. The urgent attempts get the slots first.
	urgent, ordinary list.List
	responseTimes    responseTimes
}

type limitWaiter struct {
	call    *call
	granted chan struct{}
}

// acquire waits for a slot, and returns false if the call ends first. release may be called more than once.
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
	waiter := &limitWaiter{call: k, granted: make(chan struct{})}
	position := queue.PushBack(waiter)
	l.mu.Unlock()
	select {
	case <-waiter.granted:
	case <-k.ctx.Done():
	}
	l.mu.Lock()
	queue.Remove(position) // This does nothing if release has removed the waiter.
	select {
	case <-waiter.granted:
		return true
	default:
		return false
	}
}

// release passes a slot to the next attempt. It drops the attempts that have too little time left.
func (l *requestLimit) release(acquiredAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.responseTimes.record(acquiredAt, now)
	for _, queue := range []*list.List{&l.urgent, &l.ordinary} {
		for queue.Len() > 0 {
			next := queue.Remove(queue.Front()).(*limitWaiter)
			if queue == &l.urgent || next.call.hasTimeFor(l.responseTimes.slowestAt(now), now) {
				close(next.granted)
				return
			}
		}
	}
	l.freeSlots++
}

// responseTimeHalfLife is how quickly a slow response stops counting as recent.
const responseTimeHalfLife = 2 * time.Second

// responseTimes tracks the slowest recent response of one kind of request.
type responseTimes struct {
	slowest    time.Duration
	recordedAt time.Time
}

func (r *responseTimes) record(sentAt, now time.Time) {
	r.slowest, r.recordedAt = max(r.slowestAt(now), now.Sub(sentAt)), now
}

func (r *responseTimes) slowestAt(now time.Time) time.Duration {
	halfLives := now.Sub(r.recordedAt).Seconds() / responseTimeHalfLife.Seconds()
	return time.Duration(float64(r.slowest) * math.Exp2(-halfLives))
}
