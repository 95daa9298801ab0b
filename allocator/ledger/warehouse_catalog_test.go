package ledger_test

// This file adds an untracked SKU and large carts to the warehouse simulation. A large cart is an ordinary cart plus
// parts, which are SKUs with ample stock. Their names sort before, between and after the other SKUs, so that limits,
// backorders and shipments by truck affect lines at all positions.

import (
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
)

const (
	// postage is the untracked SKU.
	postage allocator.SKU = "postage"
	// ampleStock is more units of a SKU than a simulation can sell.
	ampleStock = 10_000
)

// largeCartLines returns the number of lines of the large carts in a simulation, or 0 if it has none. Most simulations
// have none, because large carts make the checks slow.
func largeCartLines(seed uint64) int {
	switch {
	case seed%200 == 50:
		return allocator.MaxLines
	case seed%25 == 5:
		return []int{33, 127, 128, 256}[seed/25%4]
	}
	return 0
}

// createPostage creates the untracked SKU, and makes it known to all shards.
func (h *warehouse) createPostage() {
	h.shelf[postage] = ampleStock
	h.mustCreate(&allocator.PutSKU{Key: h.nextKey(), SKU: postage, Policy: h.policy(postage)})
	for shard := range h.shards {
		h.apply(h.anchor(postage), &allocator.TransferOut{SKU: postage, To: allocator.ShardID(shard), OpenBucket: true})
	}
	h.deliverAll()
}

// createParts creates enough parts to complete any cart to a large one.
func (h *warehouse) createParts() {
	delivery := unitsBySKU{}
	for i := range max(0, largeCartLines(h.seed)-1) {
		sku := allocator.SKU(fmt.Sprintf("%c-part-%04d", 'a'+i%26, i))
		h.mustCreate(&allocator.PutSKU{Key: h.nextKey(), SKU: sku, Policy: h.policy(sku), HasOnHand: true, OnHand: ampleStock})
		h.parts = append(h.parts, sku)
		delivery[sku] = ampleStock
	}
	h.shelf.add(delivery, 1)
	h.events = append(h.events, &physicalEvent{simCommand: simCommand{at: h.now}, shelfChange: delivery, reported: true})
}

func (h *warehouse) mustCreate(c *allocator.PutSKU) {
	if r := h.apply(h.anchor(c.SKU), c); r.Code != allocator.CodeOK {
		h.failf(string(c.SKU), "the creation was rejected with %v, want success", r.Code)
	}
}

// addPostageAndParts sometimes adds postage to a cart, and sometimes completes the cart to a large one.
func (h *warehouse) addPostageAndParts(cart unitsBySKU) {
	if h.rnd.IntN(4) == 0 {
		cart[postage] = 1
	}
	if len(h.parts) == 0 || h.rnd.IntN(4) > 0 {
		return
	}
	for _, sku := range h.parts[:largeCartLines(h.seed)-len(cart)] {
		cart[sku] = allocator.Quantity(1 + h.rnd.IntN(3))
	}
}

// drawParcelSKUs returns the SKUs that the next shipment may contain.
func (h *warehouse) drawParcelSKUs() []allocator.SKU {
	return append([]allocator.SKU{"outlet", "shirt", postage}, h.drawParts()...)
}

// drawOrderSKUs returns the SKUs that the next partial confirmation or cancellation may contain.
func (h *warehouse) drawOrderSKUs() []allocator.SKU { return append(h.drawParcelSKUs(), "mug") }

// drawParts returns all parts, or about half of them.
func (h *warehouse) drawParts() []allocator.SKU {
	if h.rnd.IntN(2) == 0 {
		return h.parts
	}
	return slices.DeleteFunc(slices.Clone(h.parts), func(allocator.SKU) bool { return h.rnd.IntN(2) == 0 })
}

// changePostageStock tries to treat the untracked SKU like a tracked one.
func (h *warehouse) changePostageStock() {
	commands := []allocator.Command{
		&allocator.Restock{Key: h.nextKey(), SKU: postage, Quantity: 1},
		&allocator.Adjust{Key: h.nextKey(), SKU: postage, Delta: -1, AllowNegative: true},
		&allocator.InventoryCount{Key: h.nextKey(), SKU: postage, Counted: 1, At: h.now},
		&allocator.MoveStock{Key: h.nextKey(), SKU: postage, To: "mug", Policy: h.policy("mug"), Quantity: 1},
		&allocator.PutSKU{Key: h.nextKey(), SKU: postage},
	}
	cmd := commands[h.rnd.IntN(len(commands))]
	want := allocator.CodeSKUUntracked
	if cmd.Kind() == allocator.KindPutSKU {
		want = allocator.CodeTrackingFixed
	}
	if r := h.apply(h.anchor(postage), cmd); r.Code != want {
		h.failf(string(postage), "%T returned %v, want %v", cmd, r.Code, want)
	}
}

// checkPostage checks that the untracked SKU has no stock except for the units of orders.
func (h *warehouse) checkPostage() {
	all, _ := h.totalStock(postage)
	if all.Available != 0 || all.Committed != h.committed[postage] {
		h.failf(string(postage), "the ledger has %d available and %d committed units, want 0 and %d",
			all.Available, all.Committed, h.committed[postage])
	}
}

// checkParts compares the stock of all parts with the shelves and the orders. All events must have been reported.
func (h *warehouse) checkParts() {
	reserved, committed := unitsBySKU{}, unitsBySKU{}
	for _, o := range h.orders {
		r := h.readReservation(o)
		switch {
		case r.Status == allocator.StatusReserved:
			reserved.add(o.cart, 1)
		case o.sold != nil:
			committed.add(o.unshipped(), 1)
			if got := cartOf(r.Lines); h.isRetained(o) && !maps.Equal(got, cartOf(o.sold.lines())) {
				h.failf(o.name, "the order has %v, want %v", got, o.sold)
			}
		}
	}
	for _, sku := range h.parts {
		all, onHand := h.totalStock(sku)
		got := [...]allocator.Quantity{onHand, all.Reserved, all.Committed, all.Available}
		available := h.shelf[sku] - reserved[sku] - committed[sku]
		want := [...]allocator.Quantity{h.shelf[sku], reserved[sku], committed[sku], available}
		if got != want {
			h.failf(string(sku), "the on-hand, reserved, committed and available units are %v, want %v", got, want)
		}
	}
}
