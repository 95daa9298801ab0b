package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A reservation that is sold while it lacks units is a pre-order:
//
//   - What has not come can't have left, and an order goes out as a whole. So all its lines count as sold when its last unit has come:
//     for what leaves with all that was sold before a time, and for the time for returns.
//   - An event tells then that it can go out.
//   - Its receipt stays for as long as it lacks units, however long that is.

// sellAhead makes a pre-order of a sale that lacks units.
func (s *State) sellAhead(t *sale) {
	s.markAhead(t)
	for i, l := range t.all() {
		s.claim(allocator.MessageSoldAhead, l.bucket, t.id.Seq, t.lacking(i))
	}
}

// markAhead is sellAhead without the tickets.
func (s *State) markAhead(t *sale) {
	if t.lacks() < 0 {
		return
	}
	for i, l := range t.all() {
		m := s.move(t, i)
		m.All, m.Order, m.Ready = s.stock.leftWithAll(l.bucket, t.sold, *m), m.Order|records.OrderAhead, records.NotYet
		s.stock.backlogOf(l.bucket).house += allocator.Quantity(*l.units) - l.away
	}
}

// lacking is how many units of a line have not come.
func (t *sale) lacking(line int) allocator.Quantity {
	return allocator.Quantity(t.moves.Of(t.place, line).Backordered)
}

// lacks finds a line of which units have not come; -1: there is none.
func (t *sale) lacks() int {
	for i := range t.n {
		if t.lacking(i) > 0 {
			return i
		}
	}
	return -1
}

// lineOfTicket finds the line of a SKU in what is held or sold; nil: there is none any more.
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

// fill gives a reservation units that have come, and returns how many of them it needed.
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

// noteReady is for a sale that may be a pre-order which lacks nothing any more.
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

// lessInHouse is for a line of which units are about to leave, or to be for sale again. Who gives up units gives up first
// what has not come. What leaves is what was there: more than that is believed, and the next delivery pays for it. noteReady must follow.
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

// tellReady adds the events of pre-orders that lack nothing any more, and of which something is to go out. That uses s.answer.
func (s *State) tellReady() {
	for _, id := range s.ready {
		t, _ := s.findSale(id, true)
		if t.inHouse() && t.lacks() < 0 { // an exchange may have taken others that it lacks
			s.newAnswer()
			s.showSale(t)
			s.tellAnswer(allocator.EventReady)
		}
	}
	s.ready = s.ready[:0]
}

// waitsForUnits reports whether a page has the receipt of a pre-order for which units may still come.
func (s *data) waitsForUnits(p *records.ReceiptPage) bool {
	return s.facts != 0 && slices.ContainsFunc(p.Moves, func(m records.Move) bool {
		if m.Backordered == 0 {
			return false
		}
		at, _ := p.Search(m.Place)
		return !s.stock.at(p.LinesOf(&p.Receipts[at])[m.Line].Bucket).policy.Deleted
	})
}

// marked is a line with backordered units.
type marked struct {
	seq    uint64
	sold   bool
	at     allocator.Millis // when, if so
	bucket uint32
}

// beginBacklogs gives tickets to all lines that were marked before BeginFacts. Their marks never fell, so most are served at once.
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

// allMarked lists them by the time of their sale.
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
