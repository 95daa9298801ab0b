package allocator

import (
	"cmp"
	"slices"
)

// A line that is sold while it lacks units is a pre-order:
//
//   - What has not come can't have left. So it does not leave with all that was sold before a time: each of its units counts as sold
//     when it has come.
//   - When the last unit of its reservation has come, an event tells that this can go out. The time for returns begins then.
//   - Its receipt stays for as long as it lacks units, however long that is.

// arrival says that a pre-order has got units.
type arrival struct {
	seq uint64
	at  Millis
	had uint32 // how many it has got until then, with those that have left
}

// sellAhead makes pre-orders of the lines of a sale that lack units.
func (s *State) sellAhead(t *sale) {
	for i := range t.all() {
		s.preorder(t, i)
	}
}

func (s *State) preorder(t *sale, i int) {
	l, lacks := &t.lines[i], t.lacking(i)
	if lacks == 0 {
		return
	}
	s.move(t, i).ahead = true
	s.stock.backlogOf(l.bucket).house += Quantity(*l.units) - l.away
	s.noteArrival(t, i, t.sold)
	s.claim(MessageSoldAhead, l.bucket, t.id.Seq, lacks)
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

func (s *State) noteArrival(t *sale, i int, at Millis) {
	m := t.moves.of(t.place, i)
	if had := *t.lines[i].units - m.backordered + m.back; had > m.shipped {
		l := s.stock.backlogOf(t.lines[i].bucket)
		l.come = append(l.come, arrival{seq: t.id.Seq, at: at, had: had})
	}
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
	if s.lackLess(t, i, units); t.moves.of(t.place, i).ahead {
		s.noteArrival(t, i, s.clock.now)
	}
	return units
}

// lackLess has a line lack fewer units.
func (s *State) lackLess(t *sale, i int, units Quantity) {
	s.noteBackordered(t.moves, t.place, i, t.lacking(i)-units)
	if m := t.moves.of(t.place, i); units == 0 || !m.ahead || m.backordered > 0 {
		return
	}
	m := s.move(t, i)
	m.ready = uint32(min(max(s.clock.now/1000, 1), 1<<32-1))
	if t.last != nil {
		*t.last = max(*t.last, m.readyAt())
	}
	if t.lacks() < 0 {
		s.ready = append(s.ready, t.id)
	}
}

// lessInHouse is for a line of which units are about to leave, or to be for sale again. Who gives up units gives up first
// what has not come. What leaves is what was there: more than that is believed, and the next delivery pays for it.
func (s *State) lessInHouse(t *sale, i int, units Quantity, leave bool) {
	l := &t.lines[i]
	if !t.moves.of(t.place, i).ahead {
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
	s.lackLess(t, i, late)
}

// tellReady adds the events of pre-orders that lack nothing any more, and of which something is to go out. That uses s.answer.
func (s *State) tellReady() {
	for _, id := range s.ready {
		t, _ := s.findSale(id, true)
		if slices.ContainsFunc(t.all(), func(l saleLine) bool { return Quantity(*l.units) > l.away }) {
			s.answer.reset(s.clock.now)
			s.showSale(t)
			s.tellAnswer(EventReady)
		}
	}
	s.ready = s.ready[:0]
}

// shipCome has the units of pre-orders leave that had come before a time.
func (s *State) shipCome(no uint32, before Millis) {
	if s.stock.at(no).backlog == 0 {
		return
	}
	l := s.stock.backlogOf(no)
	for ; len(l.come) > 0 && l.come[0].at < before; l.come = l.come[1:] {
		t, i := s.lineOfTicket(no, l.come[0].seq)
		if t == nil {
			continue
		}
		line, m := &t.lines[i], t.moves.of(t.place, i)
		house := Quantity(*line.units) - line.away
		if line.take = min(Quantity(l.come[0].had)-Quantity(m.shipped), house-Quantity(m.backordered)); line.take > 0 {
			s.shipLine(t, i)
			s.move(t, i).all = line.take == house
		}
	}
}

// dropArrivals drops some of those whose sales are forgotten: not every shop tells what has left.
func (s *State) dropArrivals(no uint32) {
	for range pageRecords {
		b := s.stock.at(no)
		if b.backlog == 0 {
			return
		}
		come := s.stock.backlogs.at(b.backlog - 1).come
		if len(come) == 0 || !s.records.forgot(come[0].seq) || s.receipts.has(come[0].seq) {
			return
		}
		s.stock.backlogs.edit(b.backlog-1, s.stock.epoch).come = come[1:]
	}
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
		} else {
			s.noteBackordered(t.moves, t.place, i, min(t.lacking(i), Quantity(*t.lines[i].units)-t.lines[i].away))
			s.preorder(t, i)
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
