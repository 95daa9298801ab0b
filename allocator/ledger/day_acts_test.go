package ledger_test

// This file contains the actions of the warehouse simulation in warehouse_test.go: first those on stock, and then
// those on orders.

import (
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
)

func (h *house) deliver() {
	sku, q := h.drawSKU(), allocator.Quantity(1+h.rnd.IntN(6))
	c := &allocator.Restock{Key: h.key(), SKU: sku, Quantity: q, At: h.now}
	f := &fact{deed: deed{what: fmt.Sprintf("%d %s are delivered", q, sku), shard: h.anchor(sku), cmd: c}, shelf: units{sku: q}}
	h.happens(f)
	if !f.told && h.rnd.IntN(3) == 0 { // A restock without a time must be reported at once.
		c.At = 0
		h.tell(f)
	}
}

// adjust damages some units, or finds some.
func (h *house) adjust() {
	sku, q := h.drawSKU(), allocator.Quantity(h.rnd.IntN(6)-3)
	if q = max(q, -h.shelf[sku]); q != 0 {
		c := &allocator.Adjust{Key: h.key(), SKU: sku, Delta: q, At: h.now}
		h.happens(&fact{deed: deed{what: fmt.Sprintf("%+d %s", q, sku), shard: h.anchor(sku), cmd: c}, shelf: units{sku: q}})
	}
}

// loseUnits removes units from the shelf without reporting the loss.
func (h *house) vanish() {
	sku := h.drawSKU()
	q := min(h.shelf[sku], allocator.Quantity(h.rnd.IntN(4)))
	h.shelf[sku] -= q
	h.note("%d %s vanish", q, sku)
}

func (h *house) count() { h.countShelf(h.drawSKU()) }

func (h *house) countShelf(sku allocator.SKU) {
	q := h.shelf[sku]
	c := &allocator.Count{Key: h.key(), SKU: sku, Counted: q, At: h.now}
	h.happens(&fact{deed: deed{what: fmt.Sprintf("%d %s are counted", q, sku), shard: h.anchor(sku), cmd: c}, counts: true, shelf: units{sku: q}})
}

// move moves units to the shelf of another SKU, if the ledger accepts the move.
func (h *house) move() {
	from, to := allocator.SKU("shirt"), allocator.SKU("outlet")
	if h.rnd.IntN(3) == 0 {
		from, to = to, from
	}
	q := min(h.shelf[from], allocator.Quantity(1+h.rnd.IntN(5)))
	if q == 0 {
		return
	}
	c := &allocator.MoveStock{Key: h.key(), SKU: from, To: to, Policy: h.shards[h.anchor(to)].Bucket(to).Policy, Quantity: q}
	what := fmt.Sprintf("%d %s go to %s", q, from, to)
	if r := h.do(what, h.anchor(from), c); r.Code == allocator.CodeOK {
		f := &fact{deed: deed{what: what, at: h.now}, shelf: units{from: -q, to: q}, told: true}
		h.facts = append(h.facts, f)
		h.shelf.add(f.shelf, 1)
		h.deliverAll() // The messages arrive sooner than the units are carried over.
	}
}

func (h *house) policy(sku allocator.SKU) allocator.Policy {
	p := allocator.Policy{MaxPerBuyer: h.limits[sku], BackorderLimit: h.ahead[sku], MaxTTL: 3 * day}
	if sku == "shirt" {
		p.SafetyStock, p.MaxHold = 2, maxHold
	}
	if h.shared && (sku == "shirt" || sku == "outlet") {
		p.Group = allocator.GroupOf("shirts")
	}
	return p
}

// changeBuyerLimit sets a random per-buyer limit for a SKU.
func (h *house) limit() {
	sku := h.drawSKU()
	h.limits[sku] = []allocator.Quantity{0, 3, 6}[h.rnd.IntN(3)]
	h.setPolicy(sku, fmt.Sprintf("at most %d %s for each", h.limits[sku], sku))
}

func (h *house) setPolicy(sku allocator.SKU, what string) {
	c := &allocator.PutSKU{Key: h.key(), SKU: sku, Policy: h.policy(sku)}
	if r := h.do(what, h.anchor(sku), c); r.Code != allocator.CodeOK {
		h.failf(string(sku), "the policy change was rejected with %v, want success", r.Code)
	}
}

// pause pauses or resumes the sale of a SKU. Physical events continue during a pause.
func (h *house) pause() {
	sku := h.drawSKU()
	h.apply(h.anchor(sku), &allocator.SetPaused{SKU: sku, Paused: h.rnd.IntN(3) == 0})
}

// The remaining actions concern orders.

const buyers = 4

// simOrder is one buyer's order in the simulation.
type shopOrder struct {
	name  string
	shard int
	cmd   *allocator.Reserve
	waits bool // The order joins the waitlist.
	// ids lists all reservations of the order. A retry creates another one if an unconfirmed one has been purged.
	ids []allocator.ReservationID

	// These fields describe the latest reservation.
	buyer    allocator.Buyer
	cart     units
	revision uint64
	waiting  bool

	paid   units // The units that were confirmed, or nil if the order is not confirmed.
	sold   units // The confirmed units that were not returned.
	soldAt allocator.Millis
	away   units // The part of sold that has left the warehouse.

	lacks units // The backordered units after the previous step.
	acted bool  // An action has changed the order since the previous step.
	due   bool  // The order has received its last backordered unit.

	exchanged bool
}

func (o *shopOrder) id() allocator.ReservationID { return o.ids[len(o.ids)-1] }

// unshipped returns the sold units of the order that are still in the warehouse.
func (o *shopOrder) house() units {
	left := units{}
	left.add(o.sold, 1)
	left.add(o.away, -1)
	return left
}

// drawOrder picks a random order that matches, usually a recent one. It returns nil if there is none.
func (h *house) drawOrder(fits func(*shopOrder) bool) *shopOrder {
	all := slices.DeleteFunc(slices.Clone(h.orders), func(o *shopOrder) bool { return !fits(o) })
	if len(all) == 0 {
		return nil
	}
	if h.rnd.IntN(3) > 0 {
		all = all[max(0, len(all)-3):]
	}
	return all[h.rnd.IntN(len(all))]
}

// isRetained reports whether an order has a reservation that is unconfirmed or still within its return window.
func (h *house) known(o *shopOrder) bool {
	return len(o.ids) > 0 && (o.sold == nil || o.soldAt+returns > h.now)
}

// mayBeOpen reports whether an order has a reservation that is not confirmed.
func (o *shopOrder) open() bool { return len(o.ids) > 0 && o.sold == nil }

// isRecentSale reports whether an order was confirmed so recently that a late report of an event is still accepted.
func (h *house) fresh(o *shopOrder) bool { return o.sold != nil && o.soldAt+patience > h.now }

// drawSubset picks a random part of the given units, limited to the units on the shelf.
func (h *house) part(of units, skus ...allocator.SKU) units {
	part := units{}
	for _, sku := range skus {
		if most := min(of[sku], h.shelf[sku]); most > 0 {
			part[sku] = most - allocator.Quantity(h.rnd.IntN(int(most)+1))/2
		}
	}
	return part
}

func (h *house) drawBuyer() (b allocator.Buyer, id string) {
	who := byte(1 + h.rnd.IntN(buyers))
	return allocator.Buyer{who}, fmt.Sprint("buyer ", who)
}

func (h *house) drawCart() units {
	cart := units{h.drawSKU(): allocator.Quantity(1 + h.rnd.IntN(3))}
	if h.rnd.IntN(3) == 0 {
		cart[h.drawSKU()] = 1
	}
	return cart
}

// placeOrder creates a new order, usually with a buyer ID.
func (h *house) order() {
	c := &allocator.Reserve{Key: h.key(), Lines: h.drawCart().lines(), TTL: []allocator.Millis{0, 60 * minute, 3 * day}[h.rnd.IntN(3)]}
	if h.rnd.IntN(2) == 0 {
		c.KeyTime = h.now
	}
	shard := h.rnd.IntN(len(h.shards))
	if h.rnd.IntN(3) > 0 {
		c.Buyer, c.BuyerID = h.drawBuyer()
		shard = int(c.Buyer[0]) % len(h.shards)
	}
	o := &shopOrder{name: fmt.Sprintf("order %03d", len(h.orders)), shard: shard, cmd: c, away: units{}}
	h.orders = append(h.orders, o)
	h.ask(o)
}

// sendReserve sends the reserve command of an order. If the order is already confirmed, the ledger must recognize
// the retry.
func (h *house) ask(o *shopOrder) {
	before := h.picture()
	var cmd allocator.Command = o.cmd
	if o.waits {
		cmd = (*allocator.Wait)(o.cmd)
	}
	r := h.do(fmt.Sprintf("%s of %v: %v, waits %v", o.name, o.cmd.BuyerID, o.cmd.Lines, o.waits), o.shard, cmd)
	if r.Code == allocator.CodeBuyerLimitExceeded && len(h.shards) == 1 && !h.untold(nil) {
		if has := h.hasOf(o.cmd.Buyer, r.SKU, true); has+h.sameLimit(r.SKU, cartOf(o.cmd.Lines)) <= r.Limit {
			h.failf(string(r.SKU), "%s was rejected, although its buyer has only %d units of the limit of %d", o.name, has, r.Limit)
		}
	}
	switch id := r.Reservation.ID; {
	case r.Code != allocator.CodeOK && o.sold == nil:
	case r.Code == allocator.CodeOK && slices.Contains(o.ids, id):
		h.unchanged(o.name, before)
	case o.sold != nil:
		h.failf(o.name, "the retry of a confirmed order returned reservation %v and %v, want a replay", id, r.Code)
	default:
		o.ids = append(o.ids, id)
		o.buyer, o.cart, o.revision = o.cmd.Buyer, cartOf(o.cmd.Lines), 1
		o.waiting = r.Reservation.Status == allocator.StatusWaiting
		if !o.waiting {
			h.checkServed(o)
		}
	}
}

func (h *house) askAgain() {
	if o := h.drawOrder(func(o *shopOrder) bool { return o.ids == nil || h.known(o) }); o != nil {
		h.ask(o)
	}
}

func cartOf(lines []allocator.Line) units {
	all := units{}
	for _, l := range lines {
		if l.Quantity > 0 {
			all[l.SKU] = l.Quantity
		}
	}
	return all
}

// pay confirms all or part of an order.
func (h *house) pay() {
	o := h.drawOrder(h.known)
	if o == nil {
		return
	}
	c := &allocator.Confirm{ID: o.ids[h.rnd.IntN(len(o.ids))]}
	if h.rnd.IntN(3) == 0 {
		c.IfMatch = o.revision
	}
	if h.rnd.IntN(3) == 0 {
		c.Lines = h.part(o.cart, daySKUs...).lines()
	}
	h.confirm(o, c)
}

func (h *house) confirm(o *shopOrder, c *allocator.Confirm) {
	r := h.do(fmt.Sprintf("%s is paid: %v", o.name, c.Lines), o.shard, c)
	if r.Code != allocator.CodeOK {
		return
	}
	sold := cartOf(c.Lines)
	if len(c.Lines) == 0 {
		sold = maps.Clone(o.cart)
	}
	if o.sold != nil { // A client that sees a success captures the payment.
		if !r.Replayed || len(c.Lines) > 0 && !maps.Equal(sold, o.paid) && !o.exchanged || len(o.sold.lines()) == 0 && !h.untold(o) {
			h.failf(o.name, "%v were confirmed and %v remain, but confirming %v succeeded; want a rejection or a replay",
				o.paid, o.sold, c.Lines)
		}
		return
	}
	o.paid = maps.Clone(sold)
	o.sold = sold
	o.soldAt = h.now
	if got := cartOf(r.Reservation.Lines); c.ID != o.id() || !maps.Equal(got, o.sold) {
		h.failf(o.name, "reservation %v was confirmed with %v, want %v", c.ID, got, o.sold)
	}
	h.sold.add(o.sold, 1)
	h.sales, o.lacks = append(h.sales, o), cartOf(r.Reservation.Backordered)
}

// change replaces the cart of an order, or gives the order to a buyer who logs in.
func (h *house) change() {
	o := h.drawOrder((*shopOrder).open)
	if o == nil {
		return
	}
	c := &allocator.Change{Key: h.key(), KeyTime: h.now, ID: o.id()}
	buyer, cart := o.buyer, o.cart
	if h.rnd.IntN(2) == 0 {
		c.Buyer, c.BuyerID = h.drawBuyer()
		buyer = c.Buyer
	} else {
		cart = h.drawCart()
		c.Lines = cart.lines()
	}
	if r := h.do(fmt.Sprintf("%s changes: %v %v", o.name, c.BuyerID, c.Lines), o.shard, c); r.Code == allocator.CodeOK {
		o.buyer = buyer
		o.cart = cart
		o.revision++
	}
}

func (h *house) cancel() {
	if o := h.drawOrder(h.known); o != nil {
		r := h.do(o.name+" is canceled", o.shard, &allocator.Cancel{ID: o.id()})
		if r.Code == allocator.CodeOK && o.sold != nil {
			h.failf(o.name, "canceling a confirmed order succeeded, want a rejection")
		}
	}
}

func (h *house) extend() {
	if o := h.drawOrder((*shopOrder).open); o != nil {
		h.moreTime(o)
	}
}

// checkLimits checks that no buyer has exceeded a per-buyer limit since the last check.
func (h *house) checkLimits() {
	for i := range byte(buyers) {
		for _, sku := range daySKUs {
			who := buyerAndSKU{allocator.Buyer{i + 1}, sku}
			has, limit := h.has(who, false), h.limits[sku]
			if all := h.hasOf(who.buyer, sku, false); limit > 0 && all > limit && has > h.bought[who] {
				h.failf(string(sku), "buyer %d has %d units, want at most %d", who.buyer[0], all, limit)
			}
			h.bought[who] = has
		}
	}
}

// buyerUnits returns the units of a SKU that a buyer has reserved or bought. includeOld also counts the sales whose
// return window has ended.
func (h *house) has(who buyerAndSKU, old bool) (units allocator.Quantity) {
	for _, o := range h.orders {
		switch {
		case o.ids == nil || o.buyer != who.buyer:
		case !h.known(o) && old, h.known(o) && o.sold != nil:
			units += o.sold[who.sku]
		case h.known(o):
			if r, _ := h.shards[o.shard].Reservation(o.id()); r.Status == allocator.StatusReserved || r.Status == allocator.StatusWaiting {
				units += o.cart[who.sku]
			}
		}
	}
	return units
}

// The remaining actions concern confirmed orders.

// hasUnreportedEvents reports whether any event of an order is still unreported. A nil order stands for all orders.
func (h *house) untold(o *shopOrder) bool {
	return slices.ContainsFunc(h.facts, func(f *fact) bool { return !f.told && f.order != nil && (f.order == o || o == nil) })
}

// shipParcel ships a part of an order.
func (h *house) parcel() {
	if o := h.drawOrder(h.fresh); o != nil {
		h.pack(o, h.part(o.house(), "outlet", "shirt"))
	}
}

func (h *house) pack(o *shopOrder, box units) *fact {
	if len(box) == 0 {
		return nil
	}
	whole := o.sold["mug"] == 0 && slices.Equal(box.lines(), o.house().lines()) && !h.untold(o) && h.read(o).Backordered == nil
	o.away.add(box, 1)
	c := &allocator.Ship{Key: h.key(), KeyTime: h.now, ID: o.id(), Lines: box.lines(), At: h.now}
	if whole && h.rnd.IntN(2) == 0 {
		c = &allocator.Ship{ID: o.id(), At: h.now}
	}
	f := &fact{deed: deed{what: fmt.Sprintf("%s leaves: %v", o.name, box.lines()), shard: o.shard, cmd: c}, order: o, shelf: box.gone(), sold: box.gone()}
	h.happens(f)
	return f
}

// shipBeforeConfirm ships an order before it is confirmed.
func (h *house) hurry() {
	o := h.drawOrder((*shopOrder).open)
	if o == nil || h.moreTime(o) <= h.now+minute {
		return
	}
	f := h.pack(o, h.part(o.cart, "outlet", "shirt"))
	if f == nil {
		return
	}
	h.tell(f)
	if f.told {
		h.failf(o.name, "shipping an unconfirmed order succeeded, want a rejection")
	}
	if h.rnd.IntN(2) == 0 { // Count the shelf between the shipment and the confirmation.
		h.pass(allocator.Millis(h.rnd.IntN(2)))
		h.countShelf([]allocator.SKU{"outlet", "shirt"}[h.rnd.IntN(2)])
	}
	h.pass(1 + allocator.Millis(h.rnd.Int64N(int64(minute-1))))
	h.confirm(o, &allocator.Confirm{ID: o.id()})
	if o.sold == nil {
		h.failf(o.name, "confirming the shipped order failed, want success")
	}
}

// shipTruck ships all mugs of the orders without backordered units, if enough mugs are on the shelf. It first
// reports all earlier trucks, because the ledger attributes the units to the first truck that is reported.
func (h *house) truck() {
	h.tellTrucks()
	h.pass(1000) // A receipt keeps the time of its sale only to the second.
	all, mugs := allocator.Quantity(0), make([]allocator.Quantity, len(h.shards))
	load := map[*shopOrder]allocator.Quantity{}
	for _, o := range h.sales {
		if len(h.read(o).Backordered) == 0 {
			load[o] = o.house()["mug"]
		}
		mugs[o.shard] += load[o]
		all += load[o]
	}
	if all > h.shelf["mug"] {
		return
	}
	for o, q := range load {
		o.away["mug"] += q
	}
	h.pass(1)
	for i, q := range mugs {
		c := &allocator.ShipSold{SKU: "mug", Before: h.now, At: h.now}
		h.happens(&fact{deed: deed{what: fmt.Sprintf("the truck takes %d mug of shard %d", q, i), shard: i, cmd: c}, shelf: units{"mug": -q}, sold: units{"mug": -q}})
	}
}

func (h *house) tellTrucks() {
	for _, f := range h.facts {
		if _, truck := f.cmd.(*allocator.ShipSold); truck && !f.told {
			h.tell(f)
		}
	}
}

// returnShipped returns shipped units of an order. Some returns are written off.
func (h *house) back() {
	o := h.drawOrder(h.fresh)
	if o == nil {
		return
	}
	box := units{}
	for _, l := range o.away.lines() {
		box[l.SKU] = 1 + allocator.Quantity(h.rnd.IntN(int(l.Quantity)))
	}
	if len(box) == 0 {
		return
	}
	o.away.add(box, -1)
	o.sold.add(box, -1)
	c := &allocator.Return{Key: h.key(), ID: o.id(), Lines: box.lines(), Late: true, From: allocator.FromShipped, WriteOff: h.rnd.IntN(4) == 0, At: h.now}
	f := &fact{deed: deed{what: fmt.Sprintf("%s comes back: %v, broken %v", o.name, c.Lines, c.WriteOff), shard: o.shard, cmd: c}, order: o, shelf: box}
	if c.WriteOff {
		f.shelf = nil
	}
	h.happens(f)
}

// damageSoldUnits writes off units that are sold but not shipped.
func (h *house) spoil() {
	o := h.drawOrder(h.fresh)
	if o == nil {
		return
	}
	if sale, _ := h.shards[o.shard].Sale(o.id()); len(sale.Backordered) > 0 {
		return // Backordered units cannot be written off, even if their restock is only reported late.
	}
	broken := h.part(o.house(), "outlet", "shirt")
	if len(broken) == 0 {
		return
	}
	o.sold.add(broken, -1)
	gone := broken.gone()
	c := &allocator.Return{Key: h.key(), ID: o.id(), Lines: broken.lines(), Late: true, From: allocator.FromUnshipped, WriteOff: true, At: h.now}
	h.happens(&fact{deed: deed{what: fmt.Sprintf("%s breaks: %v", o.name, c.Lines), shard: o.shard, cmd: c}, order: o, shelf: gone, sold: gone})
}

// cancelUnshipped cancels an unshipped part of an order. This is a request rather than a physical event, so it is
// never reported late.
func (h *house) refund() {
	o := h.drawOrder(h.fresh)
	if o == nil {
		return
	}
	less := h.part(o.house(), daySKUs...)
	if len(less) == 0 {
		return
	}
	c := &allocator.Return{Key: h.key(), ID: o.id(), Lines: less.lines(), Late: true, From: allocator.FromUnshipped}
	if r := h.do(fmt.Sprintf("%s wants less: %v", o.name, c.Lines), o.shard, c); r.Code != allocator.CodeOK {
		h.failf(o.name, "the return was rejected with %v, want success", r.Code)
	}
	o.acted = true
	o.sold.add(less, -1)
	h.sold.add(less, -1)
}
