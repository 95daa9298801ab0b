package router

import (
	"maps"
	"sync"
	"time"

	"stockade/allocator"
)

const (
	// maxReusedLevelAge is how long a level is reused, counted from before its read was sent. The read includes every
	// write that was acknowledged before that time, because a leader serves it under its read lease or after a barrier.
	maxReusedLevelAge = allocator.MaxRejectionCutAgeMillis * time.Millisecond

	// minOverlappingViews is the number of views that make a SKU hot. They must each begin while another view of the
	// SKU waits for the shards. A client that sends one request at a time therefore sees its own writes at any rate,
	// unless a crowd views the same SKU.
	minOverlappingViews = 4

	// maxViewedSKUs limits the SKUs that a router watches. Each takes less than 1 KiB, plus the components of a bundle.
	// Views of further SKUs always read the shards.
	maxViewedSKUs = 4096
)

// hotSKUs lets the views of a hot SKU reuse the router's last read, so that the leaders' work does not grow with the
// views. A view is an availability read that is not strong. hotSKUs is safe for concurrent use.
type hotSKUs struct {
	mu       sync.Mutex
	viewed   map[allocator.SKU]*viewedSKU
	prunedAt time.Time
}

// viewedSKU is a SKU that is hot or may become hot. hotSKUs.mu guards its fields.
type viewedSKU struct {
	waitingViews     int
	overlappingViews int
	level            *stockLevel // It is nil unless the SKU is hot.
	reusableUntil    time.Time
}

// pendingView is a view that must read the shards.
type pendingView struct {
	sku     *viewedSKU // It is nil if too many SKUs are watched.
	beganAt time.Time
}

// beginView returns a level that the view may reuse. If there is none, the caller must start a read, and then call
// endView.
func (h *hotSKUs) beginView(sku allocator.SKU) (*stockLevel, pendingView) {
	now := time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Sub(h.prunedAt) >= maxReusedLevelAge {
		h.prune(now)
	}
	v := h.viewed[sku]
	switch {
	case v == nil && len(h.viewed) == maxViewedSKUs:
		return nil, pendingView{}
	case v == nil:
		v = new(viewedSKU)
		h.viewed[sku.Clone()] = v
	case now.Before(v.reusableUntil):
		return v.level, pendingView{}
	case v.level != nil: // The SKU must prove again that it is hot.
		*v = viewedSKU{waitingViews: v.waitingViews}
	}
	if v.waitingViews > 0 {
		v.overlappingViews++
	}
	v.waitingViews++
	return nil, pendingView{sku: v, beganAt: now}
}

// endView records the result of a view's read. level is nil if the read has failed, or if the SKU does not exist. Such
// a result is never reused, so a SKU is found as soon as it has been created.
func (h *hotSKUs) endView(view pendingView, level *stockLevel) {
	v := view.sku
	if v == nil {
		return
	}
	reusableUntil := view.beganAt.Add(maxReusedLevelAge)
	h.mu.Lock()
	defer h.mu.Unlock()
	v.waitingViews--
	if level != nil && v.overlappingViews >= minOverlappingViews && !reusableUntil.Before(v.reusableUntil) {
		v.level, v.reusableUntil = level, reusableUntil
	}
}

// prune forgets the SKUs that are not in use, together with their counts of overlapping views.
func (h *hotSKUs) prune(now time.Time) {
	h.prunedAt = now
	maps.DeleteFunc(h.viewed, func(_ allocator.SKU, v *viewedSKU) bool {
		return v.waitingViews == 0 && !now.Before(v.reusableUntil)
	})
}
