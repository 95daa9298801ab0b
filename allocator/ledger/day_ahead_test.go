package ledger_test

// This file adds backorders and waitlists to the warehouse simulation. The following must always hold:
//   - No unit is backordered while one is in stock, and each missing unit is either backordered or part of the
//     shortfall.
//   - Units go to pre-orders in the order of their confirmation, and a filled pre-order emits one event.
//   - No order gets units while an earlier waitlist entry could be served with them.
//
// With several shards, these rules hold among the orders of each shard.

import (
	"fmt"

	"stockade/allocator"
)

// changeBackorderLimit sets a random backorder limit for a SKU.
func (h *house) sellAhead() {
	sku := h.drawSKU()
	h.ahead[sku] = []allocator.Quantity{0, 4, 12}[h.rnd.IntN(3)]
	h.setPolicy(sku, fmt.Sprintf("%d %s may be backordered", h.ahead[sku], sku))
}

// joinWaitlist creates an order that joins a waitlist.
func (h *house) join() {
	c := &allocator.Reserve{Key: h.key(), Lines: units{h.drawSKU(): allocator.Quantity(1 + h.rnd.IntN(4))}.lines(), TTL: day}
	c.Buyer, c.BuyerID = h.drawBuyer()
	o := &shopOrder{name: fmt.Sprintf("order %03d", len(h.orders)), shard: int(c.Buyer[0]) % len(h.shards), cmd: c, waits: true, away: units{}}
	h.orders = append(h.orders, o)
	h.ask(o)
}

// readReservation returns the ledger's view of an order.
func (h *house) read(o *shopOrder) (r allocator.Reservation) {
	if len(o.ids) > 0 {
		r, _ = h.shards[o.shard].Sale(o.id())
	}
	return r
}

// collectEvents counts the ready events of a shard before the next batch overwrites them.
func (h *house) listen(shard int) {
	for e, err := range allocator.DecodeEvents(h.shards[shard].Events()) {
		if err != nil {
			h.failf("", "events: %v", err)
		}
		if e.Kind == allocator.EventReady {
			h.ready[e.Reservation.ID]++
		}
	}
}

// checkWaitlistNotBypassed checks that an order that has just received units did not bypass an earlier waitlist
// entry.
func (h *house) checkServed(o *shopOrder) {
	for _, other := range h.orders {
		r := h.read(other)
		if r.Status != allocator.StatusWaiting || len(h.shards) > 1 || o.waits && r.ID.Seq > o.id().Seq {
			continue
		}
		if wish := r.Lines[0]; wish.Quantity <= cartOf(o.cmd.Lines)[wish.SKU] {
			h.failf(string(wish.SKU), "%s got units while %s waits for %d, want the waitlist served first",
				o.name, other.name, wish.Quantity)
		}
	}
}

// checkBackorderSequence compares the backordered units of each order with those after the previous step. An order
// must not receive units before the earlier orders are filled.
func (h *house) checkOrder() {
	lacking := make([]units, len(h.shards)) // The backordered units of the earlier orders, by shard.
	for _, o := range h.sales {
		now := cartOf(h.read(o).Backordered)
		// The backorders of an exchange are queued from the time of the exchange.
		for _, sku := range daySKUs {
			if now[sku] > o.lacks[sku] || now[sku] < o.lacks[sku] && !o.acted && !o.exchanged && lacking[o.shard][sku] > 0 {
				h.failf(string(sku), "%s went from %d to %d backordered units while earlier orders have %d, want them filled in order",
					o.name, o.lacks[sku], now[sku], lacking[o.shard][sku])
			}
		}
		if len(o.lacks) > 0 && len(now) == 0 && !o.acted {
			o.due = true
		}
		if lacking[o.shard] == nil {
			lacking[o.shard] = units{}
		}
		if !o.exchanged {
			lacking[o.shard].add(now, 1)
		}
		o.lacks, o.acted = now, false
	}
	for _, o := range h.orders {
		if o.waiting && h.read(o).Status != allocator.StatusWaiting {
			o.waiting = false
			if h.read(o).Status == allocator.StatusReserved {
				h.checkServed(o)
			}
		}
	}
}

// checkBackordersAndShortfall checks that the backordered units and the shortfall add up to the units that are not
// in stock.
func (h *house) checkLacking(sku allocator.SKU, notThere allocator.Quantity) {
	var lacking allocator.Quantity
	for _, o := range h.orders {
		lacking += cartOf(h.read(o).Backordered)[sku]
	}
	anchor := h.shards[h.anchor(sku)].Bucket(sku)
	// Units that are set aside for the waitlist count as reserved.
	kept := anchor.Waiting > 0 || len(h.shards) > 1 && anchor.Policy.Short
	if sum := lacking + anchor.Lost(); sum > max(0, notThere) || sum < notThere && !kept {
		h.failf(string(sku), "%d units are backordered and the shortfall is %d, want a total of %d",
			lacking, anchor.Lost(), notThere)
	}
}

// checkReadyEvents checks that each filled pre-order has emitted exactly one ready event.
func (h *house) checkReady() {
	for _, o := range h.sales {
		if n := h.ready[o.id()]; n == 0 && o.due || !o.exchanged && (n > 1 || n == 1 && len(o.lacks) > 0) {
			h.failf(o.name, "got %d ready events with %v backordered, want one event once the order is filled", n, o.lacks)
		}
	}
}
