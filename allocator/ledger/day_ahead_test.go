package ledger_test

// The house of day_test.go sells units that are not there, and has people wait. Whatever else happens:
//
//   - Nobody lacks a unit that is there, and what is not there is either backordered or short.
//   - Units go to orders in the order of their sale, and an order that has all says so once.
//   - Nobody gets units while somebody waits for whom they would be enough.
//
// With several shards this holds among the orders of each.

import (
	"fmt"

	"stockade/allocator"
)

// createPreorder changes how many units may be sold before they are there.
func (h *house) sellAhead() {
	sku := h.drawSKU()
	h.ahead[sku] = []allocator.Quantity{0, 4, 12}[h.rnd.IntN(3)]
	h.setPolicy(sku, fmt.Sprintf("%d %s may be sold ahead", h.ahead[sku], sku))
}

// join has a buyer wait for some units.
func (h *house) join() {
	c := &allocator.Reserve{Key: h.key(), Lines: units{h.drawSKU(): allocator.Quantity(1 + h.rnd.IntN(4))}.lines(), TTL: day}
	c.Buyer, c.BuyerID = h.drawBuyer()
	o := &shopOrder{name: fmt.Sprintf("order %03d", len(h.orders)), shard: int(c.Buyer[0]) % len(h.shards), cmd: c, waits: true, away: units{}}
	h.orders = append(h.orders, o)
	h.ask(o)
}

// read is what the state machine says of an order.
func (h *house) read(o *shopOrder) (r allocator.Reservation) {
	if len(o.ids) > 0 {
		r, _ = h.shards[o.shard].Sale(o.id())
	}
	return r
}

// listen reads the events of a shard, before they are overwritten.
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

// checkServed is for an order that has just got units, by asking or from the waiting list.
func (h *house) checkServed(o *shopOrder) {
	for _, other := range h.orders {
		r := h.read(other)
		if r.Status != allocator.StatusWaiting || len(h.shards) > 1 || o.waits && r.ID.Seq > o.id().Seq {
			continue
		}
		if wish := r.Lines[0]; wish.Quantity <= cartOf(o.cmd.Lines)[wish.SKU] {
			h.failf(string(wish.SKU), "%s has units, and %s waits for %d", o.name, other.name, wish.Quantity)
		}
	}
}

// checkOrder compares what each order lacks with what it lacked one step before.
func (h *house) checkOrder() {
	lacking := make([]units, len(h.shards)) // orders that were sold earlier
	for _, o := range h.sales {
		now := cartOf(h.read(o).Backordered)
		for _, sku := range daySKUs { // what an exchange lacks has its turn from then on
			if now[sku] > o.lacks[sku] || now[sku] < o.lacks[sku] && !o.acted && !o.exchanged && lacking[o.shard][sku] > 0 {
				h.failf(string(sku), "%s lacked %d and lacks %d; those before it lack %d", o.name, o.lacks[sku], now[sku], lacking[o.shard][sku])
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
			if o.waiting = false; h.read(o).Status == allocator.StatusReserved {
				h.checkServed(o)
			}
		}
	}
}

// checkLacking compares what orders lack, and what is short, with what is not there.
func (h *house) checkLacking(sku allocator.SKU, notThere allocator.Quantity) {
	var lacking allocator.Quantity
	for _, o := range h.orders {
		lacking += cartOf(h.read(o).Backordered)[sku]
	}
	anchor := h.shards[h.anchor(sku)].Bucket(sku)
	kept := anchor.Waiting > 0 || len(h.shards) > 1 && anchor.Policy.Short // units for the first who waits count as held
	if sum := lacking + anchor.Lost(); sum > max(0, notThere) || sum < notThere && !kept {
		h.failf(string(sku), "%d are backordered and %d short; %d are not there", lacking, anchor.Lost(), notThere)
	}
}

// checkReady counts the events that tell which orders can go out.
func (h *house) checkReady() {
	for _, o := range h.sales {
		if n := h.ready[o.id()]; n == 0 && o.due || !o.exchanged && (n > 1 || n == 1 && len(o.lacks) > 0) {
			h.failf(o.name, "it is ready %d times, and lacks %v", n, o.lacks)
		}
	}
}
