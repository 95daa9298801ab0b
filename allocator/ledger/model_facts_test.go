package ledger_test

// The reference model: what a shard knows since BeginFacts of what was done, and when.

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// modelBooking is by how much what is booked of a SKU has changed in a second.
type modelBooking struct {
	second, units allocator.Quantity
}

const threeDays = allocator.Millis(3 * 24 * 3600 * 1000)

func (m *model) beginFacts() {
	if m.facts != 0 {
		return
	}
	m.startReceipts()
	if m.facts = 1; m.applied > 1 { // else it is the first command
		m.facts, m.restored = m.now, max(0, m.now-m.cfg.Retention)
	}
	for _, b := range m.inOrder() {
		m.reportGone(b, 0)
	}
	m.beginBacklogs()
	for _, b := range m.inOrder() {
		if b.Anchor && !b.Policy.Deleted && (len(b.list)+len(b.tickets) > 0 || b.Short != 0) {
			m.settleOne(b)
		}
	}
}

// isFact says which commands tell what has happened.
var isFact = map[allocator.Kind]bool{
	allocator.KindReturn: true, allocator.KindShip: true, allocator.KindRestock: true, allocator.KindAdjust: true, allocator.KindCount: true,
}

// newerThanFacts reports whether a command says what only a shard with facts can keep.
func newerThanFacts(cmd allocator.Command) bool {
	var at allocator.Millis
	switch c := cmd.(type) {
	case *allocator.Ship:
		at = c.At
	case *allocator.ShipSold:
		at = c.At
	case *allocator.Return:
		at = c.At
	case *allocator.Restock:
		at = c.At
	case *allocator.Adjust:
		at = c.At
	case *allocator.Count:
		at = c.At
	case *allocator.Wait:
		at = c.Behind
	case *allocator.PutSKU:
		at = c.Policy.ExpectedAt
	case *allocator.MoveStock:
		at = c.Policy.ExpectedAt
	}
	return at != 0
}

// tooOld reports whether a new key was made so long ago that it may have been used.
func (m *model) tooOld(kind allocator.Kind, made allocator.Millis) bool {
	if made == 0 {
		return false
	}
	forgets := m.facts == 0 || kind == allocator.KindChange
	return made <= m.restored || forgets && made+m.cfg.Retention < m.now
}

// ageKeys notes which keyed operations may be forgotten: those that have changed something only when nothing can be returned any
// more.
func (m *model) ageKeys() {
	for _, rec := range m.keys {
		ends := rec.first.At + m.cfg.Retention
		if m.facts != 0 && rec.first.Code == allocator.CodeOK && rec.kind != allocator.KindChange {
			ends = max(ends, rec.first.At+m.returnsFor)
		}
		rec.over = rec.over || ends < m.now
	}
}

// repeatLate answers a known key when only a receipt is left: with what there is now. For keyed operations only the answer shows
// whether that is so.
func (m *model) repeatLate(rec *modelRecord, k requestKey, got allocator.Result) (r allocator.Result, ok bool) {
	r.Replayed = true
	if h := rec.hold; h != nil {
		if m.hold(h.ID) != nil {
			return r, false
		}
		r = m.left(h, r)
		r.Reservation.Status, r.Reservation.StatusNow, r.Reservation.Ended = allocator.StatusReserved, allocator.StatusConfirmed, 0
		if h.waited {
			r.Reservation.Status = allocator.StatusWaiting
		}
		r.Reservation.BuyerID, r.Reservation.Reference = rec.first.Reservation.BuyerID, rec.first.Reservation.Reference
		if h.buyer != h.firstBuyer {
			r.Reservation.BuyerID = ""
		}
		return r, true
	}
	first := rec.first
	first.Replayed, first.At = true, m.now
	if m.facts == 0 || first.Code != allocator.CodeOK || k.kind == allocator.KindChange || rec.first.At+m.cfg.Retention >= m.now || sameResult(first, got) {
		return r, false
	}
	if k.sku != "" {
		if b := m.buckets[k.sku]; b != nil {
			if r.Version = b.Policy.Version; k.kind == allocator.KindCount {
				r.Stock = b.stock()
			}
		}
		return r, true
	}
	if h, show := m.sale(k.id); h != nil {
		return show(r), true
	}
	r.Reservation = allocator.Reservation{ID: k.id, Status: allocator.StatusConfirmed}
	return r, true
}

// left is a sale without a record, as answers have it.
func (m *model) left(h *modelHold, r allocator.Result) allocator.Result {
	now := h.view()
	r.Reservation = allocator.Reservation{ID: h.ID, Status: h.Status, Lines: now.Lines, Shipped: now.Shipped, Returned: now.Returned}
	if m.facts == 0 {
		return r
	}
	r.Reservation.Backordered, r.Reservation.Ready = now.Backordered, now.Ready
	r.Reservation.Created, r.Reservation.Expires, r.Reservation.Ended, r.Reservation.Revision = h.Created, h.sold, h.sold, h.Revision
	if !h.keyed {
		r.Reservation.Created, r.Reservation.Revision = h.sold, 0
	}
	return r
}

// sold answers who wants to change a reservation that has no record.
func (m *model) sold(id allocator.ReservationID) allocator.Result {
	if h := m.receipts[id]; h != nil && m.facts != 0 && !h.gone {
		return m.left(h, allocator.Result{Code: allocator.CodeReservationConfirmed})
	}
	return allocator.Result{Code: allocator.CodeReservationNotFound}
}

// replayConfirm answers a confirmation of what was sold.
func (m *model) confirmAgain(h *modelHold, c *allocator.Confirm, r allocator.Result) allocator.Result {
	requested := c.Lines
	if m.facts == 0 {
		r.Replayed = true
		return r
	}
	var sold []allocator.Line
	back := true
	for _, l := range h.Lines {
		if qty := l.Quantity + h.returned[l.SKU]; qty > 0 {
			sold = append(sold, allocator.Line{SKU: l.SKU, Quantity: qty})
		}
		back = back && l.Quantity == 0
	}
	switch {
	case back:
		r.Code = allocator.CodeReservationCanceled
	case c.IfMatch != 0 && c.IfMatch != max(1, h.Revision), len(requested) > 0 && !slices.Equal(requested, sold), len(requested) == 0 && h.part:
		r.Code = allocator.CodeReservationConfirmed
	default:
		r.Code, r.Replayed = allocator.CodeOK, true
	}
	return r
}

// countsAllUnitsOfBuyer reports whether all that a buyer has counts at this shard.
func (m *model) countsAll() bool { return m.facts != 0 && m.cfg.Shards == 1 }

// elsewhere reports whether another shard counts what the buyer of a reservation has.
func (m *model) elsewhere(h *modelHold) bool { return h.moved && !m.countsAll() }

// clampToSaleTime is when something has happened to what was sold; 0: now.
func notBefore(sold, at allocator.Millis) allocator.Millis {
	if at == 0 {
		return 0
	}
	return max(sold, at)
}

// secondOf is that of a time; 0: now. Nothing is told that will be.
func (m *model) secondOf(at allocator.Millis) allocator.Quantity {
	if at == 0 {
		at = m.now
	}
	return allocator.Quantity(min(at, m.now) / 1000)
}

// book notes when what is booked of a SKU has changed.
func (b *modelBucket) book(second, units allocator.Quantity) {
	b.booked = append(b.booked, modelBooking{second, units})
	slices.SortStableFunc(b.booked, func(x, y modelBooking) int { return cmp.Compare(x.second, y.second) })
}

// goods notes at the anchor that units came in or have left. own: they are the SKU's for good.
func (m *model) goods(b *modelBucket, units allocator.Quantity, at allocator.Millis, own bool) {
	b.cameIn += max(0, units)
	if m.facts == 0 || units == 0 {
		return
	}
	b.book(m.secondOf(at), units)
	if before := max(0, b.Available-b.Short-units); own && units > 0 {
		for i := range b.Loans {
			if l := &b.Loans[i]; l.At <= m.now {
				l.Units = min(l.Units, before)
				before -= l.Units
			}
		}
		b.dropLoans()
	}
	if m.counted(b, at) {
		b.correct(-units)
	}
}

// counted reports whether the last count has seen what happened at a time.
func (m *model) counted(b *modelBucket, at allocator.Millis) bool {
	return at != 0 && b.countedAt != 0 && m.secondOf(at) <= allocator.Quantity(b.countedAt/1000)
}

// bookInventoryAt is what was booked at the end of a second.
func (b *modelBucket) bookedAt(second allocator.Quantity) allocator.Quantity {
	booked := b.stock().Booked
	for _, c := range b.booked {
		if c.second > second {
			booked -= c.units
		}
	}
	return booked
}

// tellLeft tells the anchor of the first second in which something has left that it does not know of.
func (m *model) tellLeft(b *modelBucket) {
	for !b.telling && len(b.booked) > 0 {
		second, units := b.booked[0].second, allocator.Quantity(0)
		for len(b.booked) > 0 && b.booked[0].second == second {
			units += b.booked[0].units
			b.booked = b.booked[1:]
		}
		if units != 0 {
			b.telling = true
			m.send(int(allocator.Anchor(b.SKU, m.cfg.Shards)), modelMessage{kind: allocator.MessageLeft, sku: b.SKU, name: b.SKU, qty: units, ticket: uint64(second*1000 + 999)})
		}
	}
}

// bookedTooHigh judges what a count names as booked: that much was never there, or it was lately. Between that only the answer
// shows what is known.
func (m *model) bookedTooHigh(b *modelBucket, c *allocator.Count, got allocator.Result) (r allocator.Result, refused bool) {
	lately := b.stock().Booked
	for _, change := range b.booked {
		lately = max(lately, b.bookedAt(change.second))
	}
	refused = c.Booked > b.cameIn || c.Booked > lately && got.Code == allocator.CodeBookedTooHigh
	return allocator.Result{Code: allocator.CodeBookedTooHigh, SKU: c.SKU, Requested: c.Booked, Limit: got.Limit}, m.facts != 0 && refused
}
