package leader

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// maxTrackedSKUs bounds the SKUs that are remembered to have a bucket here: 10 MB with the longest names.
// Beyond it the memory starts anew, at the price of a look at the state for each.
const maxTrackedSKUs = 65_536

// minActiveRate is the rate, in units a second, from which on a SKU counts as asked for lately: one that sold
// some a second is forgotten after half a minute.
const minActiveRate = 0.1

// minHotRate is the demand, in units per second, at which a SKU counts as selling quickly.
const minHotRate = 10

// demandTracker counts the units that are asked for here, whether they can be served or not, of each SKU that
// has a bucket here. It is safe for concurrent use.
type demandTracker struct {
	startedAt time.Time

	mu   sync.RWMutex
	skus map[allocator.SKU]*skuDemand
}

// skuDemand counts the units of one SKU. Counting costs one addition.
type skuDemand struct {
	requestedUnits atomic.Int64
	lowStock       atomic.Bool // there were few here lately: who asks for some is looked at before the log

	mu           sync.Mutex
	meter        rateMeter
	meteredUnits int64 // the part of units that the meter has
	// meteredAt is when the meter was last brought up to date, or when counting began.
	meteredAt allocator.Millis
}

func newDemandTracker() *demandTracker {
	return &demandTracker{startedAt: time.Now(), skus: make(map[allocator.SKU]*skuDemand)}
}

// countRequest counts what a reservation asks for. False: one of its SKUs is not remembered to have a bucket
// with many units here.
func (d *demandTracker) countRequest(preview *ledger.Preview) (allWellStocked bool) {
	allWellStocked = true
	for sku, units := range preview.SKUs() {
		counter := d.lookup(sku)
		if counter != nil {
			counter.requestedUnits.Add(int64(units))
		}
		allWellStocked = allWellStocked && counter != nil && !counter.lowStock.Load()
	}
	return allWellStocked
}

func (d *demandTracker) lookup(sku allocator.SKU) *skuDemand {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.skus[sku]
}

// lowStockUnits are so few that the next reservations may find none.
const lowStockUnits = 32

// recordBucket remembers that a SKU has a bucket here, and about how many units are in it. Buckets never go.
func (d *demandTracker) recordBucket(sku allocator.SKU, available allocator.Quantity) {
	counter := d.lookup(sku)
	if counter == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		if len(d.skus) >= maxTrackedSKUs {
			clear(d.skus)
		}
		counter = &skuDemand{meteredAt: allocator.Millis(time.Since(d.startedAt).Milliseconds())}
		d.skus[allocator.SKU(strings.Clone(string(sku)))] = counter // it points into a command
	}
	if low := available < lowStockUnits; counter.lowStock.Load() != low {
		counter.lowStock.Store(low)
	}
}

// rate is how many units of a SKU a second were asked for lately.
func (d *demandTracker) rate(sku allocator.SKU) float64 {
	if counter := d.lookup(sku); counter != nil {
		return counter.rate(time.Since(d.startedAt))
	}
	return 0
}

// requestedUnits is how many units of a SKU were asked for.
func (d *demandTracker) requestedUnits(sku allocator.SKU) int64 {
	if counter := d.lookup(sku); counter != nil {
		return counter.requestedUnits.Load()
	}
	return 0
}

// sellsQuickly reports whether a SKU is in high demand at this shard. A single order does not count, although it
// briefly gives a new meter a high rate.
func (d *demandTracker) sellsQuickly(sku allocator.SKU) bool {
	return d.rate(sku) >= minHotRate && d.requestedUnits(sku) >= minHotRate
}

// activeSKUs lists the SKUs that were asked for lately.
func (d *demandTracker) activeSKUs() (skus []allocator.SKU) {
	now := time.Since(d.startedAt)
	d.mu.RLock()
	defer d.mu.RUnlock()
	for sku, counter := range d.skus {
		if counter.rate(now) >= minActiveRate {
			skus = append(skus, sku)
		}
	}
	return skus
}

// rate is how many units a second were asked for lately, at a time since the demand began.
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
