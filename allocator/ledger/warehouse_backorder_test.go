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
func (h *warehouse) changeBackorderLimit() {
	sku := h.drawSKU()
	h.backorderLimits[sku] = []allocator.Quantity{0, 4, 12}[h.rnd.IntN(3)]
	h.setPolicy(sku, fmt.Sprintf("%d %s may be backordered", h.backorderLimits[sku], sku))
}

// joinWaitlist creates an order that joins a waitlist.
func (h *warehouse) joinWaitlist() {
	c := &allocator.Reserve{Key: h.nextKey(), Lines: unitsBySKU{h.drawSKU(): allocator.Quantity(1 + h.rnd.IntN(4))}.lines(), TTL: day}
	c.Buyer, c.BuyerID = h.drawBuyer()
	o := &simOrder{name: fmt.Sprintf("order %03d", len(h.orders)), shard: int(c.Buyer[0]) % len(h.shards), cmd: c, joinsWaitlist: true, shipped: unitsBySKU{}}
	h.orders = append(h.orders, o)
	h.sendReserve(o)
}

// readReservation returns the ledger's view of an order.
func (h *warehouse) readReservation(o *simOrder) (r allocator.Reservation) {
	if len(o.ids) > 0 {
		r, _ = h.shards[o.shard].ReservationOrReceipt(o.id())
	}
	return r
}

// collectEvents counts the ready events of a shard before the next batch overwrites them.
func (h *warehouse) collectEvents(shard int) {
	for e, err := range allocator.DecodeEvents(h.shards[shard].EncodedEventsOfBatch()) {
		if err != nil {
			h.failf("", "events: %v", err)
		}
		if e.Kind == allocator.EventPreorderReady {
			h.readyEvents[e.Reservation.ID]++
		}
	}
	h.recordOffers(shard)
}

// recordOffers records the times of the waitlist offers in a shard's current batch. It is idempotent.
func (h *warehouse) recordOffers(shard int) {
	for e, err := range allocator.DecodeEvents(h.shards[shard].EncodedEventsOfBatch()) {
		if err == nil && e.Kind == allocator.EventWaitlistOffered {
			h.offeredAt[e.Reservation.ID] = e.At
		}
	}
}

// checkWaitlistNotBypassed checks that an order that has just received units did not bypass an earlier waitlist
// entry.
func (h *warehouse) checkWaitlistNotBypassed(o *simOrder) {
	for _, other := range h.orders {
		r := h.readReservation(other)
		if r.Status != allocator.StatusWaiting || len(h.shards) > 1 || o.joinsWaitlist && r.ID.Seq > o.id().Seq {
			continue
		}
		if entry := r.Lines[0]; entry.Quantity <= cartOf(o.cmd.Lines)[entry.SKU] {
			h.failf(string(entry.SKU), "%s got units while %s waits for %d, want the waitlist served first",
				o.name, other.name, entry.Quantity)
		}
	}
}

// checkBackorderSequence compares the backordered units of each order with those after the previous step. An order
// must not receive units before the earlier orders are filled.
func (h *warehouse) checkBackorderSequence() {
	backordered := make([]unitsBySKU, len(h.shards)) // The backordered units of the earlier orders, by shard.
	for _, o := range h.sales {
		now := cartOf(h.readReservation(o).Backordered)
		// The backorders of an exchange are queued from the time of the exchange.
		for _, sku := range warehouseSKUs {
			if now[sku] > o.backordered[sku] || now[sku] < o.backordered[sku] && !o.changedSinceCheck && !o.exchanged && backordered[o.shard][sku] > 0 {
				h.failf(string(sku), "%s went from %d to %d backordered units while earlier orders have %d, want them filled in order",
					o.name, o.backordered[sku], now[sku], backordered[o.shard][sku])
			}
		}
		if len(o.backordered) > 0 && len(now) == 0 && !o.changedSinceCheck {
			o.filled = true
		}
		if backordered[o.shard] == nil {
			backordered[o.shard] = unitsBySKU{}
		}
		if !o.exchanged {
			backordered[o.shard].add(now, 1)
		}
		o.backordered, o.changedSinceCheck = now, false
	}
	for _, o := range h.orders {
		if o.waiting && h.readReservation(o).Status != allocator.StatusWaiting {
			o.waiting = false
			if h.readReservation(o).Status == allocator.StatusReserved {
				h.checkWaitlistNotBypassed(o)
			}
		}
	}
}

// checkBackordersAndShortfall checks that the backordered units and the shortfall add up to the units that are not
// in stock.
func (h *warehouse) checkBackordersAndShortfall(sku allocator.SKU, notInStock allocator.Quantity) {
	var backordered allocator.Quantity
	for _, o := range h.orders {
		backordered += cartOf(h.readReservation(o).Backordered)[sku]
	}
	anchor := h.shards[h.anchor(sku)].FullBucketReport(sku)
	// Units that are set aside for the waitlist count as reserved.
	kept := anchor.WaitlistEntries > 0 || len(h.shards) > 1 && anchor.Policy.AnchorNeedsStock
	if sum := backordered + anchor.Shortfall(); sum > max(0, notInStock) || sum < notInStock && !kept {
		h.failf(string(sku), "%d units are backordered and the shortfall is %d, want a total of %d",
			backordered, anchor.Shortfall(), notInStock)
	}
}

// checkReadyEvents checks that each filled pre-order has emitted exactly one ready event.
func (h *warehouse) checkReadyEvents() {
	for _, o := range h.sales {
		if n := h.readyEvents[o.id()]; n == 0 && o.filled || !o.exchanged && (n > 1 || n == 1 && len(o.backordered) > 0) {
			h.failf(o.name, "got %d ready events with %v backordered, want one event once the order is filled", n, o.backordered)
		}
	}
}
