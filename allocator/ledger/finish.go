package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// lookup finds a reservation by its id. If there is none, it sets the answer and
// ok is false.
func (s *State) lookup(id allocator.ReservationID) (h records.Handle, p *records.Page, r *records.Record, ok bool) {
	if id.Shard == s.cfg.Shard {
		h, ok = s.records.ByID(id.Seq)
	}
	if ok {
		p, r = s.records.At(h)
		ok = r.Kind == allocator.KindReserve
	}
	if ok {
		return h, p, r, true
	}
	s.answer.Code = allocator.CodeReservationNotFound
	if t := s.soldBefore(id); t != nil {
		s.answer.Code = allocator.CodeReservationConfirmed
		s.showSale(t)
	}
	return h, p, r, false
}

// soldBefore is a sale that has only a receipt; nil: there is none, or only returns and shipments go by it.
func (s *State) soldBefore(id allocator.ReservationID) *sale {
	if s.facts == 0 {
		return nil
	}
	return s.saleOfReceipt(id)
}

// show adds the current state of a reservation to the answer.
func (s *State) show(h records.Handle) {
	p, r := s.records.At(h)
	v := &s.answer.Reservation
	*v = allocator.Reservation{
		ID: allocator.ReservationID{Shard: s.cfg.Shard, Seq: p.Seq(h.At)}, Status: r.Status, Lines: s.linesOf(p, r),
		Created: p.Created(r), Expires: p.Expires(h.At), Ended: r.Ended, Revision: p.Revision(r),
	}
	v.BuyerID, v.Reference = p.TextsOf(r)
	s.showMoves(p.Moves, uint8(h.At), v.Lines)
	if s.facts == 0 || r.Status != allocator.StatusConfirmed {
		return
	}
	v.Shipped = s.movedLines[0][:0]
	for i, line := range v.Lines {
		l := p.Line(r, i)
		v.Shipped = addUnits(v.Shipped, line.SKU, s.stock.shipped(l.Bucket, l.Units, r.Ended, p.Moves.Of(uint8(h.At), i)))
	}
}

// linesOf returns the lines of a record, in s.lines.
func (s *State) linesOf(p *records.Page, r *records.Record) []allocator.Line {
	lines := s.lines[:r.Lines]
	for i := range lines {
		l := p.Line(r, i)
		lines[i] = allocator.Line{SKU: s.stock.at(l.Bucket).sku(), Quantity: allocator.Quantity(l.Units)}
	}
	return lines
}

func (s *State) refuse(code allocator.Code, h records.Handle) {
	s.answer.Code = code
	s.show(h)
}

// replayed answers a command that was done before.
func (s *State) replayed(h records.Handle) {
	s.answer.Replayed = true
	s.show(h)
}

// chooseOf is choose for a reservation.
func (s *State) chooseOf(h records.Handle, asked []allocator.Line) ([]planned, bool) {
	p, r := s.records.At(h)
	lines, ok := s.choose(s.linesOf(p, r), asked)
	if !ok {
		s.show(h)
	}
	for i := range lines {
		lines[i].bucket = p.Line(r, i).Bucket
	}
	return lines, ok
}

// choose puts the quantities that a command names into s.plan, in the order of
// the lines of a reservation that has these units; without any it takes all of
// them. It refuses quantities beyond that.
func (s *State) choose(has, asked []allocator.Line) ([]planned, bool) {
	lines := s.plan[:len(has)]
	for i := range lines {
		lines[i] = planned{Line: has[i], known: true}
		if len(asked) != 0 {
			lines[i].Quantity = 0
		}
	}
	for _, a := range asked {
		i := lineOf(lines, a.SKU)
		units := allocator.Quantity(0)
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
func (s *State) exceeds(asked allocator.Line, has allocator.Quantity) {
	s.answer.Code = allocator.CodeLinesExceedReservation
	s.explain(asked.SKU, asked.Quantity, has)
}

// lineOf finds the line of a SKU, or -1.
func lineOf(lines []planned, sku allocator.SKU) int {
	for i := range lines {
		if lines[i].SKU == sku {
			return i
		}
	}
	return -1
}

// confirm sells what a reservation holds, or a part of it.
func (s *State) confirm(v *allocator.Confirm) {
	if t := s.soldBefore(v.ID); t != nil {
		s.confirmAgain(t, v)
		return
	}
	h, p, r, ok := s.lookup(v.ID)
	if !ok {
		return
	}
	switch {
	case r.Status == allocator.StatusCanceled:
		s.refuse(allocator.CodeReservationCanceled, h)
		return
	case r.Status == allocator.StatusWaiting:
		s.refuse(allocator.CodeReservationWaiting, h)
		return
	case r.Status == allocator.StatusConfirmed && s.facts != 0:
		s.confirmAgain(s.saleOfRecord(v.ID, h), v)
		return
	case v.IfMatch != 0 && v.IfMatch != max(1, p.Revision(r)):
		s.refuse(allocator.CodePreconditionFailed, h)
		return
	case r.Status == allocator.StatusConfirmed:
		s.replayed(h)
		return
	}
	lines, ok := s.chooseOf(h, v.Lines)
	if !ok {
		return
	}
	if r.Status == allocator.StatusExpired {
		s.retake(h, lines, v.Left)
		return
	}
	page := s.records.Edit(h.Slot)
	r = &page.Records[h.At]
	s.notePart(page, r, lines)
	for i := range lines {
		l := page.Line(r, i)
		sold := lines[i].Quantity
		s.stock.move(l.Bucket, accountReserved, accountCommitted, sold)
		s.putBack(l, accountReserved, allocator.Quantity(l.Units)-sold, sold)
		s.handBack(l.Bucket, s.giveUp(&page.Moves, uint8(h.At), i, allocator.Quantity(l.Units)-sold, sold))
		l.Units = uint32(sold)
	}
	s.end(h, allocator.StatusConfirmed)
}

// confirmAgain repeats the answer to the confirmation of a sale. It refuses one that names other lines than were sold, and one of
// which everything has come back: who gets a 200 takes the money. After an exchange only a larger one can be told from the first.
func (s *State) confirmAgain(t *sale, v *allocator.Confirm) {
	asked := v.Lines
	s.showSale(t)
	left, named, others, exact := false, 0, t.part && len(asked) == 0, t.mark()&records.OrderExchanged == 0
	for i, l := range t.all() {
		sold := allocator.Quantity(*l.units + t.moves.Of(t.place, i).Returned)
		at := slices.IndexFunc(asked, func(a allocator.Line) bool { return a.SKU == s.stock.at(l.bucket).sku() })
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
		s.answer.Code = allocator.CodeReservationCanceled
	case others || named < len(asked):
		s.answer.Code = allocator.CodeReservationConfirmed
	default:
		s.answer.Replayed = true
	}
}

// notePart notes that a reservation sells less than it holds.
func (s *State) notePart(p *records.Page, r *records.Record, sold []planned) {
	for i := range sold {
		if s.facts != 0 && sold[i].Quantity < allocator.Quantity(p.Line(r, i).Units) {
			r.Flags |= records.FlagPart
		}
	}
}

// end finishes a reservation and adds it to the answer.
func (s *State) end(h records.Handle, status allocator.Status) {
	s.records.Finish(h, status, s.clock.now)
	if p := s.records.Page(h.Slot); status == allocator.StatusConfirmed && len(p.Moves) > 0 && s.facts != 0 {
		s.sellAhead(s.saleOfRecord(allocator.ReservationID{Shard: s.cfg.Shard, Seq: p.Seq(h.At)}, h))
	}
	s.event = allocator.EventKind(status)
	s.show(h)
}

// putBack makes units of a line available again. rest is how many of the line's
// units still count for its buyer.
func (s *State) putBack(l *records.Held, from account, q, rest allocator.Quantity) {
	if q != 0 {
		s.stock.move(l.Bucket, from, accountAvailable, q)
		if l.Purchase != 0 {
			s.purchases.sub(l.Purchase, q)
		}
	}
	if rest == 0 {
		l.Purchase = 0
	}
}

// retake sells an expired reservation if all limits allow it. If only units are
// missing, a transfer may bring them. A final refusal is recorded: a delayed
// duplicate must not sell what the client believes to be lost.
func (s *State) retake(h records.Handle, lines []planned, left allocator.Left) {
	p, r := s.records.At(h)
	buyer := p.BuyerOf(r)
	allowed, paused := r.Flags&records.FlagRefused == 0, (*planned)(nil)
	for i := range lines {
		if l := &lines[i]; l.Quantity != 0 {
			b := s.stock.at(l.bucket)
			s.stock.countBeside(l, lines)
			resumes := s.facts != 0 && !b.policy.Deleted
			allowed = allowed && b.policy.LateConfirm == allocator.LateConfirmRetake && (!s.paused(b) || resumes) &&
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
		s.refuse(allocator.CodeSKUPaused, h)
		s.answer.SKU = paused.SKU
		return
	}
	if !allowed || len(s.answer.Shortages) > 0 {
		s.refuse(allocator.CodeReservationExpired, h)
		if s.finalize(left) {
			s.records.Edit(h.Slot).Records[h.At].Flags |= records.FlagRefused
		}
		return
	}
	p = s.records.Edit(h.Slot)
	r = &p.Records[h.At]
	s.notePart(p, r, lines)
	for i := range lines {
		l := p.Line(r, i)
		*l = records.Held{Bucket: l.Bucket}
		if lines[i].Quantity != 0 {
			*l = s.take(&lines[i], &buyer, accountCommitted)
			s.noteBackordered(&p.Moves, uint8(h.At), i, lines[i].backordered)
		}
	}
	s.records.Retaken++
	s.end(h, allocator.StatusConfirmed)
}

func (s *State) cancel(id allocator.ReservationID) {
	h, _, r, ok := s.lookup(id)
	if !ok {
		return
	}
	switch {
	case r.Status == allocator.StatusConfirmed:
		s.refuse(allocator.CodeReservationConfirmed, h)
	case r.Status == allocator.StatusExpired && s.facts != 0: // else a late payment could still sell it
		s.end(h, allocator.StatusCanceled)
		s.records.EndedBy[allocator.StatusCanceled]-- // it ended before
		s.answer.Replayed = true
	case r.Status == allocator.StatusCanceled, r.Status == allocator.StatusExpired:
		s.replayed(h)
	case r.Status == allocator.StatusWaiting:
		s.stopWaiting(h, allocator.StatusCanceled)
		s.event = allocator.EventUnlisted
		s.show(h)
	default:
		s.putBackAll(h)
		s.end(h, allocator.StatusCanceled)
	}
}

// putBackAll makes all units of an open reservation available again. Its lines
// keep their quantities, for display and for a late confirm.
func (s *State) putBackAll(h records.Handle) {
	page := s.records.Edit(h.Slot)
	r := &page.Records[h.At]
	for i := range int(r.Lines) {
		l := page.Line(r, i)
		s.putBack(l, accountReserved, allocator.Quantity(l.Units), 0)
		s.handBack(l.Bucket, s.giveUp(&page.Moves, uint8(h.At), i, allocator.Quantity(l.Units), 0))
	}
}

func (s *State) extend(v *allocator.Extend) {
	h, p, r, ok := s.lookup(v.ID)
	if !ok {
		return
	}
	if r.Status != allocator.StatusReserved {
		s.refuse(notOpen[r.Status], h)
		return
	}
	for i := range int(r.Lines) {
		l := p.Line(r, i)
		b := s.stock.at(l.Bucket)
		if limit := maxExtension(&b.policy); l.Units != 0 && v.TTL > limit {
			s.refuse(allocator.CodeTTLLimitExceeded, h)
			s.explain(b.sku(), allocator.Quantity(v.TTL), 0)
			s.answer.Limit = allocator.Quantity(limit)
			return
		}
	}
	if s.holdLonger(h, v.TTL) {
		s.event = allocator.EventExtended
	}
	s.show(h)
}

// holdLonger has an open reservation live for some time from now, or for as long as its SKUs allow. It reports whether that is longer
// than before. A refusal would be wrong for a repetition that comes later.
func (s *State) holdLonger(h records.Handle, ttl allocator.Millis) bool {
	p, r := s.records.At(h)
	until := s.clock.now + ttl
	for i := range int(r.Lines) {
		if l := p.Line(r, i); l.Units != 0 && s.stock.at(l.Bucket).policy.MaxHold != 0 {
			until = min(until, p.Created(r)+s.stock.at(l.Bucket).policy.MaxHold)
		}
	}
	if until <= p.Expires(h.At) {
		return false
	}
	s.records.Extend(h, until)
	return true
}
