package ledger_test

// This file contains the actions of the warehouse simulation in warehouse_test.go: first those on stock, and then
// those on orders.

import (
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
)

func (h *warehouse) restock() {
	sku, q := h.drawSKU(), allocator.Quantity(1+h.rnd.IntN(6))
	c := &allocator.Restock{Key: h.nextKey(), SKU: sku, Quantity: q, At: h.now}
	f := &physicalEvent{simCommand: simCommand{description: fmt.Sprintf("%d %s are delivered", q, sku), shard: h.anchor(sku), cmd: c}, shelfChange: unitsBySKU{sku: q}}
	h.recordEvent(f)
	if !f.reported && h.rnd.IntN(3) == 0 { // A restock without a time must be reported at once.
		c.At = 0
		h.report(f)
	}
}

// adjust damages some units, or finds some.
func (h *warehouse) adjust() {
	sku, q := h.drawSKU(), allocator.Quantity(h.rnd.IntN(6)-3)
	if q = max(q, -h.shelf[sku]); q != 0 {
		c := &allocator.Adjust{Key: h.nextKey(), SKU: sku, Delta: q, At: h.now, AllowNegative: q < 0 && h.rnd.IntN(2) == 0}
		what := fmt.Sprintf("%+d %s, allows negative stock %v", q, sku, c.AllowNegative)
		adjustment := simCommand{description: what, shard: h.anchor(sku), cmd: c}
		h.recordEvent(&physicalEvent{simCommand: adjustment, shelfChange: unitsBySKU{sku: q}})
	}
}

// loseUnits removes units from the shelf without reporting the loss.
func (h *warehouse) loseUnits() {
	sku := h.drawSKU()
	q := min(h.shelf[sku], allocator.Quantity(h.rnd.IntN(4)))
	h.shelf[sku] -= q
	h.tracef("%d %s vanish", q, sku)
}

func (h *warehouse) countRandomShelf() { h.countShelf(h.drawSKU()) }

func (h *warehouse) countShelf(sku allocator.SKU) {
	q := h.shelf[sku]
	c := &allocator.InventoryCount{Key: h.nextKey(), SKU: sku, Counted: q, At: h.now}
	h.recordEvent(&physicalEvent{simCommand: simCommand{description: fmt.Sprintf("%d %s are counted", q, sku), shard: h.anchor(sku), cmd: c}, isCount: true, shelfChange: unitsBySKU{sku: q}})
}

// move moves units to the shelf of another SKU, if the ledger accepts the move.
func (h *warehouse) move() {
	from, to := allocator.SKU("shirt"), allocator.SKU("outlet")
	if h.rnd.IntN(3) == 0 {
		from, to = to, from
	}
	q := min(h.shelf[from], allocator.Quantity(1+h.rnd.IntN(5)))
	if q == 0 {
		return
	}
	c := &allocator.MoveStock{Key: h.nextKey(), SKU: from, To: to, Policy: h.shards[h.anchor(to)].FullBucketReport(to).Policy, Quantity: q}
	what := fmt.Sprintf("%d %s go to %s", q, from, to)
	if r := h.submit(what, h.anchor(from), c); r.Code == allocator.CodeOK {
		f := &physicalEvent{simCommand: simCommand{description: what, at: h.now}, shelfChange: unitsBySKU{from: -q, to: q}, reported: true}
		h.events = append(h.events, f)
		h.shelf.add(f.shelfChange, 1)
		h.deliverAll() // The messages arrive sooner than the units are carried over.
	}
}

func (h *warehouse) policy(sku allocator.SKU) allocator.Policy {
	p := allocator.Policy{MaxPerBuyer: h.buyerLimits[sku], BackorderLimit: h.backorderLimits[sku], MaxTTL: 3 * day}
	p.Untracked = sku == postage
	if sku == "shirt" {
		p.SafetyStock, p.MaxReservationLifetime = 2, shirtMaxHold
	}
	if h.sharesLimit && (sku == "shirt" || sku == "outlet") {
		p.LimitGroup = allocator.NewLimitGroup("shirts")
	}
	return p
}

// changeBuyerLimit sets a random per-buyer limit for a SKU.
func (h *warehouse) changeBuyerLimit() {
	sku := h.drawSKU()
	h.buyerLimits[sku] = []allocator.Quantity{0, 3, 6}[h.rnd.IntN(3)]
	h.setPolicy(sku, fmt.Sprintf("at most %d %s for each", h.buyerLimits[sku], sku))
}

func (h *warehouse) setPolicy(sku allocator.SKU, what string) {
	c := &allocator.PutSKU{Key: h.nextKey(), SKU: sku, Policy: h.policy(sku)}
	if r := h.submit(what, h.anchor(sku), c); r.Code != allocator.CodeOK {
		h.failf(string(sku), "the policy change was rejected with %v, want success", r.Code)
	}
}

// pause pauses or resumes the sale of a SKU. Physical events continue during a pause.
func (h *warehouse) pause() {
	sku := h.drawSKU()
	h.apply(h.anchor(sku), &allocator.SetPaused{SKU: sku, Paused: h.rnd.IntN(3) == 0})
}

// The remaining actions concern orders.

const numBuyers = 4

// simOrder is one buyer's order in the simulation.
type simOrder struct {
	name          string
	shard         int
	cmd           *allocator.Reserve
	joinsWaitlist bool // The order joins the waitlist.
	// ids lists all reservations of the order. A retry creates another one if an unconfirmed one has been purged.
	ids []allocator.ReservationID

	// These fields describe the latest reservation.
	buyer    allocator.BuyerHash
	cart     unitsBySKU
	revision uint64
	waiting  bool

	confirmed unitsBySKU // The units that were confirmed, or nil if the order is not confirmed.
	sold      unitsBySKU // The confirmed units that were not returned.
	soldAt    allocator.Millis
	shipped   unitsBySKU // The part of sold that has left the warehouse.

	backordered       unitsBySKU // The backordered units after the previous step.
	changedSinceCheck bool       // An action has changed the order since the previous step.
	filled            bool       // The order has received its last backordered unit.

	exchanged    bool
	cancellation *physicalEvent // The latest canceled shipment, if any.
}

func (o *simOrder) id() allocator.ReservationID { return o.ids[len(o.ids)-1] }

// unshipped returns the sold units of the order that are still in the warehouse.
func (o *simOrder) unshipped() unitsBySKU {
	left := unitsBySKU{}
	left.add(o.sold, 1)
	left.add(o.shipped, -1)
	return left
}

// drawOrder picks a random order that matches, usually a recent one. It returns nil if there is none.
func (h *warehouse) drawOrder(fits func(*simOrder) bool) *simOrder {
	all := slices.DeleteFunc(slices.Clone(h.orders), func(o *simOrder) bool { return !fits(o) })
	if len(all) == 0 {
		return nil
	}
	if h.rnd.IntN(3) > 0 {
		all = all[max(0, len(all)-3):]
	}
	return all[h.rnd.IntN(len(all))]
}

// isRetained reports whether an order has a reservation that is unconfirmed or still within its return window.
func (h *warehouse) isRetained(o *simOrder) bool {
	return len(o.ids) > 0 && (o.sold == nil || o.soldAt+returnWindow > h.now)
}

// mayBeOpen reports whether an order has a reservation that is not confirmed.
func (o *simOrder) mayBeOpen() bool { return len(o.ids) > 0 && o.sold == nil }

// isRecentSale reports whether an order was confirmed so recently that a late report of an event is still accepted.
func (h *warehouse) isRecentSale(o *simOrder) bool {
	return o.sold != nil && o.soldAt+maxReportDelay > h.now
}

// drawSubset picks a random part of the given units, limited to the units on the shelf.
func (h *warehouse) drawSubset(from unitsBySKU, skus ...allocator.SKU) unitsBySKU {
	part := unitsBySKU{}
	for _, sku := range skus {
		if most := min(from[sku], h.shelf[sku]); most > 0 {
			part[sku] = most - allocator.Quantity(h.rnd.IntN(int(most)+1))/2
		}
	}
	return part
}

func (h *warehouse) drawBuyer() (b allocator.BuyerHash, id string) {
	who := byte(1 + h.rnd.IntN(numBuyers))
	return allocator.BuyerHash{who}, fmt.Sprint("buyer ", who)
}

func (h *warehouse) drawCart() unitsBySKU {
	cart := unitsBySKU{h.drawSKU(): allocator.Quantity(1 + h.rnd.IntN(3))}
	if h.rnd.IntN(3) == 0 {
		cart[h.drawSKU()] = 1
	}
	h.addPostageAndParts(cart)
	return cart
}

// placeOrder creates a new order, usually with a buyer ID.
func (h *warehouse) placeOrder() {
	c := &allocator.Reserve{Key: h.nextKey(), Lines: h.drawCart().lines(), TTL: []allocator.Millis{0, 60 * minute, 3 * day}[h.rnd.IntN(3)]}
	if h.rnd.IntN(2) == 0 {
		c.KeyTime = h.now
	}
	shard := h.rnd.IntN(len(h.shards))
	if h.rnd.IntN(3) > 0 {
		c.Buyer, c.BuyerID = h.drawBuyer()
		shard = int(c.Buyer[0]) % len(h.shards)
	}
	o := &simOrder{name: fmt.Sprintf("order %03d", len(h.orders)), shard: shard, cmd: c, shipped: unitsBySKU{}}
	h.orders = append(h.orders, o)
	h.sendReserve(o)
}

// sendReserve sends the reserve command of an order. If the order is already confirmed, the ledger must recognize
// the retry.
func (h *warehouse) sendReserve(o *simOrder) {
	before := h.allReports()
	var cmd allocator.Command = o.cmd
	if o.joinsWaitlist {
		cmd = (*allocator.JoinWaitlist)(o.cmd)
	}
	r := h.submit(fmt.Sprintf("%s of %v: %v, waits %v", o.name, o.cmd.BuyerID, o.cmd.Lines, o.joinsWaitlist), o.shard, cmd)
	if r.Code == allocator.CodeBuyerLimitExceeded && len(h.shards) == 1 && !h.hasUnreportedEvents(nil) {
		if has := h.buyerUnitsInGroup(o.cmd.Buyer, r.SKU, true); has+h.sumLimitGroup(r.SKU, cartOf(o.cmd.Lines)) <= r.Limit {
			h.failf(string(r.SKU), "%s was rejected, although its buyer has only %d units of the limit of %d", o.name, has, r.Limit)
		}
	}
	switch id := r.Reservation.ID; {
	case r.Code != allocator.CodeOK && o.sold == nil:
	case r.Code == allocator.CodeOK && slices.Contains(o.ids, id):
		h.checkUnchanged(o.name, before)
	case o.sold != nil:
		h.failf(o.name, "the retry of a confirmed order returned reservation %v and %v, want a replay", id, r.Code)
	default:
		o.ids = append(o.ids, id)
		o.buyer, o.cart, o.revision = o.cmd.Buyer, cartOf(o.cmd.Lines), 1
		o.waiting = r.Reservation.Status == allocator.StatusWaiting
		if !o.waiting {
			h.checkWaitlistNotBypassed(o)
		}
	}
}

func (h *warehouse) retryReserve() {
	if o := h.drawOrder(func(o *simOrder) bool { return o.ids == nil || h.isRetained(o) }); o != nil {
		h.sendReserve(o)
	}
}

func cartOf(lines []allocator.Line) unitsBySKU {
	all := unitsBySKU{}
	for _, l := range lines {
		if l.Quantity > 0 {
			all[l.SKU] = l.Quantity
		}
	}
	return all
}

// pay confirms all or part of an order.
func (h *warehouse) pay() {
	o := h.drawOrder(h.isRetained)
	if o == nil {
		return
	}
	c := &allocator.Confirm{ID: o.ids[h.rnd.IntN(len(o.ids))]}
	if h.rnd.IntN(3) == 0 {
		c.IfMatch = o.revision
	}
	if h.rnd.IntN(3) == 0 {
		c.Lines = h.drawSubset(o.cart, h.drawOrderSKUs()...).lines()
	}
	h.confirm(o, c)
}

func (h *warehouse) confirm(o *simOrder, c *allocator.Confirm) {
	r := h.submit(fmt.Sprintf("%s is paid: %v", o.name, c.Lines), o.shard, c)
	if r.Code != allocator.CodeOK {
		return
	}
	sold := cartOf(c.Lines)
	if len(c.Lines) == 0 {
		sold = maps.Clone(o.cart)
	}
	if o.sold != nil { // A client that sees a success captures the payment.
		if !r.Replayed || len(c.Lines) > 0 && !maps.Equal(sold, o.confirmed) && !o.exchanged || len(o.sold.lines()) == 0 && !h.hasUnreportedEvents(o) {
			h.failf(o.name, "%v were confirmed and %v remain, but confirming %v succeeded; want a rejection or a replay",
				o.confirmed, o.sold, c.Lines)
		}
		return
	}
	o.confirmed = maps.Clone(sold)
	o.sold = sold
	o.soldAt = h.now
	if got := cartOf(r.Reservation.Lines); c.ID != o.id() || !maps.Equal(got, o.sold) {
		h.failf(o.name, "reservation %v was confirmed with %v, want %v", c.ID, got, o.sold)
	}
	h.committed.add(o.sold, 1)
	h.sales, o.backordered = append(h.sales, o), cartOf(r.Reservation.Backordered)
}

// change replaces the cart of an order, or gives the order to a buyer who logs in.
func (h *warehouse) change() {
	o := h.drawOrder((*simOrder).mayBeOpen)
	if o == nil {
		return
	}
	c := &allocator.Change{Key: h.nextKey(), KeyTime: h.now, ID: o.id()}
	buyer, cart := o.buyer, o.cart
	if h.rnd.IntN(2) == 0 {
		c.NewBuyer, c.NewBuyerID = h.drawBuyer()
		buyer = c.NewBuyer
	} else {
		cart = h.drawCart()
		c.Lines = cart.lines()
	}
	if r := h.submit(fmt.Sprintf("%s changes: %v %v", o.name, c.NewBuyerID, c.Lines), o.shard, c); r.Code == allocator.CodeOK {
		o.buyer = buyer
		o.cart = cart
		o.revision++
	}
}

func (h *warehouse) cancel() {
	if o := h.drawOrder(h.isRetained); o != nil {
		r := h.submit(o.name+" is canceled", o.shard, &allocator.Cancel{ID: o.id()})
		if r.Code == allocator.CodeOK && o.sold != nil {
			h.failf(o.name, "canceling a confirmed order succeeded, want a rejection")
		}
	}
}

func (h *warehouse) extend() {
	if o := h.drawOrder((*simOrder).mayBeOpen); o != nil {
		h.extendOrder(o)
	}
}

// checkLimits checks that no buyer has exceeded a per-buyer limit since the last check.
func (h *warehouse) checkLimits() {
	for i := range byte(numBuyers) {
		for _, sku := range warehouseSKUs {
			who := buyerAndSKU{allocator.BuyerHash{i + 1}, sku}
			has, limit := h.buyerUnits(who, false), h.buyerLimits[sku]
			if all := h.buyerUnitsInGroup(who.buyer, sku, false); limit > 0 && all > limit && has > h.bought[who] {
				h.failf(string(sku), "buyer %d has %d units, want at most %d", who.buyer[0], all, limit)
			}
			h.bought[who] = has
		}
	}
}

// buyerUnits returns the units of a SKU that a buyer has reserved or bought. includeOld also counts the sales whose
// return window has ended.
func (h *warehouse) buyerUnits(who buyerAndSKU, includeOld bool) (units allocator.Quantity) {
	for _, o := range h.orders {
		switch {
		case o.ids == nil || o.buyer != who.buyer:
		case !h.isRetained(o) && includeOld, h.isRetained(o) && o.sold != nil:
			units += o.sold[who.sku]
		case h.isRetained(o):
			if r, _ := h.shards[o.shard].ReservationFromRecord(o.id()); r.Status == allocator.StatusReserved || r.Status == allocator.StatusWaiting {
				units += o.cart[who.sku]
			}
		}
	}
	return units
}

// The remaining actions concern confirmed orders.

// hasUnreportedEvents reports whether any event of an order is still unreported. A nil order stands for all orders.
func (h *warehouse) hasUnreportedEvents(o *simOrder) bool {
	return slices.ContainsFunc(h.events, func(f *physicalEvent) bool { return !f.reported && f.order != nil && (f.order == o || o == nil) })
}

// shipParcel ships a part of an order.
func (h *warehouse) shipParcel() {
	if o := h.drawSale(anySale); o != nil {
		h.shipUnits(o, h.drawSubset(o.unshipped(), h.drawParcelSKUs()...))
	}
}

func (h *warehouse) shipUnits(o *simOrder, box unitsBySKU) *physicalEvent {
	if len(box) == 0 {
		return nil
	}
	whole := o.sold["mug"] == 0 && slices.Equal(box.lines(), o.unshipped().lines()) && !h.hasUnreportedEvents(o) && h.readReservation(o).Backordered == nil
	o.shipped.add(box, 1)
	c := &allocator.Ship{Key: h.nextKey(), KeyTime: h.now, ID: o.id(), Lines: box.lines(), At: h.now}
	if whole && o.cancellation == nil && h.rnd.IntN(2) == 0 {
		c = &allocator.Ship{ID: o.id(), At: h.now}
	}
	f := &physicalEvent{simCommand: simCommand{description: fmt.Sprintf("%s leaves: %v", o.name, box.lines()), shard: o.shard, cmd: c}, order: o, shelfChange: box.negated(), committedChange: box.negated()}
	h.recordEvent(f)
	return f
}

// shipBeforeConfirm ships an order before it is confirmed.
func (h *warehouse) shipBeforeConfirm() {
	o := h.drawOrder((*simOrder).mayBeOpen)
	if o == nil || h.extendOrder(o) <= h.now+minute {
		return
	}
	f := h.shipUnits(o, h.drawSubset(o.cart, h.drawParcelSKUs()...))
	if f == nil {
		return
	}
	h.report(f)
	if f.reported {
		h.failf(o.name, "shipping an unconfirmed order succeeded, want a rejection")
	}
	if h.rnd.IntN(2) == 0 { // Count the shelf between the shipment and the confirmation.
		h.advanceTime(allocator.Millis(h.rnd.IntN(2)))
		h.countShelf([]allocator.SKU{"outlet", "shirt"}[h.rnd.IntN(2)])
	}
	h.advanceTime(1 + allocator.Millis(h.rnd.Int64N(int64(minute-1))))
	h.confirm(o, &allocator.Confirm{ID: o.id()})
	if o.sold == nil {
		h.failf(o.name, "confirming the shipped order failed, want success")
	}
}

// shipTruck ships all mugs of the orders without backordered units, if enough mugs are on the shelf. It first
// reports all earlier trucks, because the ledger attributes the units to the first truck that is reported.
func (h *warehouse) shipTruck() {
	h.reportTrucks()
	h.advanceTime(1000) // A receipt keeps the time of its sale only to the second.
	all, mugs := allocator.Quantity(0), make([]allocator.Quantity, len(h.shards))
	load := map[*simOrder]allocator.Quantity{}
	for _, o := range h.sales {
		if len(h.readReservation(o).Backordered) == 0 {
			load[o] = o.unshipped()["mug"]
		}
		mugs[o.shard] += load[o]
		all += load[o]
	}
	if all > h.shelf["mug"] {
		return
	}
	for o, q := range load {
		o.shipped["mug"] += q
	}
	h.advanceTime(1)
	for i, q := range mugs {
		c := &allocator.ShipSoldBefore{SKU: "mug", Before: h.now, At: h.now}
		h.recordEvent(&physicalEvent{simCommand: simCommand{description: fmt.Sprintf("the truck takes %d mug of shard %d", q, i), shard: i, cmd: c}, shelfChange: unitsBySKU{"mug": -q}, committedChange: unitsBySKU{"mug": -q}})
	}
}

func (h *warehouse) reportTrucks() {
	for _, f := range h.events {
		if _, truck := f.cmd.(*allocator.ShipSoldBefore); truck && !f.reported {
			h.report(f)
		}
	}
}

// returnShipped returns shipped units of an order. Some returns are written off.
func (h *warehouse) returnShipped() {
	o := h.drawSale(anySale)
	if o == nil {
		return
	}
	box := unitsBySKU{}
	for _, l := range o.shipped.lines() {
		box[l.SKU] = 1 + allocator.Quantity(h.rnd.IntN(int(l.Quantity)))
	}
	if len(box) == 0 {
		return
	}
	o.shipped.add(box, -1)
	o.sold.add(box, -1)
	c := &allocator.Return{Key: h.nextKey(), ID: o.id(), Lines: box.lines(), AllowPurged: true, From: allocator.FromShipped, WriteOff: h.rnd.IntN(4) == 0, At: h.now}
	f := &physicalEvent{simCommand: simCommand{description: fmt.Sprintf("%s comes back: %v, broken %v", o.name, c.Lines, c.WriteOff), shard: o.shard, cmd: c}, order: o, shelfChange: box}
	if c.WriteOff {
		f.shelfChange = nil
	}
	h.recordEvent(f)
}

// damageSoldUnits writes off units that are sold but not shipped.
func (h *warehouse) damageSoldUnits() {
	o := h.drawSale(anySale)
	if o == nil {
		return
	}
	if sale, _ := h.shards[o.shard].ReservationOrReceipt(o.id()); len(sale.Backordered) > 0 {
		return // Backordered units cannot be written off, even if their restock is only reported late.
	}
	broken := h.drawSubset(o.unshipped(), h.drawParcelSKUs()...)
	if len(broken) == 0 {
		return
	}
	o.sold.add(broken, -1)
	gone := broken.negated()
	c := &allocator.Return{Key: h.nextKey(), ID: o.id(), Lines: broken.lines(), AllowPurged: true, From: allocator.FromUnshipped, WriteOff: true, At: h.now}
	h.recordEvent(&physicalEvent{simCommand: simCommand{description: fmt.Sprintf("%s breaks: %v", o.name, c.Lines), shard: o.shard, cmd: c}, order: o, shelfChange: gone, committedChange: gone})
}

// cancelUnshipped cancels an unshipped part of an order. This is a request rather than a physical event, so it is
// never reported late.
func (h *warehouse) cancelUnshipped() {
	o := h.drawSale(anySale)
	if o == nil {
		return
	}
	less := h.drawSubset(o.unshipped(), h.drawOrderSKUs()...)
	if len(less) == 0 {
		return
	}
	c := &allocator.Return{Key: h.nextKey(), ID: o.id(), Lines: less.lines(), AllowPurged: true, From: allocator.FromUnshipped}
	if r := h.submit(fmt.Sprintf("%s wants less: %v", o.name, c.Lines), o.shard, c); r.Code != allocator.CodeOK {
		h.failf(o.name, "the return was rejected with %v, want success", r.Code)
	}
	o.changedSinceCheck = true
	o.sold.add(less, -1)
	h.committed.add(less, -1)
}
