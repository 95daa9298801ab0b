package waitqueue

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
)

// planWithoutFaults is a random plan without failures.
func planWithoutFaults(r *rand.Rand) plan {
	return plan{
		shards: 1 + r.IntN(5), skus: 1 + r.IntN(3), stock: quantityBetween(0, 6), orders: 1 + r.IntN(20),
		lines: 1, quantity: 1 + quantityBetween(0, 4)(r), arrivalSpread: time.Duration(r.IntN(20)) * time.Millisecond,
		timeout: 5 * time.Second, maxDelay: time.Duration(1+r.IntN(4)) * time.Millisecond,
		useLevels: r.IntN(2) == 0,
	}
}

// planWithFaults is one with losses, repetitions and changes of leaders.
func planWithFaults(r *rand.Rand) plan {
	p := planWithoutFaults(r)
	p.loss, p.duplicateDelivery, p.elections = r.Float64()*0.3, r.Float64()*0.5, r.IntN(6)
	return p
}

// TestOrdersAreDecided runs random clusters without failures: everybody is served,
// or refused for the right reason, soon.
func TestOrdersAreDecided(t *testing.T) {
	simulate(t, 400, planWithoutFaults, checkDecidedQuickly)
}

// TestCartsAreDecided does so with carts, which take what others need. Somebody
// gets his.
func TestCartsAreDecided(t *testing.T) {
	simulate(t, 400, planWithCarts, func(w *simulation) error {
		if err := checkDecidedQuickly(w); err != nil {
			return err
		}
		return checkSomeServed(w)
	})
}

// TestOrdersOutliveFailures loses and repeats messages, and desks with everybody
// in line: with enough time everybody gets his verdict all the same.
func TestOrdersOutliveFailures(t *testing.T) {
	simulate(t, 400, planWithFaults, checkAllDecided)
}

// TestReturnedUnitsAreSold cancels half of what was served, to carts and to
// orders that wait in line.
func TestReturnedUnitsAreSold(t *testing.T) {
	simulate(t, 400, planWithCancellations, checkAllDecided)
}

// planWithCarts has carts of three SKUs.
func planWithCarts(r *rand.Rand) plan {
	p := planWithoutFaults(r)
	p.skus, p.lines, p.shards = 3, 3, 4
	return p
}

// planWithCancellations is rough, and half of what was served comes back.
func planWithCancellations(r *rand.Rand) plan {
	p := planWithFaults(r)
	p.skus, p.lines = 3, 1+r.IntN(3)
	p.cancel, p.maxWait = 0.5, 2*time.Second
	return p
}

// checkAllDecided reports whether all orders ended with a verdict.
func checkAllDecided(w *simulation) error {
	for _, o := range w.orders {
		if o.outcome != "served" && !rejectionOutcomes[o.outcome] && !o.abandoned {
			return w.failure("order %d %v at shard %d ended %s", o.number, o.needs, o.home.shard, o.outcome)
		}
	}
	return nil
}

// checkDecidedQuickly reports whether they did within the time of some looks.
func checkDecidedQuickly(w *simulation) error {
	for _, o := range w.orders {
		if o.took > 250*time.Millisecond {
			return w.failure("order %d %v at shard %d took %v", o.number, o.needs, o.home.shard, o.took)
		}
	}
	return checkAllDecided(w)
}

// checkSomeServed reports whether anybody was served if anybody could have been.
func checkSomeServed(w *simulation) error {
	for _, o := range w.orders {
		possible := !slices.ContainsFunc(o.needs, func(n Need) bool { return w.initialStock[n.SKU] < n.Quantity })
		if possible && !slices.ContainsFunc(w.orders, func(o *order) bool { return o.outcome == "served" }) {
			return w.failure("nobody was served, but order %d could have been", o.number)
		}
	}
	return nil
}

// TestTwoHomesDoNotSwapUnits has two homes need two units and one, at the same
// time or not, where there are none to three in each: who can be served is, and
// three transfers are enough.
func TestTwoHomesDoNotSwapUnits(t *testing.T) {
	limit := 0
	simulate(t, 1000, func(r *rand.Rand) plan {
		return plan{
			shards: 2, skus: 1, stock: quantityBetween(0, 3), timeout: time.Second,
			maxDelay: time.Duration(r.IntN(4000)) * time.Microsecond, useLevels: r.IntN(2) == 0,
			setup: func(w *simulation) {
				first := r.IntN(2)
				for i, units := range []allocator.Quantity{2, 1} {
					o := &order{number: i + 1, home: w.shards[(first+i)%2]}
					w.placeOrder(o, []allocator.Line{{SKU: w.skus[0], Quantity: units}}, time.Duration(r.IntN(5000))*time.Microsecond)
				}
			},
		}
	}, func(w *simulation) error {
		sku := w.skus[0]
		limit = max(limit, w.transfers[sku])
		if w.transfers[sku] > 3 {
			return w.failure("%d transfers", w.transfers[sku])
		}
		for _, o := range w.orders {
			if o.outcome != "served" && w.clusterUnits(sku) >= o.needs[0].Quantity {
				return w.failure("order %d ended %s, but %d units are left", o.number, o.outcome, w.clusterUnits(sku))
			}
		}
		return checkDecidedQuickly(w)
	})
	if limit == 0 {
		t.Error("nothing was ever moved")
	}
	t.Logf("at most %d transfers", limit)
}
