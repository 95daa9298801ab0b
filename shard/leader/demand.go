package leader

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// maxKnown bounds the SKUs that are remembered to have a bucket here: 10 MB with the longest names.
// Beyond it the memory starts anew, at the price of a look at the state for each.
const maxKnown = 65_536

// busyRate is the rate, in units a second, from which on a SKU counts as asked for lately: one that sold
// some a second is forgotten after half a minute.
const busyRate = 0.1

// hotRate is the demand, in units per second, at which a SKU counts as selling quickly.
const hotRate = 10

// demand counts the units that are asked for here, whether they can be served or not, of each SKU that
// has a bucket here. It is safe for concurrent use.
type demand struct {
	began time.Time

	mu   sync.RWMutex
	skus map[allocator.SKU]*asked
}

// asked counts the units of one SKU. Counting costs one addition.
type asked struct {
	units atomic.Int64
	thin  atomic.Bool // there were few here lately: who asks for some is looked at before the log

	mu      sync.Mutex
	meter   meter
	metered int64 // the part of units that the meter has
	// meteredAt is when the meter was last brought up to date, or when counting began.
	meteredAt allocator.Millis
}

func newDemand() *demand { return &demand{began: time.Now(), skus: make(map[allocator.SKU]*asked)} }

// count counts what a reservation asks for. False: one of its SKUs is not remembered to have a bucket
// with many units here.
func (d *demand) count(preview *ledger.Preview) (all bool) {
	all = true
	for sku, units := range preview.SKUs() {
		a := d.of(sku)
		if a != nil {
			a.units.Add(int64(units))
		}
		all = all && a != nil && !a.thin.Load()
	}
	return all
}

func (d *demand) of(sku allocator.SKU) *asked {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.skus[sku]
}

// fewUnits are so few that the next reservations may find none.
const fewUnits = 32

// learn remembers that a SKU has a bucket here, and about how many units are in it. Buckets never go.
func (d *demand) learn(sku allocator.SKU, available allocator.Quantity) {
	a := d.of(sku)
	if a == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		if len(d.skus) >= maxKnown {
			clear(d.skus)
		}
		a = &asked{meteredAt: allocator.Millis(time.Since(d.began).Milliseconds())}
		d.skus[allocator.SKU(strings.Clone(string(sku)))] = a // it points into a command
	}
	if thin := available < fewUnits; a.thin.Load() != thin {
		a.thin.Store(thin)
	}
}

// rate is how many units of a SKU a second were asked for lately.
func (d *demand) rate(sku allocator.SKU) float64 {
	if a := d.of(sku); a != nil {
		return a.rate(time.Since(d.began))
	}
	return 0
}

// asked is how many units of a SKU were asked for.
func (d *demand) asked(sku allocator.SKU) int64 {
	if a := d.of(sku); a != nil {
		return a.units.Load()
	}
	return 0
}

// sellsQuickly reports whether a SKU is in high demand at this shard. A single order does not count, although it
// briefly gives a new meter a high rate.
func (d *demand) sellsQuickly(sku allocator.SKU) bool {
	return d.rate(sku) >= hotRate && d.asked(sku) >= hotRate
}

// busy lists the SKUs that were asked for lately.
func (d *demand) busy() (all []allocator.SKU) {
	now := time.Since(d.began)
	d.mu.RLock()
	defer d.mu.RUnlock()
	for sku, a := range d.skus {
		if a.rate(now) >= busyRate {
			all = append(all, sku)
		}
	}
	return all
}

// rate is how many units a second were asked for lately, at a time since the demand began.
func (a *asked) rate(now time.Duration) float64 {
	at := allocator.Millis(now.Milliseconds())
	a.mu.Lock()
	defer a.mu.Unlock()
	if units := a.units.Load(); units != a.metered {
		a.meter.addSince(allocator.Quantity(units-a.metered), a.meteredAt, at)
		a.metered = units
	}
	a.meteredAt = at
	return a.meter.rate(at)
}
