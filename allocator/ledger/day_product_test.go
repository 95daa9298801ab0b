package ledger_test

// In the house of day_test.go shirts and their outlet may share a limit, sold orders are exchanged, and shirts are not held for ever.

import (
	"fmt"
	"maps"

	"stockade/allocator"
)

const maxHold = 3 * day

// group has the two share their limit, or no longer.
func (h *house) group() {
	h.shared = !h.shared
	h.setPolicy("outlet", fmt.Sprint("outlet shares its limit: ", h.shared))
	h.setPolicy("shirt", fmt.Sprint("shirt shares its limit: ", h.shared))
}

// inSameLimitGroup adds up the units that count for the limit of a SKU.
func (h *house) sameLimit(sku allocator.SKU, all units) allocator.Quantity {
	if h.shared && sku != "mug" && min(h.limits["outlet"], h.limits["shirt"]) > 0 {
		return all["outlet"] + all["shirt"]
	}
	return all[sku]
}

// hasOf is has with all SKUs that share a limit.
func (h *house) hasOf(buyer allocator.Buyer, sku allocator.SKU, old bool) allocator.Quantity {
	all := units{}
	for _, other := range daySKUs {
		all[other] = h.has(buyerCounter{buyer, other}, old)
	}
	return h.sameLimit(sku, all)
}

// moreTime extends an order, and returns until when it is held; 0: it is not.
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
	if want = max(want, before.Expires); r.Reservation.Expires != want {
		h.failf(o.name, "it is held until %d, not %d", r.Reservation.Expires, want)
	}
	return want
}

// exchange has an order take other units, or more, or fewer, while some of it lies in the house.
func (h *house) exchange() {
	o := h.drawOrder(func(o *shopOrder) bool { return h.fresh(o) && len(o.house().lines()) > 0 })
	if o == nil {
		return
	}
	more, less := h.drawCart(), h.part(o.house(), h.drawSKU())
	if maps.DeleteFunc(more, func(sku allocator.SKU, _ allocator.Quantity) bool { return less[sku] > 0 }); len(more)+len(less) == 0 {
		return
	}
	if more["mug"] > 0 || len(h.ahead.lines()) > 0 { // its mugs may count as sold from now on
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
		o.acted, o.exchanged, o.lacks = true, true, cartOf(r.Reservation.Backordered)
	case allocator.CodeBuyerLimitExceeded:
		grows := h.sameLimit(r.SKU, more) - h.sameLimit(r.SKU, less)
		if has := h.hasOf(o.buyer, r.SKU, true); len(h.shards) == 1 && !h.untold(nil) && has+grows <= r.Limit {
			h.failf(string(r.SKU), "%s is refused, but its buyer has only %d of %d", o.name, has, r.Limit)
		}
	case allocator.CodeInsufficientStock, allocator.CodeSKUPaused, allocator.CodeBuyerElsewhere:
	default:
		h.failf(o.name, "refused: %v", r.Code)
	}
	if got := cartOf(h.read(o).Lines); !maps.Equal(got, cartOf(before.lines())) {
		h.failf(o.name, "it has %v, not %v", got, before)
	}
}
