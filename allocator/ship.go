package allocator

// What is shipped leaves the books of the shard that sold it. The SKU's anchor, which answers for what is in
// the house, hears of it by message: each says by how much the total has changed. There is at most one
// for a SKU on its way, so that a shard that can't be reached does not fill the outbox.

// ship has sold units of a reservation leave the house: what it names, or all that are left.
func (s *State) ship(v *Ship) (final bool) {
	s.startReceipts()
	if s.droppedRecord(v.ID) && s.receipts.dropped(v.ID.Seq) {
		return s.shipForgotten(v)
	}
	t, final := s.findSale(v.ID, true)
	if t == nil || s.facts == 0 && s.periodOver(t) {
		return final
	}
	if !s.chooseShipped(t, v.Lines) {
		s.showSale(t)
		return false
	}
	shipped := false
	for i, l := range t.all() {
		shipped = shipped || l.take > 0
		s.shipLine(t, i)
		s.reportGone(l.bucket, notBefore(t.sold, v.At))
	}
	s.noteReady(t)
	s.showSale(t)
	switch {
	case !shipped && v.Key == Key{}:
		s.answer.Replayed = true
	case !shipped:
	case t.late:
		s.tellLate(EventShippedLate, t.id, s.taken(t))
	default:
		s.event = EventShipped
	}
	return true
}

// chooseShipped notes what a command ships of each line. Of a line that has left with everything, a parcel tells nothing new.
func (s *State) chooseShipped(t *sale, asked []Line) bool {
	if i := t.lacks(); i >= 0 && len(asked) == 0 && s.facts != 0 { // else a repetition would ship what has come since
		s.answer.Code = CodeReservationBackordered
		s.explain(s.stock.at(t.lines[i].bucket).sku(), t.lacking(i), 0)
		return false
	}
	has := s.lines[:t.n]
	known := func(i int) bool {
		return s.facts != 0 && s.stock.leftWithAll(t.lines[i].bucket, t.sold, t.moves.of(t.place, i))
	}
	for i, l := range t.all() {
		if has[i] = (Line{s.stock.at(l.bucket).sku(), Quantity(*l.units)}); !known(i) {
			has[i].Quantity -= l.away
		}
	}
	chosen, ok := s.choose(has, asked)
	for i := range chosen {
		if t.lines[i].take = chosen[i].Quantity; known(i) {
			t.lines[i].take = 0
		}
	}
	return ok
}

func (s *State) shipLine(t *sale, i int) {
	l := &t.lines[i]
	if l.take == 0 {
		return
	}
	s.lessInHouse(t, i, l.take, true)
	s.stock.leave(l.bucket, accountCommitted, l.take)
	s.stock.edit(l.bucket).shipping = true
	m := s.move(t, i)
	m.shipped += uint32(l.take)
	m.at = uint32((s.clock.now - t.base + 999) / 1000)
	if t.last != nil {
		*t.last = max(*t.last, t.base+Millis(m.at)*1000)
	}
}

// reportGone tells how much of a SKU has left the house, and when; 0: now. At its anchor that is an event, and else a message
// to that.
func (s *State) reportGone(no uint32, at Millis) {
	b := s.stock.at(no)
	change := b.gone - b.told
	if b.policy.Deleted || b.telling && s.facts == 0 {
		return
	}
	if change != 0 {
		s.stock.edit(no).told = b.gone
	}
	switch {
	case b.anchor && change != 0:
		s.goods(EventSKUShipped, no, -change, at, "")
	case b.anchor:
	case s.facts != 0:
		s.noteGone(no, change, s.whenOf(at))
	case change != 0:
		s.tellGone(no, outboxEntry{kind: MessageGone, bucket: no, quantity: change})
	}
}

// noteGone keeps what the anchor is to be told, and tells it one time after the other.
func (s *State) noteGone(no uint32, change Quantity, at Millis) {
	if change != 0 {
		s.stock.journalOf(no).add(at, change)
	}
	for !s.stock.at(no).telling && len(s.stock.bookings(no)) > 0 {
		j := s.stock.journalOf(no)
		next := j.all[0]
		if j.all = j.all[1:]; next.units != 0 {
			s.tellGone(no, outboxEntry{kind: MessageLeft, bucket: no, quantity: next.units, ticket: uint64(next.at)})
		}
	}
}

func (s *State) tellGone(no uint32, l outboxEntry) {
	b := s.stock.edit(no)
	b.telling = true
	s.toAnchor(b).push(l)
}

// hearGone takes a message of reportGone at the anchor.
func (s *State) hearGone(no uint32, change Quantity, at Millis) {
	if s.startReceipts(); at != 0 {
		s.beginFacts()
	}
	b := s.stock.edit(no)
	b.elsewhere, b.shipping = b.elsewhere+change, true
	s.goods(EventSKUShipped, no, -change, at, "")
}

// shipSold has all units of a SKU leave the house that this shard sold before a time. That is noted once for
// all: there may be millions of them.
func (s *State) shipSold(v *ShipSold) {
	no, known := s.stock.find(v.SKU)
	if !known {
		return // nothing was ever sold here
	}
	s.startReceipts()
	before := min(v.Before, s.clock.now) // what is sold from now on has not left
	q := s.unshipped(no, before)
	b := s.stock.edit(no)
	if before > s.receipts.settled {
		q += b.forgotten
		b.forgottenAway, b.forgotten = b.forgottenAway+b.forgotten, 0
	}
	b.shipping, b.shippedBefore = true, max(b.shippedBefore, before)
	s.stock.leave(no, accountCommitted, q)
	s.reportGone(no, notBefore(before, v.At))
}

// unshipped is what was sold of a SKU before a time and is in the house, without what is forgotten: all but pre-orders that lack units,
// and what was sold or has got its last unit since. So of the receipts only those since then are looked at, and none for a SKU of which
// nothing is left.
func (s *data) unshipped(no uint32, before Millis) Quantity {
	b := s.stock.at(no)
	rest := s.stock.mayHaveLeft(b) - b.forgotten
	stays := func(units uint32, sold Millis, m move) {
		if max(sold, m.ready) >= before && !m.waits() {
			rest -= Quantity(units) - s.stock.away(no, units, sold, m)
		}
	}
	for _, p := range s.records.pages { // their order differs between replicas, and does not matter
		for i := 0; rest > 0 && p != nil && (p.lastEnded >= before || b.backlog != 0) && i < p.count; i++ {
			for j, r := 0, &p.records[i]; r.sold() && j < int(r.lines); j++ {
				if l := p.line(r, j); l.bucket == no {
					stays(l.units, r.ended, p.moves.of(uint8(i), j))
				}
			}
		}
	}
	for _, p := range s.receipts.pages {
		for i := 0; rest > 0 && p.lastEnded >= before && i < len(p.receipts); i++ {
			r := &p.receipts[i]
			for j, l := range p.linesOf(r) {
				if l.bucket == no {
					stays(l.units, p.endedAt(r), p.moves.of(r.place, j))
				}
			}
		}
	}
	return rest
}
