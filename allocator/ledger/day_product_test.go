package ledger_test

// This file adds limit groups, exchanges and a maximum reservation time for shirts to the warehouse simulation.

import (
	"fmt"
	"maps"

	"stockade/allocator"
)

const maxHold = 3 * day

// toggleLimitGroup makes the shirt and outlet SKUs share their per-buyer limit, or stops that.
func (h *house) group() {
	h.shared = !h.shared
	h.setPolicy("outlet", fmt.Sprint("outlet shares its limit: ", h.shared))
	h.setPolicy("shirt", fmt.Sprint("shirt shares its limit: ", h.shared))
}

// sumLimitGroup adds up the units that count against the per-buyer limit of a SKU.
func (h *house) sameLimit(sku allocator.SKU, all units) allocator.Quantity {
	if h.shared && sku != "mug" && min(h.limits["outlet"], h.limits["shirt"]) > 0 {
		return all["outlet"] + all["shirt"]
	}
	return all[sku]
}

// buyerUnitsInGroup is like buyerUnits, but includes all SKUs that share the limit.
func (h *house) hasOf(buyer allocator.Buyer, sku allocator.SKU, old bool) allocator.Quantity {
	all := units{}
	for _, other := range daySKUs {
		all[other] = h.has(buyerAndSKU{buyer, other}, old)
	}
	return h.sameLimit(sku, all)
}

// extendOrder extends the reservation of an order and returns its expiry. It returns 0 if the extension is
// rejected.
func (h *house) moreTime(o *shopOrder) allocator.Millis {
	before := h.read(o)
	r := h.do(o.name+" has more time", o.shard, &allocator.Extend{ID: o.id(), TTL: day})
	if r.Code != allocator.CodeOK {
		return 0
	}
	want := h.now + day
	if o.cart["shirt"] > 0 {
		want = min(want, before.Created+maxHold)
	}
	want = max(want, before.Expires)
	if r.Reservation.Expires != want {
		h.failf(o.name, "the reservation expires at %d, want %d", r.Reservation.Expires, want)
	}
	return want
}

// exchange adds, removes or replaces units of an order that has unshipped units.
func (h *house) exchange() {
	o := h.drawOrder(func(o *shopOrder) bool { return h.fresh(o) && len(o.house().lines()) > 0 })
	if o == nil {
		return
	}
	more, less := h.drawCart(), h.part(o.house(), h.drawSKU())
	maps.DeleteFunc(more, func(sku allocator.SKU, _ allocator.Quantity) bool { return less[sku] > 0 })
	if len(more)+len(less) == 0 {
		return
	}
	if more["mug"] > 0 || len(h.ahead.lines()) > 0 { // The order's mugs may count as sold from now on.
		h.tellTrucks()
	}
	c := &allocator.Exchange{Key: h.key(), ID: o.id(), Lines: more.lines(), InsteadOf: less.lines()}
	before := cartOf(h.read(o).Lines)
	r := h.do(fmt.Sprintf("%s takes %v instead of %v", o.name, c.Lines, c.InsteadOf), o.shard, c)
	switch r.Code {
	case allocator.CodeOK:
		for _, all := range []units{o.sold, h.sold, before} {
			all.add(more, 1)
			all.add(less, -1)
		}
		o.acted = true
		o.exchanged = true
		o.lacks = cartOf(r.Reservation.Backordered)
	case allocator.CodeBuyerLimitExceeded:
		grows := h.sameLimit(r.SKU, more) - h.sameLimit(r.SKU, less)
		if has := h.hasOf(o.buyer, r.SKU, true); len(h.shards) == 1 && !h.untold(nil) && has+grows <= r.Limit {
			h.failf(string(r.SKU), "%s was rejected, although its buyer has only %d units of the limit of %d", o.name, has, r.Limit)
		}
	case allocator.CodeInsufficientStock, allocator.CodeSKUPaused, allocator.CodeBuyerElsewhere:
	default:
		h.failf(o.name, "the exchange was rejected with the unexpected code %v", r.Code)
	}
	if got := cartOf(h.read(o).Lines); !maps.Equal(got, cartOf(before.lines())) {
		h.failf(o.name, "after the exchange, the order has %v, want %v", got, before)
	}
}
