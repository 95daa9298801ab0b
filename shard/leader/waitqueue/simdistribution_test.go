package waitqueue

import (
	"fmt"
	"slices"

	"stockade/allocator"
)

// queueDistribution has the anchor distribute a SKU a little later, unless its leader changes first. The anchor reads
// each shard at a different moment, and some shards do not respond.
func (h *home) queueDistribution(sku allocator.SKU) {
	w, desk := h.w, h.desk
	if !w.plan.distribute || h != w.anchor(sku) {
		return
	}
	w.after(w.upTo(w.plan.spread), h.name("reads levels to distribute "+string(sku)), func() {
		var reports allocator.Cut
		for _, other := range w.homes[:h.selling] {
			if !w.dead[other.shard] && !w.lost() {
				w.after(w.hop(), other.name("reports its level"), func() { reports = append(reports, other.state.Level(sku)) })
			}
		}
		w.after(w.hop()+w.hop(), h.name("distributes "+string(sku)), func() {
			if desk == h.desk {
				h.distribute(sku, slices.Clone(reports))
			}
		})
	})
}

// distribute plans the transfers of a SKU and proposes them. Each may be applied after the stock has changed.
func (h *home) distribute(sku allocator.SKU, reports allocator.Cut) {
	w, desk := h.w, h.desk
	plan := desk.Distribute(sku, reports, h.state.Now(), w.rand.IntN(2*w.plan.shards))
	unclaimed := h.state.Available(sku) - sumOf(desk.claims(sku))
	for _, out := range plan.Transfers {
		unclaimed -= out.Quantity
		if unclaimed < minShare {
			w.wrong = fmt.Sprintf("expected shard %d to keep its claims and its share of %s, but it plans %+v", h.shard, sku, plan)
		}
		w.after(w.hop(), h.name(fmt.Sprint("tops up shard ", out.To)), func() {
			if h.drops(desk) {
				return
			}
			if h.apply(out.AppendTo(nil)).Granted > 0 {
				w.happened.topUps++
			}
			h.pump()
		})
	}
}

// returnSmallStocks sends small stocks back to their anchors, as the leaders of format 5 and earlier do during a
// rolling upgrade.
func (h *home) returnSmallStocks() {
	const small = 5
	for _, sku := range h.w.skus {
		anchor, units := h.w.anchor(sku), h.state.Available(sku)
		if anchor != h && units > 0 && units < small && h.state.Unacknowledged(anchor.shard) == 0 {
			h.apply((&allocator.TransferOut{SKU: sku, To: anchor.shard, Quantity: units}).AppendTo(nil))
		}
	}
	h.pump()
	h.carry()
}
