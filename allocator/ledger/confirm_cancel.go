package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// findReservation returns the handle of a reservation's record, and reports whether there is one.
func (s *persistentState) findReservation(id allocator.ReservationID) (records.Handle, bool) {
	h, ok := s.records.FindBySeq(id.Seq)
	if !ok || id.Shard != s.cfg.Shard {
		return records.Handle{}, false
	}
	_, r := s.records.At(h)
	return h, r.Kind == allocator.KindReserve
}

// findReservationOrReject returns the record of a reservation. If there is no record, it sets a rejection and returns
// false.
func (s *State) findReservationOrReject(
	id allocator.ReservationID,
) (h records.Handle, p *records.Page, r *records.Record, ok bool) {
	if h, ok = s.findReservation(id); ok {
		p, r = s.records.At(h)
		return h, p, r, true
	}
	s.result.Code = allocator.CodeReservationNotFound
	if sale := s.receiptOnlySale(id); sale != nil {
		s.result.Code = allocator.CodeReservationConfirmed
		s.setSaleResult(sale)
	}
	return h, p, r, false
}

// receiptOnlySale returns a sale whose record has been replaced by a receipt, or nil if there is no such sale. It
// always returns nil before format 5, where only returns and shipments use receipts.
func (s *State) receiptOnlySale(id allocator.ReservationID) *loadedSale {
	if s.format5Since == 0 {
		return nil
	}
	return s.saleFromReceipt(id)
}

// setReservationResult adds the current state of a reservation to the result.
func (s *State) setReservationResult(h records.Handle) {
	p, r := s.records.At(h)
	reservation := &s.result.Reservation
	*reservation = allocator.Reservation{
		ID:       allocator.ReservationID{Shard: s.cfg.Shard, Seq: p.Seq(h.RecordIndex)},
		Status:   r.Status,
		Lines:    s.linesOf(p, r),
		Created:  p.Created(r),
		Expires:  p.Expires(h.RecordIndex),
		Ended:    r.Ended,
		Revision: p.Revision(r),
	}
	reservation.BuyerID, reservation.Reference = p.BuyerIDAndReference(r)
	s.addLineProgressToResult(p.Progress, uint8(h.RecordIndex), reservation.Lines)
	if s.format5Since == 0 || r.Status != allocator.StatusConfirmed {
		return
	}
	s.resetShipmentsInResult()
	progress := readProgress(p.Progress, uint8(h.RecordIndex))
	for i := range reservation.Lines {
		l := p.Line(r, i)
		s.stock.appendShipmentsOfLine(reservation, i, l.Bucket, r.Ended, progress.line(i))
	}
}

// linesOf returns the lines of a record. The result uses s.lineBuf, so the next call overwrites it.
func (s *State) linesOf(p *records.Page, r *records.Record) []allocator.Line {
	lines := resize(&s.lineBuf, int(r.LineCount))
	for i := range lines {
		l := p.Line(r, i)
		lines[i] = allocator.Line{SKU: s.stock.at(l.Bucket).sku(), Quantity: allocator.Quantity(l.Units)}
	}
	return lines
}

func (s *State) rejectWithReservation(code allocator.Code, h records.Handle) {
	s.result.Code = code
	s.setReservationResult(h)
}

// setReplayedReservationResult marks the result as a replay, and adds the current state of the reservation.
func (s *State) setReplayedReservationResult(h records.Handle) {
	s.result.Replayed = true
	s.setReservationResult(h)
}

// resolveRequestedReservationLines calls resolveRequestedQuantities for the lines of a reservation, and fills in their
// buckets.
func (s *State) resolveRequestedReservationLines(h records.Handle, requested []allocator.Line) ([]linePlan, bool) {
	p, r := s.records.At(h)
	lines, ok := s.resolveRequestedQuantities(s.linesOf(p, r), requested)
	if !ok {
		s.setReservationResult(h)
	}
	for i := range lines {
		lines[i].bucket = p.Line(r, i).Bucket
	}
	return lines, ok
}

// resolveRequestedQuantities returns the quantity that a command requests from each line of a reservation, in the order
// of the reservation's lines. An empty request selects all units. If the command requests more units than a line has,
// resolveRequestedQuantities sets a rejection and returns false. The result uses s.linePlanBuf.
func (s *State) resolveRequestedQuantities(existing, requested []allocator.Line) ([]linePlan, bool) {
	lines := resize(&s.linePlanBuf, len(existing))
	for i := range lines {
		lines[i] = linePlan{Line: existing[i], hasBucket: true}
		if len(requested) != 0 {
			lines[i].Quantity = 0
		}
	}
	i := 0
	for _, line := range requested {
		for i < len(existing) && existing[i].SKU < line.SKU {
			i++
		}
		units := allocator.Quantity(0)
		if i < len(existing) && existing[i].SKU == line.SKU {
			units = existing[i].Quantity
		}
		if line.Quantity > units {
			s.rejectExcessQuantity(line, units)
			return nil, false
		}
		lines[i].Quantity = line.Quantity
	}
	return lines, true
}

// rejectExcessQuantity rejects a command that names more units of a SKU than the reservation has.
func (s *State) rejectExcessQuantity(requested allocator.Line, lineUnits allocator.Quantity) {
	s.result.Code = allocator.CodeLinesExceedReservation
	s.setRejectionDetails(requested.SKU, requested.Quantity, lineUnits)
}

// confirm commits all or some of the units of a reservation, and releases the rest.
func (s *State) confirm(cmd *allocator.Confirm) {
	if sale := s.receiptOnlySale(cmd.ID); sale != nil {
		s.replayOrRejectRepeatedConfirm(sale, cmd)
		return
	}
	h, p, r, ok := s.findReservationOrReject(cmd.ID)
	if !ok {
		return
	}
	switch {
	case r.Status == allocator.StatusCanceled:
		s.rejectWithReservation(allocator.CodeReservationCanceled, h)
		return
	case r.Status == allocator.StatusWaiting:
		s.rejectWithReservation(allocator.CodeReservationWaiting, h)
		return
	case r.Status == allocator.StatusConfirmed && s.format5Since != 0:
		s.replayOrRejectRepeatedConfirm(s.saleFromRecord(cmd.ID, h), cmd)
		return
	case cmd.IfMatch != 0 && cmd.IfMatch != max(1, p.Revision(r)):
		s.rejectWithReservation(allocator.CodePreconditionFailed, h)
		return
	case r.Status == allocator.StatusConfirmed:
		s.setReplayedReservationResult(h)
		return
	}
	lines, ok := s.resolveRequestedReservationLines(h, cmd.Lines)
	if !ok {
		return
	}
	if r.Status == allocator.StatusExpired {
		s.confirmExpired(h, lines, cmd.ClusterAvailable)
		return
	}
	page := s.records.Edit(h.Slot)
	r = &page.Records[h.RecordIndex]
	s.flagIfPartialConfirm(page, r, lines)
	progress := readProgress(page.Progress, uint8(h.RecordIndex))
	wasBackordered := progress.hasEntries()
	for i := range lines {
		l := page.Line(r, i)
		sold := lines[i].Quantity
		s.stock.moveBetweenAccounts(l.Bucket, accountReserved, accountCommitted, sold)
		released := allocator.Quantity(l.Units) - sold
		s.releaseLineUnits(l, accountReserved, released, sold)
		s.buyerCounters.capAddedUnits(l.Bucket, cmd.ID.Seq, sold)
		backordered := allocator.Quantity(progress.line(i).Backordered)
		lines[i].backordered = s.releaseBackorderedPartOfLine(l.Bucket, backordered, released, sold)
		l.Units = uint32(sold)
	}
	if wasBackordered {
		s.storeBackordered(page, h.RecordIndex, func(i int) allocator.Quantity { return lines[i].backordered })
	}
	s.endReservation(h, allocator.StatusConfirmed)
}

// replayOrRejectRepeatedConfirm sets the result for a confirmation of a reservation that is already confirmed. The
// result is normally a replay.
//
// It rejects a confirmation that names other quantities than were sold. After an exchange, the original quantities
// are unknown, so it rejects only larger ones. It also rejects the confirmation if all units have been returned,
// because a client that sees a success would capture the payment.
func (s *State) replayOrRejectRepeatedConfirm(sale *loadedSale, cmd *allocator.Confirm) {
	requested := cmd.Lines
	s.setSaleResult(sale)
	hasUnits := false
	numMatched := 0
	differs := sale.partiallyConfirmed && len(requested) == 0
	neverExchanged := sale.orderFlags()&records.OrderFlagExchanged == 0
	for _, l := range sale.lines {
		sold := allocator.Quantity(*l.units + l.progress.Returned)
		hasUnits = hasUnits || *l.units > 0
		// Both lists are sorted. A requested SKU that the sale lacks stops the matching, and is rejected below.
		if numMatched < len(requested) && requested[numMatched].SKU == s.stock.at(l.bucket).sku() {
			units := requested[numMatched].Quantity
			numMatched++
			differs = differs || units > sold || neverExchanged && units < sold
		} else {
			differs = differs || neverExchanged && len(requested) > 0 && sold > 0
		}
	}
	differs = differs || cmd.IfMatch != 0 && cmd.IfMatch != max(1, sale.revision)
	switch {
	case !hasUnits:
		s.result.Code = allocator.CodeReservationCanceled
	case differs || numMatched < len(requested):
		s.result.Code = allocator.CodeReservationConfirmed
	default:
		s.result.Replayed = true
	}
}

// flagIfPartialConfirm sets records.FlagPartiallySold if a confirmation commits fewer units than the reservation has.
func (s *State) flagIfPartialConfirm(p *records.Page, r *records.Record, sold []linePlan) {
	for i := range sold {
		if s.format5Since != 0 && sold[i].Quantity < allocator.Quantity(p.Line(r, i).Units) {
			r.Flags |= records.FlagPartiallySold
		}
	}
}

// endReservation gives a reservation its final status and adds the reservation to the result. A confirmed
// reservation with backordered units becomes a pre-order.
func (s *State) endReservation(h records.Handle, status allocator.Status) {
	s.records.EndReservation(h, status, s.clock.now)
	if p := s.records.Page(h.Slot); status == allocator.StatusConfirmed && len(p.Progress) > 0 && s.format5Since != 0 {
		s.makePreorderIfBackordered(s.saleFromRecord(allocator.ReservationID{Shard: s.cfg.Shard, Seq: p.Seq(h.RecordIndex)}, h))
	}
	s.commandEventKind = allocator.EventKind(status)
	s.setReservationResult(h)
}

// releaseLineUnits makes q units of a line available again, and subtracts them from the per-buyer counter.
// remaining is the number of the line's units that still count for the buyer.
func (s *State) releaseLineUnits(l *records.RecordLine, from account, q, remaining allocator.Quantity) {
	if q != 0 {
		s.stock.moveBetweenAccounts(l.Bucket, from, accountAvailable, q)
		if l.BuyerCounterPlusOne != 0 {
			s.buyerCounters.subtract(l.BuyerCounterPlusOne, q)
		}
	}
	if remaining == 0 {
		l.BuyerCounterPlusOne = 0
	}
}

// confirmExpired confirms an expired reservation by taking its units again, if the policies and limits allow that.
// If only units are missing, the result lists them, because a transfer may bring them. A final rejection is stored
// in the record, so that a delayed duplicate cannot sell units after the client has seen a failure.
func (s *State) confirmExpired(h records.Handle, lines []linePlan, clusterAvailable allocator.ClusterAvailable) {
	p, r := s.records.At(h)
	buyer := p.BuyerOf(r)
	allowed := r.Flags&records.FlagLateConfirmRejected == 0
	var paused *linePlan
	s.countRequestedUnitsInLimitGroups(&buyer, lines)
	for i := range lines {
		if l := &lines[i]; l.Quantity != 0 {
			b := s.stock.at(l.bucket)
			mayResume := s.format5Since != 0 && !b.policy.Deleted
			allowed = allowed && b.policy.LateConfirm == allocator.LateConfirmIfAvailable && (!s.isPaused(b) || mayResume) &&
				!s.exceedsBuyerLimit(l, &buyer, b)
			if s.isPaused(b) && paused == nil {
				paused = l
			}
			s.addShortageIfShort(l)
		}
	}
	if !allowed || paused != nil {
		s.result.Shortages = s.result.Shortages[:0]
	}
	if allowed && paused != nil { // This rejection is not final, so the client can retry.
		s.rejectWithReservation(allocator.CodeSKUPaused, h)
		s.result.SKU = paused.SKU
		return
	}
	if !allowed || len(s.result.Shortages) > 0 {
		s.rejectWithReservation(allocator.CodeReservationExpired, h)
		if s.finalizeUnlessTransferMayHelp(clusterAvailable) {
			s.records.Edit(h.Slot).Records[h.RecordIndex].Flags |= records.FlagLateConfirmRejected
		}
		return
	}
	p = s.records.Edit(h.Slot)
	r = &p.Records[h.RecordIndex]
	s.flagIfPartialConfirm(p, r, lines)
	for i := range lines {
		l := p.Line(r, i)
		*l = records.RecordLine{Bucket: l.Bucket}
		if lines[i].Quantity != 0 {
			lines[i].backordered = s.takeUnits(l.Bucket, accountCommitted, lines[i].Quantity)
			l.Units = uint32(lines[i].Quantity)
			l.BuyerCounterPlusOne = s.chargeBuyer(&buyer, l.Bucket, p.Seq(h.RecordIndex), lines[i].Quantity)
		}
	}
	s.storeBackordered(p, h.RecordIndex, func(i int) allocator.Quantity { return lines[i].backordered })
	s.records.LateConfirms++
	s.endReservation(h, allocator.StatusConfirmed)
}

func (s *State) cancel(id allocator.ReservationID) {
	h, _, r, ok := s.findReservationOrReject(id)
	if !ok {
		return
	}
	switch {
	case r.Status == allocator.StatusConfirmed:
		s.rejectWithReservation(allocator.CodeReservationConfirmed, h)
	case r.Status == allocator.StatusExpired && s.format5Since != 0:
		// Cancel the expired reservation, because a late confirmation could otherwise still sell its units.
		s.endReservation(h, allocator.StatusCanceled)
		s.records.EndedByStatus[allocator.StatusCanceled]-- // It already counts as expired.
		s.result.Replayed = true
	case r.Status == allocator.StatusCanceled, r.Status == allocator.StatusExpired:
		s.setReplayedReservationResult(h)
	case r.Status == allocator.StatusWaiting:
		s.leaveWaitlist(h, allocator.StatusCanceled)
		s.commandEventKind = allocator.EventLeftWaitlist
		s.setReservationResult(h)
	default:
		s.releaseAllUnits(h)
		s.endReservation(h, allocator.StatusCanceled)
	}
}

// releaseAllUnits makes all units of an open reservation available again. The lines keep their quantities, for
// display and for a late confirmation.
func (s *State) releaseAllUnits(h records.Handle) {
	page := s.records.Edit(h.Slot)
	r := &page.Records[h.RecordIndex]
	progress := readProgress(page.Progress, uint8(h.RecordIndex))
	wasBackordered := progress.hasEntries()
	for i := range int(r.LineCount) {
		l := page.Line(r, i)
		s.releaseLineUnits(l, accountReserved, allocator.Quantity(l.Units), 0)
		s.buyerCounters.capAddedUnits(l.Bucket, page.Seq(h.RecordIndex), 0)
		s.releaseBackorderedUnits(l.Bucket, allocator.Quantity(progress.line(i).Backordered))
	}
	if wasBackordered {
		s.storeBackordered(page, h.RecordIndex, func(int) allocator.Quantity { return 0 })
	}
}

func (s *State) extend(cmd *allocator.Extend) {
	h, p, r, ok := s.findReservationOrReject(cmd.ID)
	if !ok {
		return
	}
	if r.Status != allocator.StatusReserved {
		s.rejectWithReservation(changeRejectionByStatus[r.Status], h)
		return
	}
	for i := range int(r.LineCount) {
		l := p.Line(r, i)
		b := s.stock.at(l.Bucket)
		if limit := maxExtensionTTL(&b.policy); l.Units != 0 && cmd.TTL > limit {
			s.rejectWithReservation(allocator.CodeTTLLimitExceeded, h)
			s.setRejectionDetails(b.sku(), allocator.Quantity(cmd.TTL), 0)
			s.result.Limit = allocator.Quantity(limit)
			return
		}
	}
	if s.extendExpiry(h, cmd.TTL) {
		s.commandEventKind = allocator.EventExtended
	}
	s.setReservationResult(h)
}

// extendExpiry moves the expiry of an open reservation to ttl from now, and reports whether the expiry became
// later. It caps the expiry at the SKUs' allocator.Policy.MaxReservationLifetime instead of rejecting the command,
// because a later retry of a successful extension must not fail.
func (s *State) extendExpiry(h records.Handle, ttl allocator.Millis) bool {
	p, r := s.records.At(h)
	until := s.clock.now + ttl
	for i := range int(r.LineCount) {
		if l := p.Line(r, i); l.Units != 0 && s.stock.at(l.Bucket).policy.MaxReservationLifetime != 0 {
			until = min(until, p.ReservedAt(r)+s.stock.at(l.Bucket).policy.MaxReservationLifetime)
		}
	}
	if until <= p.Expires(h.RecordIndex) {
		return false
	}
	s.records.Extend(h, until)
	return true
}
