package allocator

import (
	"cmp"
	"slices"
)

// A reservation that is sold while it lacks units is a pre-order:
//
//   - What has not come can't have left, and an order goes out as a whole. So all its lines count as sold when its last unit has come:
//     for what leaves with all that was sold before a time, and for the time for returns.
//   - An event tells then that it can go out.
//   - Its receipt stays for as long as it lacks units, however long that is.

// notYet is move.ready of a pre-order that lacks units.
const notYet = maxMoment + 1

// sellAhead makes a pre-order of a sale that lacks units.
func (s *State) sellAhead(t *sale) {
	s.markAhead(t)
	for i, l := range t.all() {
		s.claim(MessageSoldAhead, l.bucket, t.id.Seq, t.lacking(i))
	}
}

// markAhead is sellAhead without the tickets.
func (s *State) markAhead(t *sale) {
	if t.lacks() < 0 {
		return
	}
	for i, l := range t.all() {
		m := s.move(t, i)
		m.all, m.order, m.ready = s.stock.leftWithAll(l.bucket, t.sold, *m), m.order|orderAhead, notYet
		s.stock.backlogOf(l.bucket).house += Quantity(*l.units) - l.away
	}
}

// lacking is how many units of a line have not come.
func (t *sale) lacking(line int) Quantity { return Quantity(t.moves.of(t.place, line).backordered) }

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
	id := ReservationID{s.cfg.Shard, seq}
	if h, ok := s.records.byID(seq); !ok {
		t = s.saleOfReceipt(id)
	} else if _, r := s.records.at(h); r.status == StatusReserved || r.status == StatusConfirmed {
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
func (s *State) fill(no uint32, seq uint64, units Quantity) Quantity {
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
	if !t.moves.of(t.place, 0).waits() || t.lacks() >= 0 {
		return
	}
	for i, l := range t.all() {
		m := s.move(t, i)
		s.stock.backlogOf(l.bucket).house -= Quantity(*l.units) - s.stock.away(l.bucket, *l.units, t.sold, *m)
		m.ready = max(s.clock.now, 1)
	}
	if t.last != nil {
		*t.last = max(*t.last, s.clock.now)
	}
	s.ready = append(s.ready, t.id)
}

// lessInHouse is for a line of which units are about to leave, or to be for sale again. Who gives up units gives up first
// what has not come. What leaves is what was there: more than that is believed, and the next delivery pays for it. noteReady must follow.
func (s *State) lessInHouse(t *sale, i int, units Quantity, leave bool) {
	l := &t.lines[i]
	if !t.moves.of(t.place, i).waits() {
		return
	}
	s.stock.backlogOf(l.bucket).house -= units
	late := min(units, t.lacking(i))
	if leave {
		late = max(0, units-(Quantity(*l.units)-l.away-t.lacking(i)))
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
			s.tellAnswer(EventReady)
		}
	}
	s.ready = s.ready[:0]
}

// waitsForUnits reports whether a page has the receipt of a pre-order for which units may still come.
func (s *data) waitsForUnits(p *receiptPage) bool {
	return s.facts != 0 && slices.ContainsFunc(p.moves, func(m move) bool {
		if m.backordered == 0 {
			return false
		}
		at, _ := p.search(m.place)
		return !s.stock.at(p.linesOf(&p.receipts[at])[m.line].bucket).policy.Deleted
	})
}

// marked is a line with backordered units.
type marked struct {
	seq    uint64
	sold   bool
	at     Millis // when, if so
	bucket uint32
}

// beginBacklogs gives tickets to all lines that were marked before BeginFacts. Their marks never fell, so most are served at once.
func (s *State) beginBacklogs() {
	promised := make([]Quantity, s.stock.buckets.n)
	for _, l := range s.allMarked() {
		t, i := s.lineOfTicket(l.bucket, l.seq)
		if !l.sold {
			s.claim(MessageHeldAhead, l.bucket, l.seq, t.lacking(i))
		} else if !t.moves.of(t.place, i).waits() {
			for j, line := range t.all() {
				s.noteBackordered(t.moves, t.place, j, min(t.lacking(j), Quantity(*line.units)-line.away))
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
	for _, p := range s.records.pages {
		for i := 0; p != nil && i < len(p.moves); i++ {
			if m := p.moves[i]; m.backordered > 0 {
				r := &p.records[m.place]
				all = append(all, marked{p.seq(int(m.place)), r.sold(), r.ended, p.line(r, int(m.line)).bucket})
			}
		}
	}
	for _, p := range s.receipts.pages {
		for _, m := range p.moves {
			if m.backordered > 0 {
				at, _ := p.search(m.place)
				r := &p.receipts[at]
				all = append(all, marked{p.seq(r), true, p.endedAt(r), p.linesOf(r)[m.line].bucket})
			}
		}
	}
	slices.SortFunc(all, func(a, b marked) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.seq, b.seq), cmp.Compare(a.bucket, b.bucket))
	})
	return all
}
