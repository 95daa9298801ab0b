package allocator

import "slices"

// sale is a reservation that was sold, as its record has it or, when that was dropped, its receipt. It
// points into a page that may be written, and is valid for one command.
type sale struct {
	id       ReservationID
	record   handle // if not late
	late     bool   // there is only a receipt
	buyer    Buyer
	made     Millis
	sold     Millis // of a receipt up to a second late
	ended    Millis // when it was sold, or shipped last
	part     bool   // only a part of what it held was sold
	away     bool   // as recordAway
	revision uint64 // as in Reservation
	base     Millis // of its page
	place    uint8  // in the page
	moves    *moves
	last     *Millis // of a receipt: when its page was sold or shipped last
	n        int     // lines
	lines    [MaxLines]saleLine
}

// saleLine is one SKU of a sale.
type saleLine struct {
	bucket   uint32
	units    *uint32  // sold, and not returned
	purchase *uint32  // as in held; nil: there is only a receipt
	away     Quantity // the part of units that was shipped
	take     Quantity // what the command at hand takes of the rest
	takeAway Quantity // and of what was shipped
}

// findSale makes s.sale the reservation of a Return or a Ship, with late also one that has only a receipt, as always since BeginFacts.
// If there is nothing to return or ship it sets the answer, and t is nil.
func (s *State) findSale(id ReservationID, late bool) (t *sale, final bool) {
	if late || s.facts != 0 {
		t = s.saleOfReceipt(id)
	}
	if t == nil {
		h, _, r, ok := s.lookup(id)
		if !ok {
			return nil, false
		}
		if r.status != StatusConfirmed {
			s.refuse(CodeReservationNotConfirmed, h)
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
	s.answer.Code = CodeReturnPeriodOver
	s.showSale(t)
	return true
}

// droppedRecord reports whether there was a record with the id of a reservation.
func (s *data) droppedRecord(id ReservationID) bool {
	return id.Shard == s.cfg.Shard && s.records.forgot(id.Seq)
}

func (s *State) saleOfRecord(id ReservationID, h handle) *sale {
	p := s.records.edit(h.slot)
	r := &p.records[h.at]
	t := &s.sale
	t.id, t.record, t.late, t.buyer, t.base, t.place, t.moves, t.last = id, h, false, p.buyerOf(r), p.base, uint8(h.at), &p.moves, nil
	t.made, t.sold, t.part = p.created(r), r.ended, r.flags&recordPart != 0
	t.revision, t.away = p.revision(r), r.flags&recordAway != 0
	t.ended = p.moves.lastShipped(t.place, p.base, r.ended)
	t.n = int(r.lines)
	for i := range t.all() {
		l := p.line(r, i)
		away := s.stock.away(l.bucket, l.units, r.ended, p.moves.of(t.place, i))
		t.lines[i] = saleLine{bucket: l.bucket, units: &l.units, purchase: &l.purchase, away: away}
	}
	return t
}

// saleOfReceipt returns nil if there is a record, or no receipt.
func (s *State) saleOfReceipt(id ReservationID) *sale {
	if !s.droppedRecord(id) {
		return nil
	}
	page, at, ok := s.receipts.find(id.Seq)
	if !ok {
		return nil
	}
	p := s.receipts.edit(page)
	r := &p.receipts[at]
	t := &s.sale
	t.id, t.late, t.buyer, t.base, t.place, t.moves, t.last = id, true, r.buyer, p.base, r.place, &p.moves, &p.lastEnded
	t.made, t.sold, t.part = p.createdAt(r), p.endedAt(r), r.part
	t.revision, t.away = uint64(r.revision), r.away
	t.ended = p.moves.lastShipped(t.place, p.base, t.sold)
	t.n = int(r.lines)
	for i := range t.all() {
		l := &p.lines[int(r.first)+i]
		t.lines[i] = saleLine{bucket: l.bucket, units: &l.units, away: s.stock.away(l.bucket, l.units, p.endedAt(r), p.moves.of(t.place, i))}
	}
	return t
}

func (t *sale) all() []saleLine { return t.lines[:t.n] }

// inHouse reports whether some units have not left.
func (t *sale) inHouse() bool {
	return slices.ContainsFunc(t.all(), func(l saleLine) bool { return Quantity(*l.units) > l.away })
}

// mark is move.order of the sale.
func (t *sale) mark() uint8 {
	if at, _ := t.moves.search(t.place, 0); at < len(*t.moves) && (*t.moves)[at].place == t.place {
		return (*t.moves)[at].order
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
		lines[i] = Line{s.stock.at(l.bucket).sku(), Quantity(*l.units)}
	}
	v := &s.answer.Reservation
	*v = Reservation{ID: t.id, Status: StatusConfirmed, Lines: lines}
	s.showMoves(*t.moves, t.place, lines)
	if s.facts == 0 {
		v.Backordered = nil
		return
	}
	v.Created, v.Expires, v.Ended, v.Revision, v.Shipped = t.made, t.sold, t.sold, t.revision, s.movedLines[0][:0]
	for i, l := range t.all() {
		v.Shipped = lines[i].addTo(v.Shipped, s.stock.shipped(l.bucket, *l.units, t.sold, t.moves.of(t.place, i)))
	}
}

// move returns what became of a line, for writing. It is valid until the next call.
func (s *State) move(t *sale, line int) *move {
	before := len(*t.moves)
	m := t.moves.edit(t.place, line)
	s.receipts.moves += len(*t.moves) - before
	return m
}

// showMoves adds to the answer's reservation what was shipped and returned of its lines, and what has not come.
func (s *State) showMoves(all moves, place uint8, lines []Line) {
	if len(all) == 0 {
		return
	}
	v := &s.answer.Reservation
	v.Shipped, v.Returned, v.Backordered = s.movedLines[0][:0], s.movedLines[1][:0], s.movedLines[2][:0]
	v.Ready = all.readyAt(place)
	for i, l := range lines {
		m := all.of(place, i)
		v.Shipped = l.addTo(v.Shipped, m.shipped)
		v.Returned = l.addTo(v.Returned, m.returned)
		v.Backordered = l.addTo(v.Backordered, m.backordered)
	}
}

// addTo adds a line with so many units of the same SKU, if there are any.
func (l Line) addTo(lines []Line, units uint32) []Line {
	if units > 0 {
		lines = append(lines, Line{l.SKU, Quantity(units)})
	}
	return lines
}
