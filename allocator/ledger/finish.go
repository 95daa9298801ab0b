package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// findReservationOrReject returns the record of a reservation. If there is no record, it sets a rejection and returns
// false.
func (s *State) lookup(
	id allocator.ReservationID,
) (h records.Handle, p *records.Page, r *records.Record, ok bool) {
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

// receiptOnlySale returns a sale whose record has been replaced by a receipt, or nil if there is no such sale. It
// always returns nil before format 5, where only returns and shipments use receipts.
func (s *State) soldBefore(id allocator.ReservationID) *sale {
	if s.facts == 0 {
		return nil
	}
	return s.saleOfReceipt(id)
}

// setReservationResult adds the current state of a reservation to the result.
func (s *State) show(h records.Handle) {
	p, r := s.records.At(h)
	v := &s.answer.Reservation
	*v = allocator.Reservation{
		ID:       allocator.ReservationID{Shard: s.cfg.Shard, Seq: p.Seq(h.At)},
		Status:   r.Status,
		Lines:    s.linesOf(p, r),
		Created:  p.Created(r),
		Expires:  p.Expires(h.At),
		Ended:    r.Ended,
		Revision: p.Revision(r),
	}
	v.BuyerID, v.Reference = p.TextsOf(r)
	s.showMoves(p.Moves, uint8(h.At), v.Lines)
	if s.facts == 0 || r.Status != allocator.StatusConfirmed {
		return
	}
	v.Shipped = s.movedLines[0][:0]
	for i, line := range v.Lines {
		l := p.Line(r, i)
		shipped := s.stock.shipped(l.Bucket, l.Units, r.Ended, p.Moves.Of(uint8(h.At), i))
		v.Shipped = addUnits(v.Shipped, line.SKU, shipped)
	}
}

// linesOf returns the lines of a record. The result uses s.lineBuf, so the next call overwrites it.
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

// setReplayResult marks the result as a replay, and adds the current state of the reservation.
func (s *State) replayed(h records.Handle) {
	s.answer.Replayed = true
	s.show(h)
}

// selectReservationUnits calls selectUnits for the lines of a reservation, and fills in their buckets.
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

// selectUnits returns the quantity that a command requests from each line of a reservation, in the order of the
// reservation's lines. An empty request selects all units. If the command requests more units than a line has,
// selectUnits sets a rejection and returns false. The result uses s.linePlanBuf.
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

// rejectExcessQuantity rejects a command that names more units of a SKU than the reservation has.
func (s *State) exceeds(asked allocator.Line, has allocator.Quantity) {
	s.answer.Code = allocator.CodeLinesExceedReservation
	s.explain(asked.SKU, asked.Quantity, has)
}

// indexOfSKU returns the index of a SKU's line, or -1 if there is no such line.
func lineOf(lines []planned, sku allocator.SKU) int {
	for i := range lines {
		if lines[i].SKU == sku {
			return i
		}
	}
	return -1
}

// confirm commits all or some of the units of a reservation, and releases the rest.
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

// replayConfirm sets the result for a confirmation of a reservation that is already confirmed. The result is
// normally a replay.
//
// It rejects a confirmation that names other quantities than were sold. After an exchange, the original quantities
// are unknown, so it rejects only larger ones. It also rejects the confirmation if all units have been returned,
// because a client that sees a success would capture the payment.
func (s *State) confirmAgain(t *sale, v *allocator.Confirm) {
	asked := v.Lines
	s.showSale(t)
	hasUnits := false
	numMatched := 0
	differs := t.part && len(asked) == 0
	neverExchanged := t.mark()&records.OrderExchanged == 0
	for i, l := range t.all() {
		sold := allocator.Quantity(*l.units + t.moves.Of(t.place, i).Returned)
		at := slices.IndexFunc(asked, func(a allocator.Line) bool { return a.SKU == s.stock.at(l.bucket).sku() })
		hasUnits = hasUnits || *l.units > 0
		if at >= 0 {
			numMatched++
			differs = differs || asked[at].Quantity > sold || neverExchanged && asked[at].Quantity < sold
		} else {
			differs = differs || neverExchanged && len(asked) > 0 && sold > 0
		}
	}
	differs = differs || v.IfMatch != 0 && v.IfMatch != max(1, t.revision)
	switch {
	case !hasUnits:
		s.answer.Code = allocator.CodeReservationCanceled
	case differs || numMatched < len(asked):
		s.answer.Code = allocator.CodeReservationConfirmed
	default:
		s.answer.Replayed = true
	}
}

// flagPartialConfirm sets records.FlagPart if a confirmation commits fewer units than the reservation has.
func (s *State) notePart(p *records.Page, r *records.Record, sold []planned) {
	for i := range sold {
		if s.facts != 0 && sold[i].Quantity < allocator.Quantity(p.Line(r, i).Units) {
			r.Flags |= records.FlagPart
		}
	}
}

// endReservation gives a reservation its final status and adds the reservation to the result. A confirmed
// reservation with backordered units becomes a pre-order.
func (s *State) end(h records.Handle, status allocator.Status) {
	s.records.Finish(h, status, s.clock.now)
	if p := s.records.Page(h.Slot); status == allocator.StatusConfirmed && len(p.Moves) > 0 && s.facts != 0 {
		s.sellAhead(s.saleOfRecord(allocator.ReservationID{Shard: s.cfg.Shard, Seq: p.Seq(h.At)}, h))
	}
	s.event = allocator.EventKind(status)
	s.show(h)
}

// releaseLineUnits makes q units of a line available again, and subtracts them from the per-buyer counter. rest is
// the number of the line's units that still count for the buyer.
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

// confirmExpired confirms an expired reservation by taking its units again, if the policies and limits allow that.
// If only units are missing, the result lists them, because a transfer may bring them. A final rejection is stored
// in the record, so that a delayed duplicate cannot sell units after the client has seen a failure.
func (s *State) retake(h records.Handle, lines []planned, left allocator.Left) {
	p, r := s.records.At(h)
	buyer := p.BuyerOf(r)
	allowed := r.Flags&records.FlagRefused == 0
	var paused *planned
	for i := range lines {
		if l := &lines[i]; l.Quantity != 0 {
			b := s.stock.at(l.bucket)
			s.stock.countBeside(l, lines)
			mayResume := s.facts != 0 && !b.policy.Deleted
			allowed = allowed && b.policy.LateConfirm == allocator.LateConfirmRetake && (!s.paused(b) || mayResume) &&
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
	if allowed && paused != nil { // This rejection is not final, so the client can retry.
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
	case r.Status == allocator.StatusExpired && s.facts != 0:
		// Cancel the expired reservation, because a late confirmation could otherwise still sell its units.
		s.end(h, allocator.StatusCanceled)
		s.records.EndedBy[allocator.StatusCanceled]-- // It already counts as expired.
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

// releaseAllUnits makes all units of an open reservation available again. The lines keep their quantities, for
// display and for a late confirmation.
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

// extendExpiry moves the expiry of an open reservation to ttl from now, and reports whether the expiry became
// later. It caps the expiry at the SKUs' allocator.Policy.MaxHold instead of rejecting the command, because a later
// retry of a successful extension must not fail.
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
