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
	// trackingTTL is how long a SKU stays tracked after its last use. It is longer than the pause of a client that
	// retries.
	trackingTTL = 3 * time.Second
	// trackingTTLWhenFull replaces trackingTTL while the table is full, to make room for SKUs that are used often.
	trackingTTLWhenFull = 500 * time.Millisecond
	// lastUseResolution is the minimum time between two updates of a SKU's last use, so that concurrent requests do
	// not contend for the same cache line.
	lastUseResolution = 100 * time.Millisecond
)

// trackedSKU is a SKU whose levels the Table keeps fresh.
type trackedSKU struct {
	sku      allocator.SKU
	lastUsed atomic.Int64            // an instant, accurate to lastUseResolution
	version  atomic.Uint64           // incremented under levelCache.mu when the SKU's levels change
	view     atomic.Pointer[skuView] // nil before the first lookup
}

// trackedSet is the set of tracked SKUs. It is safe for concurrent use.
type trackedSet struct {
	mu      sync.RWMutex
	skus    map[allocator.SKU]*trackedSKU
	version uint64 // incremented when a SKU is added or removed
}

func (t *trackedSet) find(sku allocator.SKU) *trackedSKU {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.skus[sku]
}

// track adds sku to the set, or updates its last use. kept is false if the set is full or the name is invalid.
// first is true if the set was empty before.
func (t *trackedSet) track(sku allocator.SKU, now instant) (kept, first bool) {
	if e := t.find(sku); e != nil {
		e.touch(now)
		return true, false
	}
	if !allocator.ValidSKU(sku) { // One invalid name would make the nodes reject the whole poll.
		return false, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.skus[sku] != nil { // Another goroutine has just added the SKU.
		return true, false
	}
	if len(t.skus) >= shardrpc.MaxSKUsPerLevelStream {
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

// expire removes the SKUs that have not been used recently, and returns the number of remaining SKUs.
func (t *trackedSet) expire(now instant) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	ttl := instant(trackingTTL)
	if len(t.skus) >= shardrpc.MaxSKUsPerLevelStream {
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

// list returns all tracked SKUs.
func (t *trackedSet) list() []allocator.SKU {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Keys(t.skus))
}

// subscription is the set of SKUs that one stream has requested from its node.
type subscription struct {
	skus    map[allocator.SKU]bool
	version uint64 // the trackedSet.version that skus reflects
}

// syncSubscription makes a subscription match the tracked SKUs, and returns the SKUs that it added and dropped.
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
