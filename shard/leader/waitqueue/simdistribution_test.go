package waitqueue

import (
	"fmt"
	"slices"

	"stockade/allocator"
)

// queueDistribution has the anchor distribute a SKU a little later, unless its leader changes first. The anchor reads
// each shard at a different moment, and some shards do not respond.
func (h *simShard) queueDistribution(sku allocator.SKU) {
	w, scheduler := h.w, h.scheduler
	if !w.plan.distribute || h != w.anchor(sku) {
		return
	}
	w.after(w.randomDuration(w.plan.arrivalSpread), h.label("reads levels to distribute "+string(sku)), func() {
		var reports allocator.Cut
		for _, other := range w.shards[:h.activeShards] {
			if !w.dead[other.shard] && !w.drawLoss() {
				w.after(w.drawLatency(), other.label("reports its level"), func() { reports = append(reports, other.state.Level(sku)) })
			}
		}
		w.after(w.drawLatency()+w.drawLatency(), h.label("distributes "+string(sku)), func() {
			if scheduler == h.scheduler {
				h.distribute(sku, slices.Clone(reports))
			}
		})
	})
}

// distribute plans the transfers of a SKU and proposes them. Each may be applied after the stock has changed.
func (h *simShard) distribute(sku allocator.SKU, reports allocator.Cut) {
	w, scheduler := h.w, h.scheduler
	plan := scheduler.Distribute(sku, reports, h.state.Now(), w.rand.IntN(2*w.plan.shards))
	unclaimed := h.state.Available(sku) - totalUnits(scheduler.localClaims(sku))
	for _, out := range plan.Transfers {
		unclaimed -= out.Quantity
		if unclaimed < minShare {
			w.violation = fmt.Sprintf("expected shard %d to keep its claims and its share of %s, but it plans %+v", h.shard, sku, plan)
		}
		w.after(w.drawLatency(), h.label(fmt.Sprint("tops up shard ", out.To)), func() {
			if h.drawDroppedCommand(scheduler) {
				return
			}
			if h.apply(out.AppendTo(nil)).Granted > 0 {
				w.counts.topUps++
			}
			h.scheduleStep()
		})
	}
}

// returnSmallStocks sends small stocks back to their anchors, as the leaders of format 5 and earlier do during a
// rolling upgrade.
func (h *simShard) returnSmallStocks() {
	const small = 5
	for _, sku := range h.w.skus {
		anchor, units := h.w.anchor(sku), h.state.Available(sku)
		if anchor != h && units > 0 && units < small && h.state.Unacknowledged(anchor.shard) == 0 {
			h.apply((&allocator.TransferOut{SKU: sku, To: anchor.shard, Quantity: units}).AppendTo(nil))
		}
	}
	h.scheduleStep()
	h.stepSender()
}
