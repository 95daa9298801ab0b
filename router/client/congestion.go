package client

import "time"

const (
	// minWindowCalls keeps batches large enough to be much cheaper than single requests.
	minWindowCalls = 64
	// firstWindowCalls is the window after the first rejection. Halving the lane's own limit would take several slow round
	// trips, and a drop is decided in its first seconds.
	firstWindowCalls = maxBatchCalls
	// cautiousGrowthCalls is how much a window grows per round trip soon after a rejection. Later, it grows by a batch.
	cautiousGrowthCalls = 64
	// congestedResponseTime is half of the delay from which a leader sheds forwarded reservations.
	congestedResponseTime = 250 * time.Millisecond
	// congestionMemory is how long after a rejection a slow response counts as congestion.
	congestionMemory = 10 * time.Second
)

// congestionWindow limits the calls that a lane has in flight with an overloaded cluster. A rejection costs a node
// much of what a reservation does, whereas a call that waits in the lane costs it nothing.
//
// Like TCP's window, the limit halves once per round trip with congestion, and otherwise grows steadily. Only a
// rejection puts the window into effect, because an election or a disk can delay a response too. Soon after a rejection,
// a slow response also counts as congestion, so that the leader's queues drain and confirmations are fast again.
//
// The zero value has no limit. The lane's lock guards its window.
type congestionWindow struct {
	calls      int
	narrowedAt time.Time
	shedAt     time.Time
}

// limit returns how many requests may be in flight, which is at most maxInFlight.
func (w *congestionWindow) limit(maxInFlight int) int {
	if w.calls == 0 {
		return maxInFlight
	}
	return min(max(w.calls/maxBatchCalls, batchSlots), maxInFlight)
}

// batchLimit returns how many calls one request may have.
func (w *congestionWindow) batchLimit() int {
	if w.calls == 0 {
		return maxBatchCalls
	}
	return min(w.calls/batchSlots, maxBatchCalls)
}

// record adapts the window to a request that has ended.
func (w *congestionWindow) record(sentAt time.Time, maxInFlight int, wasShed bool) {
	now := time.Now()
	if wasShed {
		w.shedAt = now
	}
	switch {
	case w.calls == 0 && wasShed:
		w.calls, w.narrowedAt = firstWindowCalls, now
	case w.calls == 0:
	case now.Sub(w.shedAt) >= congestionMemory:
		w.grow(maxBatchCalls, maxInFlight)
	case !wasShed && now.Sub(sentAt) <= congestedResponseTime:
		w.grow(cautiousGrowthCalls, maxInFlight)
	case sentAt.After(w.narrowedAt):
		w.calls, w.narrowedAt = max(w.calls/2, minWindowCalls), now
	}
}

// grow adds one request's share of the growth of a round trip. A window that no longer limits the lane ends.
func (w *congestionWindow) grow(callsPerRoundTrip, maxInFlight int) {
	w.calls += callsPerRoundTrip / w.limit(maxInFlight)
	if w.calls >= maxInFlight*maxBatchCalls {
		*w = congestionWindow{}
	}
}

// isMostlyShed reports whether a node has shed most attempts of a batch. A few can be due to one SKU or shard.
func isMostlyShed(batch []*queuedAttempt) bool {
	shed := 0
	for _, a := range batch {
		if a.result.isShed() {
			shed++
		}
	}
	return 2*shed > len(batch)
}

// isShed reports whether a node has rejected the attempt because it is overloaded.
func (result *attemptResult) isShed() bool {
	return result.problem != nil && result.problem.Code == "overloaded"
}
