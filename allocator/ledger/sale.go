package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// sale is a reservation that was sold, as its record has it or, when that was dropped, its receipt. It
// points into a page that may be written, and is valid for one command.
type sale struct {
	id       allocator.ReservationID
	record   records.Handle // if not late
	late     bool           // there is only a receipt
	buyer    allocator.Buyer
	made     allocator.Millis
	sold     allocator.Millis // of a receipt up to a second late
	ended    allocator.Millis // when it was sold, or shipped last
	part     bool             // only a part of what it held was sold
	away     bool             // as records.FlagAway
	revision uint64           // as in Reservation
	base     allocator.Millis // of its page
	place    uint8            // in the page
	moves    *records.Moves
	last     *allocator.Millis // of a receipt: when its page was sold or shipped last
	n        int               // lines
	lines    [allocator.MaxLines]saleLine
}

// saleLine is one SKU of a sale.
type saleLine struct {
	bucket   uint32
	units    *uint32            // sold, and not returned
	purchase *uint32            // as in records.Held; nil: there is only a receipt
	away     allocator.Quantity // the part of units that was shipped
	take     allocator.Quantity // what the command at hand takes of the rest
	takeAway allocator.Quantity // and of what was shipped
}

// findSale makes s.sale the reservation of a Return or a Ship, with late also one that has only a receipt, as always since BeginFacts.
// If there is nothing to return or ship it sets the answer, and t is nil.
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
			return nil, true // recorded before BeginFacts, since it may be confirmed later
		}
		t = s.saleOfRecord(id, h)
	}
	return t, false
}

// periodOver reports whether the time for returns of a sale is over, and sets the answer if so.
func (s *State) periodOver(t *sale) bool {
	if !s.returnsOver(t.ended) || s.facts != 0 && t.lacks() >= 0 {
		return false
	}
	s.answer.Code = allocator.CodeReturnPeriodOver
	s.showSale(t)
	return true
}

// droppedRecord reports whether there was a record with the id of a reservation.
func (s *data) droppedRecord(id allocator.ReservationID) bool {
	return id.Shard == s.cfg.Shard && s.records.Forgot(id.Seq)
}

func (s *State) saleOfRecord(id allocator.ReservationID, h records.Handle) *sale {
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.At]
	t := &s.sale
	t.id, t.record, t.late, t.buyer, t.base, t.place, t.moves, t.last = id, h, false, p.BuyerOf(r), p.Base, uint8(h.At), &p.Moves, nil
	t.made, t.sold, t.part = p.Created(r), r.Ended, r.Flags&records.FlagPart != 0
	t.revision, t.away = p.Revision(r), r.Flags&records.FlagAway != 0
	t.ended = p.Moves.LastShipped(t.place, p.Base, r.Ended)
	t.n = int(r.Lines)
	for i := range t.all() {
		l := p.Line(r, i)
		away := s.stock.away(l.Bucket, l.Units, r.Ended, p.Moves.Of(t.place, i))
		t.lines[i] = saleLine{bucket: l.Bucket, units: &l.Units, purchase: &l.Purchase, away: away}
	}
	return t
}

// saleOfReceipt returns nil if there is a record, or no receipt.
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
	t.id, t.late, t.buyer, t.base, t.place, t.moves, t.last = id, true, r.Buyer, p.Base, r.Place, &p.Moves, &p.LastEnded
	t.made, t.sold, t.part = p.CreatedAt(r), p.EndedAt(r), r.Part
	t.revision, t.away = uint64(r.Revision), r.Away
	t.ended = p.Moves.LastShipped(t.place, p.Base, t.sold)
	t.n = int(r.Lines)
	for i := range t.all() {
		l := &p.LinesOf(r)[i]
		t.lines[i] = saleLine{bucket: l.Bucket, units: &l.Units, away: s.stock.away(l.Bucket, l.Units, p.EndedAt(r), p.Moves.Of(t.place, i))}
	}
	return t
}

func (t *sale) all() []saleLine { return t.lines[:t.n] }

// inHouse reports whether some units have not left.
func (t *sale) inHouse() bool {
	return slices.ContainsFunc(t.all(), func(l saleLine) bool { return allocator.Quantity(*l.units) > l.away })
}

// mark is records.Move.Order of the sale.
func (t *sale) mark() uint8 {
	if at, _ := t.moves.Search(t.place, 0); at < len(*t.moves) && (*t.moves)[at].Place == t.place {
		return (*t.moves)[at].Order
	}
	return 0
}

// showSale adds a sale to the answer as it is now.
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
	v.Created, v.Expires, v.Ended, v.Revision, v.Shipped = t.made, t.sold, t.sold, t.revision, s.movedLines[0][:0]
	for i, l := range t.all() {
		v.Shipped = addUnits(v.Shipped, lines[i].SKU, s.stock.shipped(l.bucket, *l.units, t.sold, t.moves.Of(t.place, i)))
	}
}

// move returns what became of a line, for writing. It is valid until the next call.
func (s *State) move(t *sale, line int) *records.Move {
	before := len(*t.moves)
	m := t.moves.Edit(t.place, line)
	s.records.Receipts.Moves += len(*t.moves) - before
	return m
}

// showMoves adds to the answer's reservation what was shipped and returned of its lines, and what has not come.
func (s *State) showMoves(all records.Moves, place uint8, lines []allocator.Line) {
	if len(all) == 0 {
		return
	}
	v := &s.answer.Reservation
	v.Shipped, v.Returned, v.Backordered = s.movedLines[0][:0], s.movedLines[1][:0], s.movedLines[2][:0]
	v.Ready = all.ReadyAt(place)
	for i, l := range lines {
		m := all.Of(place, i)
		v.Shipped = addUnits(v.Shipped, l.SKU, m.Shipped)
		v.Returned = addUnits(v.Returned, l.SKU, m.Returned)
		v.Backordered = addUnits(v.Backordered, l.SKU, m.Backordered)
	}
}

// addUnits adds a line with so many units, if there are any.
func addUnits(lines []allocator.Line, sku allocator.SKU, units uint32) []allocator.Line {
	if units > 0 {
		lines = append(lines, allocator.Line{SKU: sku, Quantity: allocator.Quantity(units)})
	}
	return lines
}
