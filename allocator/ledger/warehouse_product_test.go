package ledger_test

// This file adds limit groups, exchanges and a maximum reservation time for shirts to the warehouse simulation.

import (
	"fmt"
	"maps"

	"stockade/allocator"
)

const shirtMaxHold = 3 * day

// toggleLimitGroup makes the shirt and outlet SKUs share their per-buyer limit, or stops that.
func (h *warehouse) toggleLimitGroup() {
	h.sharesLimit = !h.sharesLimit
	h.setPolicy("outlet", fmt.Sprint("outlet shares its limit: ", h.sharesLimit))
	h.setPolicy("shirt", fmt.Sprint("shirt shares its limit: ", h.sharesLimit))
}

// sumLimitGroup adds up the units that count against the per-buyer limit of a SKU.
func (h *warehouse) sumLimitGroup(sku allocator.SKU, all unitsBySKU) allocator.Quantity {
	if h.sharesLimit && sku != "mug" && min(h.buyerLimits["outlet"], h.buyerLimits["shirt"]) > 0 {
		return all["outlet"] + all["shirt"]
	}
	return all[sku]
}

// buyerUnitsInGroup is like buyerUnits, but includes all SKUs that share the limit.
func (h *warehouse) buyerUnitsInGroup(buyer allocator.BuyerHash, sku allocator.SKU, includeOld bool) allocator.Quantity {
	all := unitsBySKU{}
	for _, other := range warehouseSKUs {
		all[other] = h.buyerUnits(buyerAndSKU{buyer, other}, includeOld)
	}
	return h.sumLimitGroup(sku, all)
}

// extendOrder extends the reservation of an order and returns its expiry. It returns 0 if the extension is
// rejected.
func (h *warehouse) extendOrder(o *simOrder) allocator.Millis {
	before := h.readReservation(o)
	r := h.submit(o.name+" has more time", o.shard, &allocator.Extend{ID: o.id(), TTL: day})
	if r.Code != allocator.CodeOK {
		return 0
	}
	want := h.now + day
	if o.cart["shirt"] > 0 {
		h.recordOffers(o.shard)
		want = min(want, max(before.Created, h.offeredAt[o.id()])+shirtMaxHold)
	}
	want = max(want, before.Expires)
	if r.Reservation.Expires != want {
		h.failf(o.name, "the reservation expires at %d, want %d", r.Reservation.Expires, want)
	}
	return want
}

// exchange adds, removes or replaces units of an order that has unshipped units.
func (h *warehouse) exchange() {
	o := h.drawSale(func(o *simOrder) bool { return len(o.unshipped().lines()) > 0 })
	if o == nil {
		return
	}
	more := h.drawCart()
	less := h.drawSubset(o.unshipped(), append([]allocator.SKU{h.drawSKU()}, h.drawParts()...)...)
	maps.DeleteFunc(more, func(sku allocator.SKU, _ allocator.Quantity) bool { return less[sku] > 0 })
	if len(more)+len(less) == 0 {
		return
	}
	if more["mug"] > 0 || len(h.backorderLimits.lines()) > 0 { // The order's mugs may count as sold from now on.
		h.reportTrucks()
	}
	c := &allocator.Exchange{Key: h.nextKey(), ID: o.id(), Lines: more.lines(), RemovedLines: less.lines()}
	before := cartOf(h.readReservation(o).Lines)
	r := h.submit(fmt.Sprintf("%s takes %v instead of %v", o.name, c.Lines, c.RemovedLines), o.shard, c)
	switch r.Code {
	case allocator.CodeOK:
		for _, all := range []unitsBySKU{o.sold, h.committed, before} {
			all.add(more, 1)
			all.add(less, -1)
		}
		o.changedSinceCheck = true
		o.exchanged = true
		o.backordered = cartOf(r.Reservation.Backordered)
	case allocator.CodeBuyerLimitExceeded:
		grows := h.sumLimitGroup(r.SKU, more) - h.sumLimitGroup(r.SKU, less)
		if has := h.buyerUnitsInGroup(o.buyer, r.SKU, true); len(h.shards) == 1 && !h.hasUnreportedEvents(nil) && has+grows <= r.Limit {
			h.failf(string(r.SKU), "%s was rejected, although its buyer has only %d units of the limit of %d", o.name, has, r.Limit)
		}
	case allocator.CodeBuyerRequired:
		if o.buyer != (allocator.BuyerHash{}) || more[r.SKU] == 0 {
			h.failf(o.name, "the exchange requires a buyer for %s, although the order has one or adds no such unit", r.SKU)
		}
	case allocator.CodeExchangeExceedsCartLimits:
		skus := maps.Clone(more)
		for _, l := range h.readReservation(o).Lines {
			skus[l.SKU] = l.Quantity
		}
		if len(skus) <= allocator.MaxLines {
			h.failf(o.name, "the exchange was rejected as too large, although the order would have %d lines", len(skus))
		}
	case allocator.CodeInsufficientStock, allocator.CodeSKUPaused, allocator.CodeBuyerCountedElsewhere:
	default:
		h.failf(o.name, "the exchange was rejected with the unexpected code %v", r.Code)
	}
	if got := cartOf(h.readReservation(o).Lines); !maps.Equal(got, cartOf(before.lines())) {
		h.failf(o.name, "after the exchange, the order has %v, want %v", got, before)
	}
}
