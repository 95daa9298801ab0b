package leader

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
)

// maxTrackedSKUs limits a demandTracker to 10 MB with the longest names. A full tracker is cleared, which costs one
// read of the state per SKU to fill it again.
const maxTrackedSKUs = 65_536

// minRecentDemandRate is the demand, in units per second, at which a SKU counts as recently requested. A SKU that
// sold a few units per second falls below it within half a minute after the last request.
const minRecentDemandRate = 0.1

// demandTracker counts the units requested from this shard, whether or not the requests succeed. It tracks only
// SKUs that have a bucket in this shard. It is safe for concurrent use.
type demandTracker struct {
	startedAt time.Time

	mu   sync.RWMutex
	skus map[allocator.SKU]*skuDemand
}

// skuDemand counts the requested units of one SKU. Counting a request costs one atomic addition, because the meter
// is only updated when the rate is read.
type skuDemand struct {
	requestedUnits atomic.Int64
	// The bucket recently had few units, or the sale was not open for all buyers. Admission then predicts the outcome of
	// requests before proposing them.
	isRejectionLikely atomic.Bool

	mu           sync.Mutex
	meter        rateMeter
	meteredUnits int64 // the part of requestedUnits that the meter has counted
	// meteredAt is when the meter was last brought up to date, or when counting began.
	meteredAt allocator.Millis
}

func newDemandTracker() *demandTracker {
	return &demandTracker{startedAt: time.Now(), skus: make(map[allocator.SKU]*skuDemand)}
}

// countRequest counts the units of a reservation. It returns true if every SKU of the reservation is known to have
// a bucket in this shard, and is unlikely to be rejected.
func (d *demandTracker) countRequest(lines []allocator.Line) (isSuccessLikely bool) {
	isSuccessLikely = true
	for _, line := range lines {
		counter := d.lookup(line.SKU)
		if counter != nil {
			counter.requestedUnits.Add(int64(line.Quantity))
		}
		isSuccessLikely = isSuccessLikely && counter != nil && !counter.isRejectionLikely.Load()
	}
	return isSuccessLikely
}

func (d *demandTracker) lookup(sku allocator.SKU) *skuDemand {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.skus[sku]
}

// recordBucket records that a SKU has a bucket in this shard, and whether its next requests are likely to be rejected.
// Buckets are never deleted, so the SKU needs no later check.
func (d *demandTracker) recordBucket(sku allocator.SKU, isRejectionLikely bool) {
	counter := d.lookup(sku)
	if counter == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		if len(d.skus) >= maxTrackedSKUs {
			clear(d.skus)
		}
		counter = &skuDemand{meteredAt: allocator.Millis(time.Since(d.startedAt).Milliseconds())}
		d.skus[allocator.SKU(strings.Clone(string(sku)))] = counter // The SKU's name points into a command buffer.
	}
	if counter.isRejectionLikely.Load() != isRejectionLikely {
		counter.isRejectionLikely.Store(isRejectionLikely)
	}
}

// recordRejection records that the log has found too few units of a SKU in this shard, or that its sale is not open.
func (d *demandTracker) recordRejection(sku allocator.SKU) {
	if counter := d.lookup(sku); counter != nil {
		counter.isRejectionLikely.Store(true)
	}
}

// rate returns the recent demand for a SKU, in units per second.
func (d *demandTracker) rate(sku allocator.SKU) float64 {
	if counter := d.lookup(sku); counter != nil {
		return counter.rate(time.Since(d.startedAt))
	}
	return 0
}

// requestedUnits returns the total units of a SKU that were requested since tracking began.
func (d *demandTracker) requestedUnits(sku allocator.SKU) int64 {
	if counter := d.lookup(sku); counter != nil {
		return counter.requestedUnits.Load()
	}
	return 0
}

// recentlyRequestedSKUs returns the SKUs that were requested recently.
func (d *demandTracker) recentlyRequestedSKUs() (skus []allocator.SKU) {
	now := time.Since(d.startedAt)
	d.mu.RLock()
	defer d.mu.RUnlock()
	for sku, counter := range d.skus {
		if counter.rate(now) >= minRecentDemandRate {
			skus = append(skus, sku)
		}
	}
	return skus
}

// rate updates the meter and returns the recent demand in units per second. now is the time since the tracker
// started.
func (s *skuDemand) rate(now time.Duration) float64 {
	at := allocator.Millis(now.Milliseconds())
	s.mu.Lock()
	defer s.mu.Unlock()
	if units := s.requestedUnits.Load(); units != s.meteredUnits {
		s.meter.addSince(allocator.Quantity(units-s.meteredUnits), s.meteredAt, at)
		s.meteredUnits = units
	}
	s.meteredAt = at
	return s.meter.rate(at)
}
