package waitqueue

import (
	"time"

	"stockade/allocator"
)

const (
	// The number of pulls that may be in flight to one shard starts at minPullWindow and adapts between these bounds.
	// Further pulls wait in this shard, where they cannot time out.
	minPullWindow = 64
	maxPullWindow = 4096

	// targetExtraPullDelay is how much slower than the fastest pull the others may be. The window shrinks above this
	// delay and grows below half of it.
	targetExtraPullDelay = 150 * time.Millisecond
	// maxBaseLatency limits the latency that counts as that of the fastest pull. Together with targetExtraPullDelay, it
	// stays below the timeout of a pull.
	maxBaseLatency = 150 * time.Millisecond
	// latencyAveragingSamples is roughly the number of responses over which the latency is averaged.
	latencyAveragingSamples = 16

	// responsivePeriod is how long after its last response a shard counts as slow rather than down if a pull fails.
	responsivePeriod = 500 * time.Millisecond
)

// pullWindow limits the pulls in flight to one other shard, and estimates how long a further pull would wait.
// It starts from scratch whenever it has been idle.
type pullWindow struct {
	inFlight map[allocator.SKU]time.Time // when each pull was sent
	sent     []sentPull                  // oldest first; includes finished pulls, except at the front

	lanes      [laneCount]lane // the pulls that wait for a slot
	nextLane   laneID          // the lane that gets the next slot
	lastShedAt time.Time       // when the lanes were last searched for requests to shed

	maxInFlight         float64       // the limit of inFlight
	lowestLatency       time.Duration // the lowest latency of a pull that granted units
	averageLatency      time.Duration // a moving average; zero before the first response
	lastResponse        time.Time
	finishingPullFailed bool // The pull that finishes next got no response.
	saturated           bool // A larger window would only add delay, so size/latency is the highest throughput.
}

// sentPull identifies one pull in flight.
type sentPull struct {
	sku allocator.SKU
	at  time.Time
}

func (w *pullWindow) start(sku allocator.SKU, now time.Time) {
	w.inFlight[sku] = now
	w.sent = append(w.sent, sentPull{sku: sku, at: now})
}

func (w *pullWindow) hasRoom() bool { return len(w.inFlight) < int(w.maxInFlight) }

func (w *pullWindow) isResponsive(now time.Time) bool {
	return now.Sub(w.lastResponse) < responsivePeriod
}

// sendableWithin returns how many queued pulls can be sent within a time if the window keeps its size. The age of
// the oldest pull in flight reveals a burst before the average latency does.
func (w *pullWindow) sendableWithin(within time.Duration, now time.Time) int {
	latency := max(w.averageLatency, time.Millisecond)
	if len(w.sent) > 0 {
		latency = max(latency, now.Sub(w.sent[0].at))
	}
	return int(w.maxInFlight * float64(max(within, 0)) / float64(latency))
}

// finish removes a pull from the window, and adapts the window to the pull's latency.
func (w *pullWindow) finish(now time.Time, sku allocator.SKU, granted allocator.Quantity) {
	sent, ok := w.inFlight[sku]
	if !ok {
		return
	}
	delete(w.inFlight, sku)
	for len(w.sent) > 0 && !w.inFlight[w.sent[0].sku].Equal(w.sent[0].at) {
		w.sent = w.sent[1:]
	}
	latency := now.Sub(sent)
	if w.averageLatency == 0 {
		w.averageLatency = latency
	}
	w.averageLatency += (latency - w.averageLatency) / latencyAveragingSamples
	if !w.finishingPullFailed {
		w.lastResponse = now
	}
	if granted > 0 { // An empty grant needs no commit, so it is faster than any real pull.
		w.lowestLatency = min(w.lowestLatency, latency)
	}
	w.finishingPullFailed = false
	switch delay := latency - w.lowestLatency; {
	case delay > targetExtraPullDelay:
		w.maxInFlight = max(w.maxInFlight-0.5, minPullWindow) // halves the window in one round trip
		w.saturated = w.isResponsive(now)
	case delay > targetExtraPullDelay/2 || w.maxInFlight >= maxPullWindow:
		w.saturated = w.isResponsive(now)
	case w.shouldGrow(granted > 0 && delay <= w.lowestLatency/2):
		w.maxInFlight++ // doubles the window in one round trip
	default:
		w.saturated = false
	}
}

// shouldGrow reports whether the waiting pulls justify a larger window. All pulls in flight share their delay, so large
// carts enlarge the window only while a pull is nearly as fast as the fastest one.
func (w *pullWindow) shouldGrow(wasNearlyFastest bool) bool {
	smallCartPulls := len(w.lanes[smallCartLane].backlog)
	if len(w.lanes[largeCartLane].backlog) == 0 {
		return smallCartPulls > 0
	}
	return wasNearlyFastest || smallCartPulls >= minPullWindow
}

// windowFor returns the window of pulls to a shard.
func (s *Scheduler) windowFor(donor allocator.ShardID) *pullWindow {
	for len(s.pullWindows) <= int(donor) {
		w := &pullWindow{inFlight: make(map[allocator.SKU]time.Time), maxInFlight: s.initialWindowSize}
		s.pullWindows = append(s.pullWindows, w)
	}
	return s.pullWindows[donor]
}
