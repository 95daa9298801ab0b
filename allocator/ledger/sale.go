package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// saleRef gives uniform access to a confirmed reservation, whether it is stored as a record or as a receipt. It points
// into a writable page and is valid only during the current command. findLineForTicket also uses it for open
// reservations.
type sale struct {
	id       allocator.ReservationID
	record   records.Handle // Valid unless receiptOnly is true.
	late     bool           // The record was purged.
	buyer    allocator.Buyer
	made     allocator.Millis
	sold     allocator.Millis // A receipt rounds this time up by at most a second.
	ended    allocator.Millis // The time of the sale, or of its last shipment, arrival or exchange.
	part     bool
	away     bool   // See records.FlagAway.
	revision uint64 // See allocator.Reservation.Revision.
	base     allocator.Millis
	place    uint8
	moves    *records.Moves    // The shipped, returned and backordered units of all lines in the page.
	last     *allocator.Millis // The latest start of a return window in the receipt's page. It is nil for a record.
	n        int
	lines    [allocator.MaxLines]saleLine
}

// saleLine is one line of a sale. Its pointers refer to the stored record or receipt.
type saleLine struct {
	bucket   uint32
	units    *uint32            // The units that were sold and not returned.
	purchase *uint32            // The reference of the per-buyer counter. The pointer is nil for a receipt.
	away     allocator.Quantity // The part of units that was shipped.
	take     allocator.Quantity // The unshipped units that the current command ships or returns.
	takeAway allocator.Quantity // The shipped units that the current command returns.
}

// findSaleOrReject loads a confirmed reservation into s.currentSale and returns it. It also finds a sale that has
// only a receipt, if allowReceipt is true or format 5 is enabled. If there is no such sale, it sets a rejection,
// returns nil, and reports whether the rejection is final.
func (s *State) findSale(id allocator.ReservationID, late bool) (t *sale, final bool) {
	if late || s.facts != 0 {
		t = s.saleOfReceipt(id)
	}
	if t == nil {
		h, _, r, ok := s.lookup(id)
		if !ok {
			return nil, false
		}
		if r.Status != allocator.StatusConfirmed {
			s.refuse(allocator.CodeReservationNotConfirmed, h)
			// The rejection is final, because a delayed duplicate could arrive after the confirmation.
			return nil, true
		}
		t = s.saleOfRecord(id, h)
	}
	return t, false
}

// rejectIfReturnWindowExpired rejects the command if the return window of a sale has ended, and reports whether it
// did. The window of an unfilled pre-order never ends.
func (s *State) periodOver(t *sale) bool {
	if !s.returnsOver(t.ended) || s.facts != 0 && t.lacks() >= 0 {
		return false
	}
	s.answer.Code = allocator.CodeReturnPeriodOver
	s.showSale(t)
	return true
}

// recordWasPurged reports whether this shard once had a record with the given ID, and has purged it.
func (s *data) droppedRecord(id allocator.ReservationID) bool {
	return id.Shard == s.cfg.Shard && s.records.Forgot(id.Seq)
}

// saleFromRecord loads a record into s.currentSale and returns it.
func (s *State) saleOfRecord(id allocator.ReservationID, h records.Handle) *sale {
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.At]
	t := &s.sale
	t.id = id
	t.record = h
	t.late = false
	t.buyer = p.BuyerOf(r)
	t.base = p.Base
	t.place = uint8(h.At)
	t.moves = &p.Moves
	t.last = nil
	t.made = p.Created(r)
	t.sold = r.Ended
	t.part = r.Flags&records.FlagPart != 0
	t.revision = p.Revision(r)
	t.away = r.Flags&records.FlagAway != 0
	t.ended = p.Moves.LastShipped(t.place, p.Base, r.Ended)
	t.n = int(r.Lines)
	for i := range t.all() {
		l := p.Line(r, i)
		away := s.stock.away(l.Bucket, l.Units, r.Ended, p.Moves.Of(t.place, i))
		t.lines[i] = saleLine{bucket: l.Bucket, units: &l.Units, purchase: &l.Purchase, away: away}
	}
	return t
}

// saleFromReceipt loads a receipt into s.currentSale and returns it. It returns nil if the reservation still has a
// record, or has no receipt.
func (s *State) saleOfReceipt(id allocator.ReservationID) *sale {
	if !s.droppedRecord(id) {
		return nil
	}
	page, at, ok := s.records.Receipts.Find(id.Seq)
	if !ok {
		return nil
	}
	p := s.records.Receipts.Edit(page)
	r := &p.Receipts[at]
	t := &s.sale
	t.id = id
	t.late = true
	t.buyer = r.Buyer
	t.base = p.Base
	t.place = r.Place
	t.moves = &p.Moves
	t.last = &p.LastEnded
	t.made = p.CreatedAt(r)
	t.sold = p.EndedAt(r)
	t.part = r.Part
	t.revision = uint64(r.Revision)
	t.away = r.Away
	t.ended = p.Moves.LastShipped(t.place, p.Base, t.sold)
	t.n = int(r.Lines)
	for i := range t.all() {
		l := &p.LinesOf(r)[i]
		away := s.stock.away(l.Bucket, l.Units, p.EndedAt(r), p.Moves.Of(t.place, i))
		t.lines[i] = saleLine{bucket: l.Bucket, units: &l.Units, away: away}
	}
	return t
}

func (t *sale) all() []saleLine { return t.lines[:t.n] }

// hasUnshippedUnits reports whether any line has units that were neither shipped nor returned.
func (t *sale) inHouse() bool {
	return slices.ContainsFunc(t.all(), func(l saleLine) bool { return allocator.Quantity(*l.units) > l.away })
}

// orderFlags returns the flags that mark the sale as a pre-order or as exchanged. See records.Move.Order.
func (t *sale) mark() uint8 {
	if at, _ := t.moves.Search(t.place, 0); at < len(*t.moves) && (*t.moves)[at].Place == t.place {
		return (*t.moves)[at].Order
	}
	return 0
}

// setSaleResult adds the current state of a sale to the result.
func (s *State) showSale(t *sale) {
	if !t.late {
		s.show(t.record)
		return
	}
	lines := s.lines[:t.n]
	for i, l := range t.all() {
		lines[i] = allocator.Line{SKU: s.stock.at(l.bucket).sku(), Quantity: allocator.Quantity(*l.units)}
	}
	v := &s.answer.Reservation
	*v = allocator.Reservation{ID: t.id, Status: allocator.StatusConfirmed, Lines: lines}
	s.showMoves(*t.moves, t.place, lines)
	if s.facts == 0 {
		v.Backordered = nil
		return
	}
	v.Created = t.made
	v.Expires = t.sold
	v.Ended = t.sold
	v.Revision = t.revision
	v.Shipped = s.movedLines[0][:0]
	for i, l := range t.all() {
		grossShipped := s.stock.shipped(l.bucket, *l.units, t.sold, t.moves.Of(t.place, i))
		v.Shipped = addUnits(v.Shipped, lines[i].SKU, grossShipped)
	}
}

// editLineProgress returns the shipped, returned and backordered units of a line for writing, and creates the entry
// if needed. The pointer is valid until the next call.
func (s *State) move(t *sale, line int) *records.Move {
	before := len(*t.moves)
	m := t.moves.Edit(t.place, line)
	s.records.Receipts.Moves += len(*t.moves) - before
	return m
}

// addLineProgressToResult adds the shipped, returned and backordered units of each line to the reservation in the
// result.
func (s *State) showMoves(all records.Moves, place uint8, lines []allocator.Line) {
	if len(all) == 0 {
		return
	}
	v := &s.answer.Reservation
	v.Shipped = s.movedLines[0][:0]
	v.Returned = s.movedLines[1][:0]
	v.Backordered = s.movedLines[2][:0]
	v.Ready = all.ReadyAt(place)
	for i, l := range lines {
		m := all.Of(place, i)
		v.Shipped = addUnits(v.Shipped, l.SKU, m.Shipped)
		v.Returned = addUnits(v.Returned, l.SKU, m.Returned)
		v.Backordered = addUnits(v.Backordered, l.SKU, m.Backordered)
	}
}

// appendNonZeroLine appends a line with the given units, unless units is zero.
func addUnits(lines []allocator.Line, sku allocator.SKU, units uint32) []allocator.Line {
	if units > 0 {
		lines = append(lines, allocator.Line{SKU: sku, Quantity: allocator.Quantity(units)})
	}
	return lines
}
