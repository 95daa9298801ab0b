package eventstore

import (
	"context"

	"stockade/raftfsm/events"
)

// An eviction deletes events for which the node has no room now. Unlike an expiry, it leaves a hole, which is filled
// once the disk has spare room. Filling it earlier would only cause the next eviction.

// evictBefore deletes the segments that end before an index. Their newest block has the time newestMillis.
func (h *History) evictBefore(ctx context.Context, index uint64, newestMillis int64) error {
	return h.change(ctx, func() error {
		h.mu.Lock()
		if index > h.evictedBefore {
			h.evictedBefore = index
			h.evictedMillis = newestMillis
		}
		h.mu.Unlock()
		return h.discardSegments(func(s *segment) bool { return s.Next <= index })
	})
}

// inferEviction treats the events before the first segment as evicted. No file records an eviction, because the disk
// may be full.
func (h *History) inferEviction() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, s := range h.segments {
		if i == 0 || s.First < h.evictedBefore {
			h.evictedBefore = s.First
		}
	}
}

// firstWithRoom returns the index before which missing events must wait for more disk space.
func (h *History) firstWithRoom() uint64 {
	if !h.store.lacksSpareRoom.Load() {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.evictedBefore
}

// evictedExpiry returns the end of the evicted events if they have reached the age limit, and otherwise 0. An idle
// replica may have no later segment whose expiry would cover them.
func (h *History) evictedExpiry() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.evictedMillis == 0 || !h.store.hasExpired(h.evictedMillis) {
		return 0
	}
	return h.evictedBefore
}

// IsShortened reports whether low disk space keeps the replica from storing events that have not expired.
func (h *History) IsShortened() bool {
	if !h.store.isTurnedOn() || !h.cfg.Enabled() {
		return false
	}
	return h.store.lowOnSpace.Load() || len(h.missing(events.Range{Next: h.firstWithRoom()})) > 0
}

// StoredEntries returns the number of log entries that the segments cover. An entry counts twice if segments overlap.
func (h *History) StoredEntries() (count uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.segments {
		count += s.Next - s.First
	}
	return count
}
