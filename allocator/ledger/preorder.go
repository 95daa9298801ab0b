package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A reservation that is confirmed while it has backordered units is a pre-order. It is unfilled until its last unit
// arrives.
//
//   - Units that have not arrived cannot have shipped, and an order ships as a whole. All lines of a pre-order
//     therefore count as sold when its last unit arrives. That time applies to the shipment cutoff and to the
//     return window.
//   - At that time, an event reports that the order is ready to ship.
//   - The receipt of a pre-order is kept for as long as the pre-order is unfilled.

// createPreorder turns a sale with backordered units into a pre-order, and requests a ticket for each backordered
// line. It has no effect on other sales.
func (s *State) sellAhead(t *sale) {
	s.markAhead(t)
	for i, l := range t.all() {
		s.claim(allocator.MessageSoldAhead, l.bucket, t.id.Seq, t.lacking(i))
	}
}

// markAsPreorder marks all lines of a sale as waiting for units, if any line has backordered units. It requests no
// tickets.
func (s *State) markAhead(t *sale) {
	if t.lacks() < 0 {
		return
	}
	for i, l := range t.all() {
		m := s.move(t, i)
		m.All = s.stock.leftWithAll(l.bucket, t.sold, *m)
		m.Order |= records.OrderAhead
		m.Ready = records.NotYet
		s.stock.backlogOf(l.bucket).house += allocator.Quantity(*l.units) - l.away
	}
}

// backorderedUnits returns the number of a line's units that have not arrived.
func (t *sale) lacking(line int) allocator.Quantity {
	return allocator.Quantity(t.moves.Of(t.place, line).Backordered)
}

// firstBackorderedLine returns the index of the first line with backordered units, or -1 if there is none.
func (t *sale) lacks() int {
	for i := range t.n {
		if t.lacking(i) > 0 {
			return i
		}
	}
	return -1
}

// findLineForTicket returns the open or confirmed reservation with sequence number seq, and the index of its line
// for a bucket. It returns nil if the reservation has ended otherwise, was purged, or has no such line.
func (s *State) lineOfTicket(no uint32, seq uint64) (t *sale, line int) {
	id := allocator.ReservationID{Shard: s.cfg.Shard, Seq: seq}
	if h, ok := s.records.ByID(seq); !ok {
		t = s.saleOfReceipt(id)
	} else if _, r := s.records.At(h); r.Status == allocator.StatusReserved || r.Status == allocator.StatusConfirmed {
		t = s.saleOfRecord(id, h)
	}
	if t != nil {
		if line = slices.IndexFunc(t.all(), func(l saleLine) bool { return l.bucket == no }); line >= 0 {
			return t, line
		}
	}
	return nil, 0
}

// fillBackorder gives units that have arrived to a reservation's backordered line, and returns how many of them the
// line needed.
func (s *State) fill(no uint32, seq uint64, units allocator.Quantity) allocator.Quantity {
	t, i := s.lineOfTicket(no, seq)
	if t == nil || t.lacking(i) == 0 {
		return 0
	}
	units = min(units, t.lacking(i))
	s.noteBackordered(t.moves, t.place, i, t.lacking(i)-units)
	s.noteReady(t)
	return units
}

// markPreorderReadyIfFilled marks a pre-order as ready to ship if it no longer has backordered units, and queues
// its event. It has no effect on other sales.
func (s *State) noteReady(t *sale) {
	if !t.moves.Of(t.place, 0).Waits() || t.lacks() >= 0 {
		return
	}
	for i, l := range t.all() {
		m := s.move(t, i)
		s.stock.backlogOf(l.bucket).house -= allocator.Quantity(*l.units) - s.stock.away(l.bucket, *l.units, t.sold, *m)
		m.Ready = max(s.clock.now, 1)
	}
	if t.last != nil {
		*t.last = max(*t.last, s.clock.now)
	}
	s.ready = append(s.ready, t.id)
}

// reducePreorderUnshipped updates line i of an unfilled pre-order before some of its units are shipped or released.
// The caller must call markPreorderReadyIfFilled afterwards.
//
// Released units reduce the backordered units first. Units that leave the warehouse reduce the in-stock units
// first. A shipment of more units than have arrived is accepted, and the next restock covers the difference.
func (s *State) lessInHouse(t *sale, i int, units allocator.Quantity, leave bool) {
	l := &t.lines[i]
	if !t.moves.Of(t.place, i).Waits() {
		return
	}
	s.stock.backlogOf(l.bucket).house -= units
	late := min(units, t.lacking(i))
	if leave {
		late = max(0, units-(allocator.Quantity(*l.units)-l.away-t.lacking(i)))
		s.promise(l.bucket, -late)
	} else {
		s.handBack(l.bucket, late)
	}
	s.noteBackordered(t.moves, t.place, i, t.lacking(i)-late)
}

// emitPreorderReadyEvents emits an event for each pre-order that was just filled and has units to ship. It
// overwrites s.result.
func (s *State) tellReady() {
	for _, id := range s.ready {
		t, _ := s.findSale(id, true)
		if t.inHouse() && t.lacks() < 0 { // An exchange may have added other backordered units.
			s.newAnswer()
			s.showSale(t)
			s.tellAnswer(allocator.EventReady)
		}
	}
	s.ready = s.ready[:0]
}

// hasUnfilledPreorder reports whether a page has the receipt of a pre-order for which units may still arrive.
func (s *data) waitsForUnits(p *records.ReceiptPage) bool {
	return s.facts != 0 && slices.ContainsFunc(p.Moves, func(m records.Move) bool {
		if m.Backordered == 0 {
			return false
		}
		at, _ := p.Search(m.Place)
		return !s.stock.at(p.LinesOf(&p.Receipts[at])[m.Line].Bucket).policy.Deleted
	})
}

// backorderedLine identifies a reservation line that has backordered units.
type marked struct {
	seq    uint64
	sold   bool
	at     allocator.Millis // Meaningful only if confirmed is true.
	bucket uint32
}

// issueTicketsForLegacyBackorders gives tickets to all lines that were backordered before format 5 was enabled.
// Older formats did not reduce a line's backordered units when stock arrived, so most of these tickets are served
// at once.
func (s *State) beginBacklogs() {
	promised := make([]allocator.Quantity, s.stock.buckets.Len())
	for _, l := range s.allMarked() {
		t, i := s.lineOfTicket(l.bucket, l.seq)
		if !l.sold {
			s.claim(allocator.MessageHeldAhead, l.bucket, l.seq, t.lacking(i))
		} else if !t.moves.Of(t.place, i).Waits() {
			for j, line := range t.all() {
				s.noteBackordered(t.moves, t.place, j, min(t.lacking(j), allocator.Quantity(*line.units)-line.away))
			}
			s.sellAhead(t)
		}
		promised[l.bucket] += t.lacking(i)
	}
	for no, units := range promised {
		if b := s.stock.at(uint32(no)); !b.anchor {
			units += b.short
		}
		s.promise(uint32(no), units)
	}
}

// listBackorderedLines returns all lines with backordered units, sorted by the time of their sale.
func (s *data) allMarked() (all []marked) {
	for _, p := range s.records.All() {
		for i := range p.Moves {
			if m := p.Moves[i]; m.Backordered > 0 {
				r := &p.Records[m.Place]
				all = append(all, marked{p.Seq(int(m.Place)), r.Sold(), r.Ended, p.Line(r, int(m.Line)).Bucket})
			}
		}
	}
	for _, p := range s.records.Receipts.Pages {
		for _, m := range p.Moves {
			if m.Backordered > 0 {
				at, _ := p.Search(m.Place)
				r := &p.Receipts[at]
				all = append(all, marked{p.Seq(r), true, p.EndedAt(r), p.LinesOf(r)[m.Line].Bucket})
			}
		}
	}
	slices.SortFunc(all, func(a, b marked) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.seq, b.seq), cmp.Compare(a.bucket, b.bucket))
	})
	return all
}
