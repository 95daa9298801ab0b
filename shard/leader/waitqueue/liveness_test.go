package waitqueue

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
)

// planWithoutFaults draws a plan without faults.
func planWithoutFaults(r *rand.Rand) plan {
	return plan{
		shards: 1 + r.IntN(5), skus: 1 + r.IntN(3), stock: quantityBetween(0, 6), orders: 1 + r.IntN(20),
		lines: 1, quantity: 1 + quantityBetween(0, 4)(r), arrivalSpread: time.Duration(r.IntN(20)) * time.Millisecond,
		timeout: 5 * time.Second, maxDelay: time.Duration(1+r.IntN(4)) * time.Millisecond,
	}
}

// planWithFaults draws a plan with lost and duplicated messages and leader changes.
func planWithFaults(r *rand.Rand) plan {
	p := planWithoutFaults(r)
	p.loss = r.Float64() * 0.3
	p.duplicateDelivery = r.Float64() * 0.5
	p.elections = r.IntN(6)
	return p
}

// TestOrdersAreDecided runs random clusters without faults. Every order must quickly be served, or rejected for the
// right reason.
func TestOrdersAreDecided(t *testing.T) {
	simulate(t, 400, planWithoutFaults, checkDecidedQuickly)
}

// TestCartsAreDecided does the same with carts that compete for units. At least one cart must be served if the
// stock allows it.
func TestCartsAreDecided(t *testing.T) {
	simulate(t, 400, planWithCarts, func(sim *simulation) error {
		if err := checkDecidedQuickly(sim); err != nil {
			return err
		}
		return checkSomeServed(sim)
	})
}

// TestOrdersOutliveFailures loses and duplicates messages, and changes leaders, which discards their queues. Every
// order must still get a decision.
func TestOrdersOutliveFailures(t *testing.T) {
	simulate(t, 400, planWithFaults, checkAllDecided)
}

// TestReturnedUnitsAreSold cancels half of the served orders while carts and long waits compete for the units.
func TestReturnedUnitsAreSold(t *testing.T) {
	simulate(t, 400, planWithCancellations, checkAllDecided)
}

// planWithCarts draws a plan without faults whose carts have up to three SKUs.
func planWithCarts(r *rand.Rand) plan {
	p := planWithoutFaults(r)
	p.skus = 3
	p.lines = 3
	p.shards = 4
	return p
}

// planWithCancellations draws a plan with faults and long waits, in which half of the served orders are canceled.
func planWithCancellations(r *rand.Rand) plan {
	p := planWithFaults(r)
	p.skus, p.lines = 3, 1+r.IntN(3)
	p.cancel, p.maxWait = 0.5, 2*time.Second
	return p
}

// checkAllDecided returns an error unless every order was served, rejected or abandoned.
func checkAllDecided(sim *simulation) error {
	for _, o := range sim.orders {
		if o.outcome != "served" && !rejectionOutcomes[o.outcome] && !o.abandoned {
			return sim.failure("order %d %v at shard %d ended as %q, want it served or rejected",
				o.number, o.needs, o.home.shard, o.outcome)
		}
	}
	return nil
}

// checkDecidedQuickly is like checkAllDecided, but also limits each order to the time of a few reads.
func checkDecidedQuickly(sim *simulation) error {
	for _, o := range sim.orders {
		if o.took > 250*time.Millisecond {
			return sim.failure("order %d %v at shard %d took %v, want at most 250ms", o.number, o.needs, o.home.shard, o.took)
		}
	}
	return checkAllDecided(sim)
}

// checkSomeServed returns an error if no order was served although the initial stock was enough for one.
func checkSomeServed(sim *simulation) error {
	for _, o := range sim.orders {
		possible := !slices.ContainsFunc(o.needs, func(n Need) bool { return sim.initialStock[n.SKU] < n.Quantity })
		if possible && !slices.ContainsFunc(sim.orders, func(o *order) bool { return o.outcome == "served" }) {
			return sim.failure("no order was served, want at least one because the stock covers order %d", o.number)
		}
	}
	return nil
}

// TestTwoHomesDoNotSwapUnits has two shards request two units and one unit at about the same time, while each shard
// has 0 to 3 units. Every order that can be served must be, with at most three transfers.
func TestTwoHomesDoNotSwapUnits(t *testing.T) {
	limit := 0
	simulate(t, 1000, func(r *rand.Rand) plan {
		return plan{
			shards: 2, skus: 1, stock: quantityBetween(0, 3), timeout: time.Second,
			maxDelay: time.Duration(r.IntN(4000)) * time.Microsecond,
			setup: func(sim *simulation) {
				first := r.IntN(2)
				for i, units := range []allocator.Quantity{2, 1} {
					o := &order{number: i + 1, home: sim.shards[(first+i)%2]}
					sim.placeOrder(o, []allocator.Line{{SKU: sim.skus[0], Quantity: units}}, time.Duration(r.IntN(5000))*time.Microsecond)
				}
			},
		}
	}, func(sim *simulation) error {
		sku := sim.skus[0]
		limit = max(limit, sim.transfers[sku])
		if sim.transfers[sku] > 3 {
			return sim.failure("got %d transfers, want at most 3", sim.transfers[sku])
		}
		for _, o := range sim.orders {
			if o.outcome != "served" && sim.clusterUnits(sku) >= o.needs[0].Quantity {
				return sim.failure("order %d ended as %q with %d units left, want it served",
					o.number, o.outcome, sim.clusterUnits(sku))
			}
		}
		return checkDecidedQuickly(sim)
	})
	if limit == 0 {
		t.Error("no run made a transfer, want at least one")
	}
	t.Logf("at most %d transfers", limit)
}
