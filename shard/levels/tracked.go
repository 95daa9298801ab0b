package levels

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

const (
	// trackingTTL is how long levels are kept after they were last wanted: longer than the pauses of
	// somebody who tries again.
	trackingTTL = 3 * time.Second
	// trackingTTLWhenFull takes its place when there is no room for more SKUs, so that SKUs that are wanted
	// again and again get in.
	trackingTTLWhenFull = 500 * time.Millisecond
	// lastUseResolution is the least time between two notes that a SKU is wanted, so that many who want it
	// don't write to the same memory all the time.
	lastUseResolution = 100 * time.Millisecond
)

// trackedSKU is a SKU whose levels are kept.
type trackedSKU struct {
	sku      allocator.SKU
	lastUsed atomic.Int64            // the instant when it was last wanted, to lastUseResolution
	version  atomic.Uint64           // of what the board knows of it; grows under board.mu
	view     atomic.Pointer[skuView] // nil: not looked at yet
}

// trackedSet is the set of wanted SKUs. It is safe for concurrent use.
type trackedSet struct {
	mu      sync.RWMutex
	skus    map[allocator.SKU]*trackedSKU
	version uint64 // grows when all changes
}

func (t *trackedSet) find(sku allocator.SKU) *trackedSKU {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.skus[sku]
}

// track notes that sku is wanted. It reports whether its levels are kept, and whether it is the
// first SKU after a time without any.
func (t *trackedSet) track(sku allocator.SKU, now instant) (kept, first bool) {
	if e := t.find(sku); e != nil {
		e.touch(now)
		return true, false
	}
	if !allocator.ValidSKU(sku) { // nodes refuse a whole request for one
		return false, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.skus[sku] != nil { // since just now
		return true, false
	}
	if len(t.skus) >= shardrpc.MaxLevels {
		return false, false
	}
	e := &trackedSKU{sku: sku}
	e.lastUsed.Store(int64(now))
	t.skus[sku] = e
	t.version++
	return true, len(t.skus) == 1
}

func (t *trackedSKU) touch(now instant) {
	if now-instant(t.lastUsed.Load()) >= instant(lastUseResolution) {
		t.lastUsed.Store(int64(now))
	}
}

// expire drops what has not been wanted lately, and tells how many are left.
func (t *trackedSet) expire(now instant) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	ttl := instant(trackingTTL)
	if len(t.skus) >= shardrpc.MaxLevels {
		ttl = instant(trackingTTLWhenFull)
	}
	for sku, e := range t.skus {
		if now-instant(e.lastUsed.Load()) > ttl {
			delete(t.skus, sku)
			t.version++
		}
	}
	return len(t.skus)
}

func (t *trackedSet) len() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.skus)
}

// list gives all wanted SKUs.
func (t *trackedSet) list() []allocator.SKU {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Keys(t.skus))
}

// subscription is which SKUs a node was asked for on one stream.
type subscription struct {
	skus    map[allocator.SKU]bool
	version uint64 // of wants
}

// syncSubscription makes the subscription what is wanted now, and gives the difference.
func (t *trackedSet) syncSubscription(s *subscription) (add, drop []allocator.SKU) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if s.version == t.version {
		return nil, nil
	}
	s.version = t.version
	for sku := range s.skus {
		if t.skus[sku] == nil {
			drop = append(drop, sku)
			delete(s.skus, sku)
		}
	}
	for sku := range t.skus {
		if !s.skus[sku] {
			add = append(add, sku)
			s.skus[sku] = true
		}
	}
	return add, drop
}
