package shardrpc

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
)

const (
	// minRoundPause and maxRoundPause bound the pause between the rounds of a leaderQueue, which doubles after each round.
	// The minimum is about one round trip on a local network.
	minRoundPause = time.Millisecond
	maxRoundPause = refreshInterval

	// pruneInterval is how often a queue drops the requests that have ended. That is its only work for each request.
	pruneInterval = 100 * time.Millisecond

	// queueIdleTimeout is how long an unused queue stays open. It exceeds the pause between a client's retries. A closed
	// queue forgets its outage, because it would not notice the end.
	queueIdleTimeout = 2 * time.Second
)

// waiter is a request in a leaderQueue.
type waiter interface {
	// hasEnded reports whether the request needs no further attempt.
	hasEnded() bool
	// resume is called once, when the request leaves the queue, even if it has ended. It must not block.
	resume()
}

// queueLane orders the requests that leave a leaderQueue together.
type queueLane uint8

const (
	laneUrgent queueLane = iota
	laneDemand
	laneReads
	laneCount
)

// leaderQueue holds the proposals and reads that wait for one shard's leader. They cause no work while they wait, because
// the election needs the CPU time. In each round, only one of them is retried, as the scout. The others follow when there
// is evidence of a leader. router/OVERLOAD.md describes the rules.
//
// The limits on requests in flight bound the length of the queue. All methods are safe for concurrent use.
type leaderQueue struct {
	dir   *Directory
	shard allocator.ShardID
	wake  chan struct{} // starts the next round early

	isOpen      atomic.Bool // The goroutine run exists. It changes only under mu.
	hasServed   atomic.Bool // A leader has decided a request since the last round.
	isShardDown atomic.Bool // The verdict of the last round. Only Directory.IsDown reads it.

	mu        sync.Mutex
	lanes     [laneCount][]waiter // oldest first
	scoutLane queueLane           // The lanes take turns, so that a kind of request that always fails blocks no other.
	usedAt    time.Time
	prunedAt  time.Time
	// Every failed attempt clears the following fields.
	hasScout       bool // A scout has left.
	hasReadyStatus bool // A node has reported that it is the ready leader.
}

// add adds a request whose attempt has failed, or that knows no leader. If mayReject is true and the shard is down, add
// returns false instead.
func (q *leaderQueue) add(w waiter, lane queueLane, mayReject bool) bool {
	isRejected := mayReject && q.dir.IsDown(q.shard)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.hasScout, q.hasReadyStatus = false, false
	if isRejected {
		return false
	}
	q.lanes[lane] = append(q.lanes[lane], w)
	q.open()
	return true
}

// keepSearching opens the queue, or keeps it open, for a request that needs the shard but does not wait for it.
func (q *leaderQueue) keepSearching() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open()
}

// open makes the queue perform rounds for at least queueIdleTimeout. The caller must hold q.mu.
func (q *leaderQueue) open() {
	q.usedAt = time.Now()
	if !q.isOpen.Swap(true) {
		go q.run()
	}
}

// recordServed releases the queue, because a leader has decided a request. For a closed queue, it costs one atomic load.
func (q *leaderQueue) recordServed() {
	if q.isOpen.Load() && !q.hasServed.Swap(true) {
		q.startRound()
	}
}

// recordReadyStatus records that a node has reported that it is the ready leader.
func (q *leaderQueue) recordReadyStatus() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.hasReadyStatus = true
}

// startRound ends the current pause of an open queue.
func (q *leaderQueue) startRound() {
	if !q.isOpen.Load() {
		return
	}
	select {
	case q.wake <- struct{}{}:
	default: // A round is already due.
	}
}

// run performs rounds until the queue is idle or the directory is closed.
func (q *leaderQueue) run() {
	var outage outageTimer
	for pause := minRoundPause; !q.closeIfIdle(); pause = min(2*pause, maxRoundPause) {
		select {
		case <-time.After(pause):
		case <-q.wake:
		case <-q.dir.ctx.Done():
			return
		}
		resumeAll(q.takeEnded())
		if !q.takeEvidenceOfLeader() {
			q.search(&outage)
			continue
		}
		outage = outageTimer{}
		resumeAll(q.takeAll())
		sleep.For(q.dir.ctx, pause) // Requests that fail while others succeed must not cause a busy loop.
	}
}

func resumeAll(waiters []waiter) {
	for _, w := range waiters {
		w.resume()
	}
}

// search performs a round without evidence of a leader.
func (q *leaderQueue) search(outage *outageTimer) {
	reach := q.dir.reachOf(q.shard)
	_, _, hasLeader := q.dir.knownLeader(q.shard)
	q.isShardDown.Store(outage.update(reach, time.Now()))
	q.mu.Lock()
	needsStatuses := reach != reachesLeader || !q.isEmpty()
	q.mu.Unlock()
	if hasLeader {
		resumeAll(q.takeScout())
	}
	if needsStatuses {
		q.dir.SearchLeader(q.shard)
	}
}

// takeEvidenceOfLeader reports whether the waiting requests can expect to be served. A scout that stays away proves
// nothing by itself, because its node may be frozen. Neither does a status, which uses another connection. Together, they
// mean that the scout is waiting at the leader, for example for stock.
func (q *leaderQueue) takeEvidenceOfLeader() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.hasServed.Swap(false) || q.hasScout && q.hasReadyStatus {
		q.hasScout = false
		q.isShardDown.Store(false)
		return true
	}
	return false
}

// takeAll removes and returns all requests, in the order of the lanes.
func (q *leaderQueue) takeAll() []waiter {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := slices.Concat(q.lanes[:]...)
	clear(q.lanes[:])
	return all
}

// takeScout removes and returns the next scout, if there is one, and the ended requests that were in front of it.
func (q *leaderQueue) takeScout() (taken []waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for range laneCount {
		lane := &q.lanes[q.scoutLane]
		q.scoutLane = (q.scoutLane + 1) % laneCount
		for len(*lane) > 0 {
			first := (*lane)[0]
			(*lane)[0] = nil
			*lane = (*lane)[1:]
			taken = append(taken, first)
			if !first.hasEnded() {
				q.hasScout = true
				return taken
			}
		}
	}
	return taken
}

// takeEnded removes and returns the requests that have ended, at most once per pruneInterval.
func (q *leaderQueue) takeEnded() (ended []waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.prunedAt) < pruneInterval {
		return nil
	}
	q.prunedAt = time.Now()
	for i := range q.lanes {
		q.lanes[i] = slices.DeleteFunc(q.lanes[i], func(w waiter) bool {
			hasEnded := w.hasEnded()
			if hasEnded {
				ended = append(ended, w)
			}
			return hasEnded
		})
	}
	return ended
}

// closeIfIdle closes the queue and returns true if it has been unused for queueIdleTimeout.
func (q *leaderQueue) closeIfIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.isEmpty() {
		q.usedAt = time.Now()
		return false
	}
	if time.Since(q.usedAt) < queueIdleTimeout {
		return false
	}
	clear(q.lanes[:])
	q.isShardDown.Store(false)
	q.isOpen.Store(false)
	q.hasServed.Store(false)
	return true
}

// isEmpty reports whether no request waits. The caller must hold q.mu.
func (q *leaderQueue) isEmpty() bool {
	return !slices.ContainsFunc(q.lanes[:], func(lane []waiter) bool { return len(lane) > 0 })
}
