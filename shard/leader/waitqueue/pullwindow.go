package waitqueue

import (
	"slices"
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

	// maxPullWaitToAdmit is the longest expected wait for a slot in a window with which a request is admitted.
	maxPullWaitToAdmit = 200 * time.Millisecond
	// maxPullWaitAfterAdmission is the expected wait beyond which admitted requests are rejected after all. That
	// happens to a burst that arrives before the throughput is known, or when the throughput drops.
	maxPullWaitAfterAdmission = 2 * maxPullWaitToAdmit
)

// pullWindow limits the pulls in flight to one other shard, and estimates how long a further pull would wait.
// It starts from scratch whenever it has been idle.
type pullWindow struct {
	inFlight              map[allocator.SKU]time.Time // when each pull was sent
	backlog               []backloggedPull            // oldest first
	sent                  []sentPull                  // oldest first; includes finished pulls, except at the front
	unservedNewQueueCount int                         // new queues for SKUs of this anchor that have not been served yet

	maxInFlight         float64       // the limit of inFlight
	lowestLatency       time.Duration // the lowest latency of a pull that granted units
	averageLatency      time.Duration // a moving average; zero before the first response
	lastResponse        time.Time
	finishingPullFailed bool // The pull that finishes next got no response.
	saturated           bool // A larger window would only add delay, so size/latency is the highest throughput.
}

// backloggedPull is a pull that waits for a slot in its window.
type backloggedPull struct {
	queue  *queue
	action Action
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
	case len(w.backlog) > 0:
		w.maxInFlight++ // doubles the window in one round trip
	default:
		w.saturated = false
	}
}

// windowFor returns the window of pulls to a shard.
func (s *Scheduler) windowFor(donor allocator.ShardID) *pullWindow {
	for len(s.pullWindows) <= int(donor) {
		s.pullWindows = append(s.pullWindows, &pullWindow{inFlight: make(map[allocator.SKU]time.Time), maxInFlight: s.initialWindowSize})
	}
	return s.pullWindows[donor]
}

// sendPull emits an ActionPull, or queues the pull if its window is full.
func (s *Scheduler) sendPull(q *queue, pull Action, now time.Time) {
	w := s.windowFor(pull.Donor)
	if len(w.inFlight) == 0 && len(w.backlog) == 0 {
		*w = pullWindow{inFlight: w.inFlight, maxInFlight: s.initialWindowSize, lowestLatency: maxBaseLatency}
	}
	if len(w.backlog) > 0 || !w.hasRoom() {
		w.backlog = append(w.backlog, backloggedPull{queue: q, action: pull})
		return
	}
	w.start(pull.SKU, now)
	s.emit(pull)
}

// advancePullBacklogs sends the queued pulls for which there is room, and sheds those that would wait too long.
func (s *Scheduler) advancePullBacklogs(now time.Time) {
	for _, w := range s.pullWindows {
		w.unservedNewQueueCount = 0
		for len(w.backlog) > 0 && w.hasRoom() {
			pull := w.backlog[0]
			w.backlog[0] = backloggedPull{}
			w.backlog = w.backlog[1:]
			if !s.cancelIfUnneeded(pull) {
				w.start(pull.action.SKU, now)
				s.emit(pull.action)
			}
		}
		if w.saturated {
			s.shedExcess(w, now)
		}
	}
}

// shedExcess rejects the requests whose pulls would wait longer than maxPullWaitAfterAdmission. It spares requests that
// are exempt from shedding or in a long wait. It also spares requests that have a pull near the front of the backlog,
// so that a cart of any size can be served.
func (s *Scheduler) shedExcess(w *pullWindow, now time.Time) {
	keep := max(w.sendableWithin(maxPullWaitAfterAdmission, now), 1)
	if len(w.backlog) <= keep {
		return
	}
	var newestSpared EntryID
	for _, pull := range w.backlog[:keep] {
		if e := pull.queue.firstWaiting(); e != nil {
			newestSpared = max(newestSpared, e.id)
		}
	}
	if newestSpared == 0 { // The front of the backlog is about to be canceled.
		return
	}
	for _, pull := range w.backlog[keep:] {
		for _, e := range pull.queue.entries {
			spared := e.id <= newestSpared || e.ExemptFromShedding || e.isLongWaiting(now)
			if !spared && e.isWaiting() && !e.positionIn(pull.queue).coveredLocally {
				s.emit(Action{Kind: ActionShed, EntryID: e.id, Request: e.Request})
				s.removeEntry(e)
			}
		}
	}
	w.backlog = slices.DeleteFunc(w.backlog, s.cancelIfUnneeded)
}

// cancelIfUnneeded cancels a queued pull if no request waits for it any longer, and reports whether it did.
func (s *Scheduler) cancelIfUnneeded(pull backloggedPull) bool {
	if pull.queue.firstWaiting() != nil {
		return false
	}
	s.cancelPull(pull)
	return true
}

// cancelPullBacklog cancels the queued pulls to a shard that does not respond, so that their queues try other shards.
func (s *Scheduler) cancelPullBacklog(donor allocator.ShardID) {
	w := s.windowFor(donor)
	for _, pull := range w.backlog {
		s.cancelPull(pull)
	}
	w.backlog = nil
	w.saturated = false
}

func (s *Scheduler) cancelPull(pull backloggedPull) {
	delete(pull.queue.pulls.unitsRequestedByDonor, pull.action.Donor)
	s.markDirty(pull.queue)
}

// wouldWaitTooLongForPull reports whether a request needs a new pull that is expected to wait longer than
// maxPullWaitToAdmit, or longer than half of the time until the request's deadline. Only the pulls of earlier requests
// count.
func (s *Scheduler) wouldWaitTooLongForPull(a *Arrival) bool {
	limit := min(maxPullWaitToAdmit, a.Deadline.Sub(a.LocalArrivalTime)/2)
	for _, need := range a.Needs {
		anchor := allocator.AnchorShard(need.SKU, s.anchorShards)
		// Other shards may have the units. BlockedByDownAnchor limits these requests.
		if s.isUnresponsive(anchor, a.LocalArrivalTime) {
			continue
		}
		w := s.windowFor(anchor)
		queued := len(w.inFlight) + len(w.backlog) + w.unservedNewQueueCount - int(w.maxInFlight)
		if len(w.inFlight) == 0 || queued <= w.sendableWithin(limit, a.LocalArrivalTime) || s.HasQueue(need.SKU) {
			continue
		}
		if s.local.BriefBucketReport(need.SKU).Available < need.Quantity {
			return true
		}
	}
	return false
}

// firstWaiting returns the oldest entry that still waits for stock, or nil if there is none.
func (q *queue) firstWaiting() *entry {
	for _, e := range q.entries {
		if e.isWaiting() {
			return e
		}
	}
	return nil
}

func (e *entry) isWaiting() bool { return !e.removed && !e.proposed }
