package ledger_test

// This part of the reference model covers shipments, returns, inventory counts and the deletion of SKUs.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
)

func (m *model) keepReceipts(span allocator.Millis) {
	if m.returnsFor == 0 {
		m.lastOld = m.newest
		for _, b := range m.buckets {
			if b.Anchor && b.Available+b.Reserved == 0 {
				b.supply = 2
				if m.cfg.Shards > 1 {
					b.supply = 3
				}
			}
		}
	}
	m.returnsFor = span
}

// netShipped returns the units of a line that were shipped and not returned.
func (h *modelHold) away(sku allocator.SKU) allocator.Quantity {
	if !h.allAway[sku] {
		return h.shipped[sku] - h.back[sku]
	}
	for _, l := range h.Lines {
		if l.SKU == sku {
			return l.Quantity
		}
	}
	return 0
}

// returnWindowExpired reports whether the return window of a sale has ended. After a shipment, and for a receipt,
// the window may end up to a second late. Within that second, the model follows the implementation.
func (m *model) overNow(h *modelHold, got allocator.Result) bool {
	if _, lacks := h.lacks(); lacks {
		return false
	}
	ends := max(h.Ended, h.shippedAt, h.ready) + m.returnsFor
	if timeIsRounded := h.shippedAt > 0 || m.receipts[h.ID] != nil; timeIsRounded && got.Code != allocator.CodeReturnPeriodOver {
		ends += 1000
	}
	return m.returnsFor != 0 && ends < m.now
}

// findSale finds a reservation by its record or its receipt. show adds the reservation to a result.
func (m *model) sale(id allocator.ReservationID) (h *modelHold, show func(allocator.Result) allocator.Result) {
	if h = m.hold(id); h != nil {
		return h, func(r allocator.Result) allocator.Result { r.Reservation = h.view(); return r }
	}
	if h = m.receipts[id]; h != nil && !h.gone {
		return h, func(r allocator.Result) allocator.Result { return m.left(h, r) }
	}
	return nil, nil
}

func (m *model) giveBack(c *allocator.Return, got allocator.Result) allocator.Result {
	if m.tooOld(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	if c.From != allocator.FromEither || c.WriteOff {
		m.startReceipts()
	}
	h, show := m.sale(c.ID)
	if !c.Late && m.hold(c.ID) == nil && (m.facts == 0 || h == nil) {
		return allocator.Result{Code: allocator.CodeReservationNotFound}
	}
	if r, gone := m.dropped(h, got); gone {
		return r
	}
	switch {
	case h == nil:
		return m.returnOld(c)
	case h.Status != allocator.StatusConfirmed:
		return about(h, allocator.CodeReservationNotConfirmed)
	case m.overNow(h, got):
		return show(allocator.Result{Code: allocator.CodeReturnPeriodOver})
	}
	house, away, refusal := h.chooseBack(c)
	if refusal != nil {
		return show(*refusal)
	}
	m.takeBack(h, house, away, c)
	return show(allocator.Result{})
}

// resultIfReceiptPurged returns the rejection for a sale whose receipt has been purged. Receipts are purged in
// whole pages, so the model follows the implementation once a purge is allowed.
func (m *model) dropped(h *modelHold, got allocator.Result) (r allocator.Result, ok bool) {
	mayBe := m.returnsFor != 0 && (h == nil || m.receipts[h.ID] != nil && h.over)
	return allocator.Result{Code: got.Code, Reservation: got.Reservation}, mayBe && got.Code == allocator.CodeReturnPeriodOver
}

// selectReturnedUnits returns the unshipped and the shipped units that a return takes from each line.
func (h *modelHold) chooseBack(c *allocator.Return) (house, away map[allocator.SKU]allocator.Quantity, refusal *allocator.Result) {
	has := map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		switch c.From {
		case allocator.FromEither:
			has[l.SKU] = l.Quantity
		case allocator.FromShipped:
			has[l.SKU] = h.away(l.SKU)
		case allocator.FromUnshipped:
			has[l.SKU] = l.Quantity - h.away(l.SKU)
		}
	}
	back, refusal := h.chooseOf(has, c.Lines)
	if refusal != nil {
		return nil, nil, refusal
	}
	house, away = maps.Clone(back), map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		sent, qty := h.away(l.SKU), back[l.SKU]
		switch {
		case c.From == allocator.FromUnshipped || sent == 0 || qty == 0:
		case c.From == allocator.FromShipped || sent == l.Quantity || qty == l.Quantity:
			away[l.SKU] = min(sent, qty)
			house[l.SKU] = qty - away[l.SKU]
		default:
			return nil, nil, &allocator.Result{Code: allocator.CodeFromRequired, SKU: l.SKU}
		}
	}
	return house, away, nil
}

// returnSelectedUnits applies a return to the lines of a reservation.
func (m *model) takeBack(h *modelHold, house, away map[allocator.SKU]allocator.Quantity, c *allocator.Return) {
	for i, l := range h.Lines {
		qty, left := house[l.SKU]+away[l.SKU], l.Quantity-h.away(l.SKU)-house[l.SKU]
		h.Lines[i].Quantity -= qty
		if c.WriteOff && m.facts != 0 {
			m.believe(h, l.SKU, left)
		} else {
			m.giveUp(h, l.SKU, house[l.SKU], h.Lines[i].Quantity)
		}
		m.returned(h.sku(l.SKU), house[l.SKU], away[l.SKU], c.WriteOff, notBefore(h.sold, c.At))
		if m.receipts[h.ID] != nil {
			m.uncountOnce(buyerAndSKU{h.buyer, h.sku(l.SKU)}, qty)
		} else {
			m.uncount(h, l.SKU, qty)
		}
		if m.returnsFor != 0 {
			h.returned[l.SKU] += qty
			h.back[l.SKU] += away[l.SKU]
		}
	}
}

// restoreReturnedUnits makes returned units available again, or writes them off.
func (m *model) returned(sku allocator.SKU, house, away allocator.Quantity, writeOff bool, at allocator.Millis) {
	b := m.buckets[sku]
	if writeOff {
		b.gone(house)
	} else {
		b.Committed -= house
		b.Gone -= away
		b.Available += house + away
	}
	m.reportGone(b, at)
}

// returnUnitsSoldBeforeReceipts returns units that were sold before receipts were enabled.
func (m *model) returnOld(c *allocator.Return) allocator.Result {
	if len(c.Lines) == 0 || c.Unkeyed {
		return allocator.Result{Code: allocator.CodeReservationNotFound}
	}
	old := m.returnsFor == 0 || c.ID.Seq <= m.lastOld
	for _, l := range c.Lines {
		has := m.soldOnce[l.SKU]
		switch {
		case !old:
			has = 0
		case c.From == allocator.FromShipped:
			has = m.awayOnce[l.SKU]
		case c.From == allocator.FromUnshipped:
			has -= m.awayOnce[l.SKU]
		}
		if l.Quantity > has {
			return allocator.Result{Code: allocator.CodeLinesExceedReservation, SKU: l.SKU, Requested: l.Quantity, Available: has}
		}
	}
	for _, l := range c.Lines {
		away := min(l.Quantity, m.awayOnce[l.SKU])
		m.soldOnce[l.SKU] -= l.Quantity
		m.awayOnce[l.SKU] -= away
		m.returned(l.SKU, l.Quantity-away, away, c.WriteOff, c.At)
		m.uncountOnce(buyerAndSKU{c.Buyer, l.SKU}, l.Quantity)
	}
	return allocator.Result{Reservation: allocator.Reservation{ID: c.ID, Status: allocator.StatusConfirmed}}
}

func (m *model) ship(c *allocator.Ship, got allocator.Result) allocator.Result {
	if m.tooOld(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	m.startReceipts()
	h, show := m.sale(c.ID)
	if r, gone := m.dropped(h, got); gone {
		return r
	}
	if (h == nil || h.over) && m.facts != 0 && len(c.Lines) > 0 && got.Reservation.Created == 0 && (got.Code == allocator.CodeOK || got.Code == allocator.CodeLinesExceedReservation) {
		return m.shipForgotten(c, got)
	}
	switch {
	case h == nil:
		return allocator.Result{Code: allocator.CodeReservationNotFound}
	case h.Status != allocator.StatusConfirmed:
		return about(h, allocator.CodeReservationNotConfirmed)
	case m.facts == 0 && m.overNow(h, got):
		return show(allocator.Result{Code: allocator.CodeReturnPeriodOver})
	}
	if l, lacks := h.lacks(); lacks && len(c.Lines) == 0 {
		return show(allocator.Result{Code: allocator.CodeReservationBackordered, SKU: l.SKU, Requested: l.Quantity})
	}
	has := map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		has[l.SKU] = l.Quantity
		if m.facts == 0 || !h.allAway[l.SKU] { // Otherwise, the shipment cutoff covers the line.
			has[l.SKU] -= h.away(l.SKU)
		}
	}
	shipped, refusal := h.chooseOf(has, c.Lines)
	if refusal != nil {
		return show(*refusal)
	}
	r := allocator.Result{Replayed: c.Key == allocator.Key{}}
	for _, l := range h.Lines {
		if qty := shipped[l.SKU]; qty > 0 && (m.facts == 0 || !h.allAway[l.SKU]) {
			m.leave(h, l.SKU, qty, notBefore(h.sold, c.At))
			r.Replayed = false
		}
	}
	return show(r)
}

// shipWithoutReceipt ships units of purged receipts, oldest first. Only the implementation's result reveals how
// many such units exist.
func (m *model) shipForgotten(c *allocator.Ship, got allocator.Result) allocator.Result {
	if got.Code != allocator.CodeOK {
		return allocator.Result{Code: got.Code, SKU: got.SKU, Requested: got.Requested, Available: min(got.Available, got.Requested-1)}
	}
	for _, l := range c.Lines {
		left := min(l.Quantity, m.soldOnce[l.SKU]-m.awayOnce[l.SKU])
		m.awayOnce[l.SKU] += left
		left = l.Quantity - left
		for _, h := range slices.SortedFunc(maps.Values(m.receipts), func(a, b *modelHold) int { return cmp.Compare(a.ID.Seq, b.ID.Seq) }) {
			for _, has := range h.Lines {
				if h.over && h.sku(has.SKU) == l.SKU {
					q := min(left, has.Quantity-h.away(has.SKU))
					h.shipped[has.SKU] += q
					left -= q
				}
			}
		}
		if left > 0 {
			return allocator.Result{Code: allocator.CodeLinesExceedReservation, SKU: l.SKU, Requested: l.Quantity, Available: l.Quantity - left}
		}
		b := m.buckets[l.SKU]
		b.gone(l.Quantity)
		b.Shipping = true
		m.reportGone(b, c.At)
	}
	return allocator.Result{Reservation: allocator.Reservation{ID: c.ID, Status: allocator.StatusConfirmed}}
}

func (m *model) startReceipts() {
	if m.returnsFor == 0 {
		m.keepReceipts(allocator.MaxReturnsFor)
	}
}

// shipLine ships units of a line.
func (m *model) leave(h *modelHold, sku allocator.SKU, qty allocator.Quantity, at allocator.Millis) {
	b := m.buckets[h.sku(sku)]
	b.gone(qty)
	b.Shipping = true
	h.shipped[sku] += qty
	h.shippedAt = m.now
	m.believe(h, sku, heldOf(h.Lines, sku)-h.away(sku))
	m.reportGone(b, at)
}

// shipUnitsSoldBefore applies a shipment cutoff. The cutoff must not be within a second of a sale that has only a
// receipt, because a receipt stores its time only to the second.
func (m *model) shipSold(c *allocator.ShipSold) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{}
	}
	m.startReceipts()
	before := min(c.Before, m.now)
	b.Shipping = true
	for _, h := range slices.Concat(m.holds, slices.Collect(maps.Values(m.receipts))) {
		for _, l := range h.Lines {
			switch {
			case h.sku(l.SKU) != c.SKU || h.Status != allocator.StatusConfirmed:
			case h.ahead && !h.gone:
			case max(h.Ended, h.ready) < before:
				b.gone(l.Quantity - h.away(l.SKU))
				h.allAway[c.SKU] = true
			}
		}
	}
	if before == m.now {
		b.gone(m.soldOnce[c.SKU] - m.awayOnce[c.SKU])
		m.awayOnce[c.SKU] = m.soldOnce[c.SKU]
	}
	m.reportGone(b, notBefore(before, c.At))
	return allocator.Result{}
}

// markShipped moves committed units to the shipped total.
func (b *modelBucket) gone(qty allocator.Quantity) {
	b.Committed -= qty
	b.Gone += qty
}

// reportShippedUnits reports the change of the shipped total to the anchor. A zero time means now.
func (m *model) reportGone(b *modelBucket, at allocator.Millis) {
	units := b.Gone - b.told
	switch {
	case b.Policy.Deleted || m.facts == 0 && b.telling:
		return
	case b.Anchor:
		m.goods(b, -units, at, false)
	case m.facts != 0:
		b.book(m.secondOf(at), units)
		m.tellLeft(b)
	case units != 0:
		b.telling = true
		m.send(int(allocator.Anchor(b.SKU, m.cfg.Shards)), modelMessage{kind: allocator.MessageGone, sku: b.SKU, name: b.SKU, qty: units})
	}
	b.told = b.Gone
}

// applyInventoryCount corrects the on-hand stock to the counted units. Missing units reduce the available units
// first.
func (m *model) count(c *allocator.Count, got allocator.Result) allocator.Result {
	b := m.buckets[c.SKU]
	switch {
	case m.tooOld(c.Kind(), c.KeyTime):
		return allocator.Result{Code: allocator.CodeKeyExpired}
	case c.Repeat:
		return allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU}
	case b == nil:
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	case b.Policy.Composed:
		return composed(c.SKU)
	}
	m.startReceipts()
	booked, second := c.Booked, m.secondOf(c.At)
	switch at := allocator.Millis(second*1000 + 999); {
	case c.At == 0:
		if r, refused := m.bookedTooHigh(b, c, got); refused {
			return r
		}
	case at < m.facts || at < m.now-threeDays:
		return allocator.Result{Code: allocator.CodeCountTooOld, SKU: c.SKU}
	case at < b.countedAt:
		return allocator.Result{Version: b.Policy.Version, Stock: b.stock()}
	default:
		booked = b.bookedAt(second)
	}
	change := c.Counted - booked - b.Counted
	missing := b.Short - b.Policy.BackorderLimit - change
	if missing > b.Available && c.Left.SKU != c.SKU { // Another shard may have the units.
		return belowReserved(allocator.Shortage{SKU: c.SKU, Requested: missing, Available: b.Available, Known: true})
	}
	b.correct(change)
	if c.At != 0 {
		b.countedAt = allocator.Millis(second*1000 + 999)
	}
	if m.facts != 0 && m.cfg.Shards > 1 && b.Policy.Short && b.missing() > 0 {
		b.Updated = m.now
		m.spread(c.SKU)
	}
	m.settle([]allocator.SKU{c.SKU})
	return allocator.Result{Version: b.Policy.Version, Stock: b.stock()}
}

// applyCountCorrection changes the on-hand stock without changing the book inventory.
func (b *modelBucket) correct(change allocator.Quantity) {
	limit := b.Policy.BackorderLimit
	missing := b.Short - limit - change
	taken := min(missing, b.Available)
	b.Available -= taken
	b.Adjusted -= taken
	b.Counted, b.Short = b.Counted+change, limit+max(0, missing-taken)
}

func (b *modelBucket) stock() allocator.SKUStock {
	booked := b.Deposited + b.Adjusted - b.Counted - b.Short - b.Gone - b.Elsewhere
	return allocator.SKUStock{OnHand: max(0, booked+b.Counted), Booked: booked, Short: b.missing()}
}

// reconcile decides where the available units of the given SKUs go after a change.
func (m *model) settle(skus []allocator.SKU) {
	for _, b := range m.buckets {
		if b.Policy.Deleted {
			m.leaveHouse(b)
		}
		if !b.Anchor {
			b.Short, b.pulled = min(b.Short, b.Available), min(b.pulled, b.Available)
		}
	}
	for _, sku := range skus {
		if b := m.buckets[sku]; b != nil && !b.Policy.Deleted && (b.Anchor || b.Policy.Short) {
			m.settleOne(b)
		}
	}
}

// reconcileBucket covers the shortfall and serves the waitlist and the backorders at the anchor. In another shard,
// it sends the surplus to the anchor.
func (m *model) settleOne(b *modelBucket) {
	if !b.Anchor {
		if free := b.Available - b.pulled; b.Policy.Short && free > 0 {
			m.transferOut(&allocator.TransferOut{SKU: b.SKU, To: allocator.Anchor(b.SKU, m.cfg.Shards), Quantity: free})
			b.Short = min(b.Short, b.Available)
		}
		return
	}
	b.letGo()
	more := max(b.Policy.BackorderLimit-b.Short, -b.Available)
	b.Short += more
	b.Available += more
	b.Adjusted += more
	m.serve(b)
	m.allot(b)
	waits := len(b.list)+len(b.tickets[allocator.MessageSoldAhead])+len(b.tickets[allocator.MessageHeldAhead]) > 0
	if short := b.Short > b.Policy.BackorderLimit || (waits || b.missing() > 0) && m.cfg.Shards > 1; b.Policy.Short != short {
		b.Policy.Short = short
		b.Policy.Version++
		m.spread(b.SKU)
	}
}

func (m *model) deleteSKU(c *allocator.DeleteSKU) allocator.Result {
	b := m.buckets[c.SKU]
	switch {
	case b == nil:
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	case c.IfMatch != 0 && c.IfMatch != b.Policy.Version:
		return allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU}
	case !b.Policy.Paused && (b.Policy.SaleEnds == 0 || m.now < b.Policy.SaleEnds):
		return allocator.Result{Code: allocator.CodeSKUOnSale, SKU: c.SKU}
	case len(b.Loans) > 0 && b.Available > b.Short:
		return allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU}
	}
	m.startReceipts()
	b.Policy.Version++
	m.closeList(b)
	b.Loans = nil
	m.spread(c.SKU)
	m.deleted, m.bornLast = max(m.deleted, b.Policy.Version), max(m.bornLast, b.Policy.Born)
	m.bury(b)
	m.limited(b, b.Policy.MaxPerBuyer)
	return allocator.Result{Version: b.Policy.Version}
}

// retireBucket marks a SKU as deleted. The model stores it under another name from then on, so that a new SKU of
// the same name is unrelated to it.
func (m *model) bury(b *modelBucket) {
	name, buried := b.SKU, b.die()
	delete(m.buckets, name)
	m.buckets[buried] = b
	m.soldOnce[buried], m.awayOnce[buried] = m.soldOnce[name], m.awayOnce[name]
	delete(m.soldOnce, name)
	delete(m.awayOnce, name)
	for _, all := range []map[buyerAndSKU]allocator.Quantity{m.bought, m.boughtOnce} {
		for who, qty := range maps.Clone(all) {
			if who.sku == name {
				delete(all, who)
				all[buyerAndSKU{who.buyer, buried}] = qty
			}
		}
	}
	for _, h := range slices.Concat(m.holds, slices.Collect(maps.Values(m.receipts))) {
		if h.buried[name] == "" && slices.ContainsFunc(h.Lines, func(l allocator.Line) bool { return l.SKU == name }) {
			h.buried[name] = buried
		}
	}
	for _, box := range m.outbox {
		for i := range box {
			if box[i].sku == name {
				box[i].sku = buried
			}
		}
	}
	m.leaveHouse(b)
}

// markDeleted marks the bucket's policy as deleted, and returns the model's name for the deleted SKU.
func (b *modelBucket) die() allocator.SKU {
	b.Policy.Paused = true
	b.Policy.Deleted = true
	b.Policy.Watch = false
	b.Policy.Short = false
	return allocator.SKU(fmt.Sprint(b.SKU, " of ", b.Policy.Born))
}

// modelName returns the name under which the model stores a bucket.
func (b *modelBucket) name() allocator.SKU {
	if b.Policy.Deleted {
		return b.die()
	}
	return b.SKU
}

// modelSKU returns the model's name for the SKU of a line, which differs if the SKU was deleted.
func (h *modelHold) sku(name allocator.SKU) allocator.SKU {
	if buried := h.buried[name]; buried != "" {
		return buried
	}
	return name
}

// writeOffDeletedStock removes the available units and the safety stock of a deleted SKU.
func (m *model) leaveHouse(b *modelBucket) {
	b.letGo()
	b.Gone += b.Available + b.Safety
	b.Available, b.Safety = 0, 0
}

// findOrCreateBucket returns the bucket that a message is for. It creates a missing bucket, unless the message is a
// notification. Of two incarnations of a SKU, the older one is deleted.
func (m *model) bucketOf(msg allocator.Message) *modelBucket {
	for _, b := range m.buckets {
		if b.SKU == msg.SKU && b.Policy.Born == msg.Policy.Born {
			return b
		}
	}
	if word(msg.Kind) {
		return nil
	}
	live := m.buckets[msg.SKU]
	switch {
	case live != nil && live.Policy.Born < msg.Policy.Born:
		m.bury(live)
	case live != nil:
		b := m.open(msg.SKU, msg.Policy) // Nothing in this shard refers to the older incarnation.
		m.buckets[b.die()], m.buckets[msg.SKU] = b, live
		return b
	}
	b := m.open(msg.SKU, msg.Policy)
	if msg.Policy.Deleted {
		m.bury(b)
	}
	return b
}
