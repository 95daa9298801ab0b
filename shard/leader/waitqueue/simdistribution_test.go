package waitqueue

import (
	"fmt"
	"slices"

	"stockade/allocator"
)

// queueDistribution has the anchor distribute a SKU a little later, unless its leader changes first. The anchor reads
// each shard at a different moment, and some shards do not respond.
func (sh *simShard) queueDistribution(sku allocator.SKU) {
	sim, scheduler := sh.sim, sh.scheduler
	if !sim.plan.distribute || sh != sim.anchor(sku) {
		return
	}
	sim.after(sim.randomDuration(sim.plan.arrivalSpread), sh.label("reads levels to distribute "+string(sku)), func() {
		var reports allocator.Cut
		for _, other := range sim.shards[:sh.activeShards] {
			if !sim.dead[other.shard] && !sim.drawLoss() {
				sim.after(sim.drawLatency(), other.label("reports its level"), func() { reports = append(reports, other.state.BriefBucketReport(sku)) })
			}
		}
		sim.after(sim.drawLatency()+sim.drawLatency(), sh.label("distributes "+string(sku)), func() {
			if scheduler == sh.scheduler {
				sh.distribute(sku, slices.Clone(reports))
			}
		})
	})
}

// distribute plans the transfers of a SKU and proposes them. Each may be applied after the stock has changed.
func (sh *simShard) distribute(sku allocator.SKU, reports allocator.Cut) {
	sim, scheduler := sh.sim, sh.scheduler
	plan := scheduler.PlanDistribution(sku, reports, sh.state.LogTime(), sim.rand.IntN(2*sim.plan.shards))
	unclaimed := sh.state.Available(sku) - totalUnits(scheduler.localClaims(sku))
	for _, out := range plan.Transfers {
		unclaimed -= out.Quantity
		if unclaimed < minUnitsPerShare {
			sim.violation = fmt.Sprintf("expected shard %d to keep its claims and its share of %s, but it plans %+v",
				sh.shard, sku, plan)
		}
		sim.after(sim.drawLatency(), sh.label(fmt.Sprint("tops up shard ", out.To)), func() {
			if sh.drawDroppedCommand(scheduler) {
				return
			}
			if sh.apply(out.AppendTo(nil)).UnitCount > 0 {
				sim.counts.topUps++
			}
			sh.scheduleStep()
		})
	}
}
