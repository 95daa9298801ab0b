package waitqueue

import (
	"fmt"
	"slices"

	"stockade/allocator"
)

// This file simulates the parts of a cart that never run out: an untracked SKU, a bundle, and the filler lines that
// make a cart large. They are not in simulation.skus, so the checks after each event stay cheap. Their names sort after
// those SKUs.

const (
	untrackedSKU allocator.SKU = "untracked"
	bundleSKU    allocator.SKU = "x-bundle"

	// fillerStock is more than all orders of a run can take.
	fillerStock = 10_000
)

// fillerLines makes any cart large.
var fillerLines = func() (lines []allocator.Line) {
	for i := range allocator.MaxLinesFormat5 {
		lines = append(lines, allocator.Line{SKU: allocator.SKU(fmt.Sprintf("z-filler%02d", i)), Quantity: 1})
	}
	return lines
}()

// createCartExtras creates the SKUs that the plan adds to carts. Only their anchors know them.
func (sim *simulation) createCartExtras() {
	create := func(put allocator.PutSKU) {
		put.Key = allocator.Key{9}
		copy(put.Key[1:], put.SKU)
		put.Policy.DefaultTTL = allocator.Millis(sim.plan.ttl.Milliseconds())
		sim.anchor(put.SKU).mustApply(&put)
		sim.policies[put.SKU] = pauseState{version: 1}
	}
	if sim.plan.untracked > 0 {
		create(allocator.PutSKU{SKU: untrackedSKU, HasOnHand: true, Policy: allocator.Policy{Untracked: true}})
	}
	if sim.plan.bundle > 0 {
		create(allocator.PutSKU{SKU: bundleSKU, Policy: allocator.Policy{IsBundle: true}})
		sim.setPaused(bundleSKU, true, sim.randomDuration(sim.plan.arrivalSpread*2))
	}
	if sim.plan.largeCart > 0 {
		for _, line := range fillerLines {
			create(allocator.PutSKU{SKU: line.SKU, HasOnHand: true, OnHand: fillerStock})
		}
	}
}

// drawCartExtras randomly adds lines to a cart, and draws its bundles.
func (sim *simulation) drawCartExtras(cart []allocator.Line) (lines, bundles []allocator.Line) {
	happens := func(probability float64) bool { return probability > 0 && sim.rand.Float64() < probability }
	lines = slices.Clip(cart)
	if happens(sim.plan.untracked) {
		lines = append(lines, allocator.Line{SKU: untrackedSKU, Quantity: 1})
	}
	if happens(sim.plan.largeCart) {
		lines = append(lines, fillerLines...)
	}
	if happens(sim.plan.bundle) {
		bundles = []allocator.Line{{SKU: bundleSKU, Quantity: 1}}
	}
	return lines, bundles
}

// checkCartExtras counts the extras of an order that has just been served, and checks that its bundle is not paused.
func (o *order) checkCartExtras(servedAt *simShard) {
	sim := servedAt.sim
	if IsLargeCart(o.needs) {
		sim.counts.largeCarts++
	}
	if unitsOf(o.lines, untrackedSKU) > 0 {
		sim.counts.untrackedLines++
	}
	if !slices.ContainsFunc(o.needs, func(n Need) bool { return n.SKU == bundleSKU }) {
		return
	}
	sim.counts.bundles++
	local, atAnchor := servedAt.state.BriefBucketReport(bundleSKU), sim.policies[bundleSKU]
	if !local.HasBucket || local.Policy.Paused || atAnchor.paused && !atAnchor.effective.IsZero() {
		sim.violation = o.label("was served although its bundle is paused or unknown")()
	}
}

// checkNoUntrackedTransfers returns an error if a shard has received units of the untracked SKU.
func checkNoUntrackedTransfers(sim *simulation) error {
	for _, sh := range sim.shards {
		if bucket := sh.state.BriefBucketReport(untrackedSKU); bucket.UnitsFromOtherShards() != 0 {
			return sim.failure("shard %d received %d untracked units, want 0", sh.shard, bucket.UnitsFromOtherShards())
		}
	}
	return nil
}
