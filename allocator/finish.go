package allocator

import "slices"

// lookup finds a reservation by its id. If there is none, it sets the answer and
// ok is false.
func (s *State) lookup(id ReservationID) (h handle, p *page, r *record, ok bool) {
	if id.Shard == s.cfg.Shard {
		h, ok = s.records.byID(id.Seq)
	}
	if ok {
		p, r = s.records.at(h)
		ok = r.kind == KindReserve
	}
	if ok {
		return h, p, r, true
	}
	s.answer.Code = CodeReservationNotFound
	if t := s.soldBefore(id); t != nil {
		s.answer.Code = CodeReservationConfirmed
		s.showSale(t)
	}
	return h, p, r, false
}

// soldBefore is a sale that has only a receipt; nil: there is none, or only returns and shipments go by it.
func (s *State) soldBefore(id ReservationID) *sale {
	if s.facts == 0 {
		return nil
	}
	return s.saleOfReceipt(id)
}

// show adds the current state of a reservation to the answer.
func (s *State) show(h handle) {
	p, r := s.records.at(h)
	v := &s.answer.Reservation
	*v = Reservation{
		ID: ReservationID{s.cfg.Shard, p.seq(h.at)}, Status: r.status, Lines: s.linesOf(p, r),
		Created: p.created(r), Expires: Millis(p.expires[h.at] &^ endedBit), Ended: r.ended, Revision: p.revision(r),
	}
	v.BuyerID, v.Reference = p.textsOf(r)
	s.showMoves(p.moves, uint8(h.at), v.Lines)
	if s.facts == 0 || r.status != StatusConfirmed {
		return
	}
	v.Shipped = s.movedLines[0][:0]
	for i, line := range v.Lines {
		l := p.line(r, i)
		v.Shipped = line.addTo(v.Shipped, s.stock.shipped(l.bucket, l.units, r.ended, p.moves.of(uint8(h.at), i)))
	}
}

// linesOf returns the lines of a record, in s.lines.
func (s *State) linesOf(p *page, r *record) []Line {
	lines := s.lines[:r.lines]
	for i := range lines {
		l := p.line(r, i)
		lines[i] = Line{s.stock.at(l.bucket).sku(), Quantity(l.units)}
	}
	return lines
}

func (s *State) refuse(code Code, h handle) {
	s.answer.Code = code
	s.show(h)
}

// replayed answers a command that was done before.
func (s *State) replayed(h handle) {
	s.answer.Replayed = true
	s.show(h)
}

// chooseOf is choose for a reservation.
func (s *State) chooseOf(h handle, asked []Line) ([]planned, bool) {
	p, r := s.records.at(h)
	lines, ok := s.choose(s.linesOf(p, r), asked)
	if !ok {
		s.show(h)
	}
	for i := range lines {
		lines[i].bucket = p.line(r, i).bucket
	}
	return lines, ok
}

// choose puts the quantities that a command names into s.plan, in the order of
// the lines of a reservation that has these units; without any it takes all of
// them. It refuses quantities beyond that.
func (s *State) choose(has, asked []Line) ([]planned, bool) {
	lines := s.plan[:len(has)]
	for i := range lines {
		lines[i] = planned{Line: has[i], known: true}
		if len(asked) != 0 {
			lines[i].Quantity = 0
		}
	}
	for _, a := range asked {
		i := lineOf(lines, a.SKU)
		units := Quantity(0)
		if i >= 0 {
			units = has[i].Quantity
		}
		if a.Quantity > units {
			s.exceeds(a, units)
			return nil, false
		}
		lines[i].Quantity = a.Quantity
	}
	return lines, true
}

// exceeds refuses a line for more than a reservation has.
func (s *State) exceeds(asked Line, has Quantity) {
	s.answer.Code = CodeLinesExceedReservation
	s.explain(asked.SKU, asked.Quantity, has)
}

// lineOf finds the line of a SKU, or -1.
func lineOf(lines []planned, sku SKU) int {
	for i := range lines {
		if lines[i].SKU == sku {
			return i
		}
	}
	return -1
}

// confirm sells what a reservation holds, or a part of it.
func (s *State) confirm(v *Confirm) {
	if t := s.soldBefore(v.ID); t != nil {
		s.confirmAgain(t, v)
		return
	}
	h, p, r, ok := s.lookup(v.ID)
	if !ok {
		return
	}
	switch {
	case r.status == StatusCanceled:
		s.refuse(CodeReservationCanceled, h)
		return
	case r.status == StatusWaiting:
		s.refuse(CodeReservationWaiting, h)
		return
	case r.status == StatusConfirmed && s.facts != 0:
		s.confirmAgain(s.saleOfRecord(v.ID, h), v)
		return
	case v.IfMatch != 0 && v.IfMatch != max(1, p.revision(r)):
		s.refuse(CodePreconditionFailed, h)
		return
	case r.status == StatusConfirmed:
		s.replayed(h)
		return
	}
	lines, ok := s.chooseOf(h, v.Lines)
	if !ok {
		return
	}
	if r.status == StatusExpired {
		s.retake(h, lines, v.Left)
		return
	}
	page := s.records.edit(h.slot)
	r = &page.records[h.at]
	s.notePart(page, r, lines)
	for i := range lines {
		l := page.line(r, i)
		sold := lines[i].Quantity
		s.stock.move(l.bucket, accountReserved, accountCommitted, sold)
		s.putBack(l, accountReserved, Quantity(l.units)-sold, sold)
		s.handBack(l.bucket, s.giveUp(&page.moves, uint8(h.at), i, Quantity(l.units)-sold, sold))
		l.units = uint32(sold)
	}
	s.end(h, StatusConfirmed)
}

// confirmAgain repeats the answer to the confirmation of a sale. It refuses one that names other lines than were sold, and one of
// which everything has come back: who gets a 200 takes the money. After an exchange only a larger one can be told from the first.
func (s *State) confirmAgain(t *sale, v *Confirm) {
	asked := v.Lines
	s.showSale(t)
	left, named, others, exact := false, 0, t.part && len(asked) == 0, t.mark()&orderExchanged == 0
	for i, l := range t.all() {
		sold := Quantity(*l.units + t.moves.of(t.place, i).returned)
		at := slices.IndexFunc(asked, func(a Line) bool { return a.SKU == s.stock.at(l.bucket).sku() })
		if left = left || *l.units > 0; at >= 0 {
			named++
			others = others || asked[at].Quantity > sold || exact && asked[at].Quantity < sold
		} else {
			others = others || exact && len(asked) > 0 && sold > 0
		}
	}
	others = others || v.IfMatch != 0 && v.IfMatch != max(1, t.revision)
	switch {
	case !left:
		s.answer.Code = CodeReservationCanceled
	case others || named < len(asked):
		s.answer.Code = CodeReservationConfirmed
	default:
		s.answer.Replayed = true
	}
}

// notePart notes that a reservation sells less than it holds.
func (s *State) notePart(p *page, r *record, sold []planned) {
	for i := range sold {
		if s.facts != 0 && sold[i].Quantity < Quantity(p.line(r, i).units) {
			r.flags |= recordPart
		}
	}
}

// end finishes a reservation and adds it to the answer.
func (s *State) end(h handle, status Status) {
	s.records.finish(h, status, s.clock.now)
	if p := s.records.pages[h.slot]; status == StatusConfirmed && len(p.moves) > 0 && s.facts != 0 {
		s.sellAhead(s.saleOfRecord(ReservationID{s.cfg.Shard, p.seq(h.at)}, h))
	}
	s.event = EventKind(status)
	s.show(h)
}

// putBack makes units of a line available again. rest is how many of the line's
// units still count for its buyer.
func (s *State) putBack(l *held, from account, q, rest Quantity) {
	if q != 0 {
		s.stock.move(l.bucket, from, accountAvailable, q)
		if l.purchase != 0 {
			s.purchases.sub(l.purchase, q)
		}
	}
	if rest == 0 {
		l.purchase = 0
	}
}

// retake sells an expired reservation if all limits allow it. If only units are
// missing, a transfer may bring them. A final refusal is recorded: a delayed
// duplicate must not sell what the client believes to be lost.
func (s *State) retake(h handle, lines []planned, left Left) {
	p, r := s.records.at(h)
	buyer := p.buyerOf(r)
	allowed, paused := r.flags&recordRefused == 0, (*planned)(nil)
	for i := range lines {
		if l := &lines[i]; l.Quantity != 0 {
			b := s.stock.at(l.bucket)
			s.stock.countBeside(l, lines)
			resumes := s.facts != 0 && !b.policy.Deleted
			allowed = allowed && b.policy.LateConfirm == LateConfirmRetake && (!s.paused(b) || resumes) &&
				!s.beyondBuyerLimit(l, &buyer, b)
			if s.paused(b) && paused == nil {
				paused = l
			}
			s.addShortage(l)
		}
	}
	if !allowed || paused != nil {
		s.answer.Shortages = s.answer.Shortages[:0]
	}
	if allowed && paused != nil { // the same may be sent again
		s.refuse(CodeSKUPaused, h)
		s.answer.SKU = paused.SKU
		return
	}
	if !allowed || len(s.answer.Shortages) > 0 {
		s.refuse(CodeReservationExpired, h)
		if s.finalize(left) {
			s.records.edit(h.slot).records[h.at].flags |= recordRefused
		}
		return
	}
	p = s.records.edit(h.slot)
	r = &p.records[h.at]
	s.notePart(p, r, lines)
	for i := range lines {
		l := p.line(r, i)
		*l = held{bucket: l.bucket}
		if lines[i].Quantity != 0 {
			*l = s.take(&lines[i], &buyer, accountCommitted)
			s.noteBackordered(&p.moves, uint8(h.at), i, lines[i].backordered)
		}
	}
	s.records.retaken++
	s.end(h, StatusConfirmed)
}

func (s *State) cancel(id ReservationID) {
	h, _, r, ok := s.lookup(id)
	if !ok {
		return
	}
	switch {
	case r.status == StatusConfirmed:
		s.refuse(CodeReservationConfirmed, h)
	case r.status == StatusExpired && s.facts != 0: // else a late payment could still sell it
		s.end(h, StatusCanceled)
		s.records.endedBy[StatusCanceled]-- // it ended before
		s.answer.Replayed = true
	case r.status == StatusCanceled, r.status == StatusExpired:
		s.replayed(h)
	case r.status == StatusWaiting:
		s.stopWaiting(h, StatusCanceled)
		s.event = EventUnlisted
		s.show(h)
	default:
		s.putBackAll(h)
		s.end(h, StatusCanceled)
	}
}

// putBackAll makes all units of an open reservation available again. Its lines
// keep their quantities, for display and for a late confirm.
func (s *State) putBackAll(h handle) {
	page := s.records.edit(h.slot)
	r := &page.records[h.at]
	for i := range int(r.lines) {
		l := page.line(r, i)
		s.putBack(l, accountReserved, Quantity(l.units), 0)
		s.handBack(l.bucket, s.giveUp(&page.moves, uint8(h.at), i, Quantity(l.units), 0))
	}
}

func (s *State) extend(v *Extend) {
	h, p, r, ok := s.lookup(v.ID)
	if !ok {
		return
	}
	if r.status != StatusReserved {
		s.refuse(notOpen[r.status], h)
		return
	}
	for i := range int(r.lines) {
		l := p.line(r, i)
		b := s.stock.at(l.bucket)
		if limit := b.policy.maxExtension(); l.units != 0 && v.TTL > limit {
			s.refuse(CodeTTLLimitExceeded, h)
			s.explain(b.sku(), Quantity(v.TTL), 0)
			s.answer.Limit = Quantity(limit)
			return
		}
	}
	if s.holdLonger(h, v.TTL) {
		s.event = EventExtended
	}
	s.show(h)
}

// holdLonger has an open reservation live for some time from now, or for as long as its SKUs allow. It reports whether that is longer
// than before. A refusal would be wrong for a repetition that comes later.
func (s *State) holdLonger(h handle, ttl Millis) bool {
	p, r := s.records.at(h)
	until := s.clock.now + ttl
	for i := range int(r.lines) {
		if l := p.line(r, i); l.units != 0 && s.stock.at(l.bucket).policy.MaxHold != 0 {
			until = min(until, p.created(r)+s.stock.at(l.bucket).policy.MaxHold)
		}
	}
	if uint64(until) <= p.expires[h.at] {
		return false
	}
	s.records.extend(h, until)
	return true
}
