package client

import "time"

// congestionWindow limits the requests that a lane has in flight with an overloaded cluster. A rejection costs a node
// much of what a reservation does, whereas a call that waits in the lane costs it nothing.
//
// Like TCP's window, the limit halves once per round trip with a rejection, and grows by one per round trip without. The
// zero value has no limit. The lane's lock guards its window.
type congestionWindow struct {
	size       float64
	narrowedAt time.Time
}

// limit returns how many requests may be in flight, which is at most maxInFlight.
func (w *congestionWindow) limit(maxInFlight int) int {
	if w.size == 0 {
		return maxInFlight
	}
	return min(int(w.size), maxInFlight)
}

// record adapts the window to a request that has ended.
func (w *congestionWindow) record(sentAt time.Time, maxInFlight int, wasShed bool) {
	switch {
	case wasShed && sentAt.After(w.narrowedAt):
		w.size, w.narrowedAt = max(float64(w.limit(maxInFlight))/2, batchSlots), time.Now()
	case !wasShed && w.size != 0:
		w.size += 1 / w.size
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
