package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// change applies an allocator.Change to an open reservation. The reservation keeps its ID, and the units that it
// keeps are never available to other buyers.
//
// It reports whether the outcome is final and must be stored under the idempotency key. A rejection that a
// later attempt might not get is stored too. Otherwise, a delayed duplicate could change a cart that its owner
// believes to be unchanged and is about to confirm.
func (s *State) change(cmd *allocator.Change) (final bool) {
	h, p, r, ok := s.findReservationOrReject(cmd.ID)
	switch {
	case !ok:
		return false
	case r.Status != allocator.StatusReserved:
		s.rejectWithReservation(changeRejectionByStatus[r.Status], h)
		return false
	case cmd.IfMatch != 0 && cmd.IfMatch != max(1, p.Revision(r)):
		s.rejectWithReservation(allocator.CodePreconditionFailed, h)
		return false
	}
	plan := s.planChange(p, r, h.RecordIndex, cmd)
	if code, rejected := s.validateChange(&plan); code != allocator.CodeOK {
		s.rejectWithReservation(code, h)
		s.rejectChangeLine(code, &plan, rejected)
		return s.finalizeUnlessTransferMayHelp(cmd.ClusterAvailable) && !cmd.HasAlternatives && code != allocator.CodeSKUHasComponents
	}
	if s.rejectIfRejectOnly(cmd.RejectOnly) {
		return false
	}
	s.capExpiryToTTLLimits(h, &plan)
	s.writeLines(h, s.releaseAndReserveChangedLines(&plan))
	s.writeBuyerAndReference(h, cmd, &plan)
	if plan.requestedTTL != 0 {
		s.extendExpiry(h, plan.requestedTTL)
	}
	s.commandEventKind = allocator.EventReservationChanged
	s.setReservationResult(h)
	return true
}

// capExpiryToTTLLimits brings the expiry of a reservation forward to the TTL limits of the SKUs of which a change
// takes more units. The rules of format 5 reject such a change instead.
func (s *State) capExpiryToTTLLimits(h records.Handle, plan *changePlan) {
	limit := allocator.MaxTTL
	for i := range plan.lines {
		if l := &plan.lines[i]; l.Quantity > 0 {
			limit = min(limit, maxInitialTTL(&s.stock.at(l.bucket).policy))
		}
	}
	if s.usesRules6() && s.records.Page(h.Slot).Expires(h.RecordIndex) > s.clock.now+limit {
		s.records.SetExpiry(h, s.clock.now+limit)
	}
}

// changeRejectionByStatus contains the code that rejects a change or an extension of a reservation in each status.
var changeRejectionByStatus = [...]allocator.Code{
	allocator.StatusConfirmed: allocator.CodeReservationConfirmed,
	allocator.StatusCanceled:  allocator.CodeReservationCanceled,
	allocator.StatusExpired:   allocator.CodeReservationExpired,
	allocator.StatusWaiting:   allocator.CodeReservationWaiting,
}

// changePlan describes how a change or an exchange will modify a reservation. It is computed and validated before
// anything is modified.
type changePlan struct {
	seq                   uint64 // The reservation's sequence number.
	waived                waivers
	asReserve             allocator.Reserve // The new TTL and buyer, and the bundles, as validateLine takes them.
	requestedTTL          allocator.Millis  // The TTL that the command requests, or zero.
	changesBuyer          bool              // The command gives the reservation another buyer.
	buyerCountedElsewhere bool              // The buyer was replaced earlier, and another shard counts that buyer.
	buyerCountedHere      bool              // This shard counts all of the buyer's units for per-buyer limits.
	lines                 []changeLine
}

// changeLine is one line of a changePlan. Its Quantity is the number of additional units that the line needs.
type changeLine struct {
	linePlan
	recordLine             records.RecordLine // The stored line, which is zero for a new line.
	newQuantity            allocator.Quantity
	oldIndexPlusOne        int  // Exchange only: the line's index in the sale plus one, or zero for a new line.
	buyerLimitOnOtherShard bool // The line is rejected because another shard enforces the buyer's limit.
}

// planChange compares a reservation with a change command. The lines of the plan are sorted by SKU.
func (s *State) planChange(p *records.Page, r *records.Record, at int, cmd *allocator.Change) (plan changePlan) {
	plan.requestedTTL = cmd.TTL
	plan.buyerCountedElsewhere = r.Flags&records.FlagBuyerOnOtherShard != 0
	plan.seq = cmd.ID.Seq
	plan.waived.groups = s.groupsAdmittedByToken(p, r)
	plan.asReserve.Buyer = p.BuyerOf(r)
	plan.asReserve.TTL = max(p.Expires(at)-s.clock.now, cmd.TTL)
	plan.asReserve.HasAlternatives = cmd.HasAlternatives
	plan.asReserve.Bundles = cmd.Bundles
	if s.usesRules6() {
		plan.asReserve.TTL = cmd.TTL // The remaining time is shortened instead of validated.
	}
	if cmd.NewBuyer != (allocator.BuyerHash{}) && cmd.NewBuyer != plan.asReserve.Buyer {
		plan.asReserve.Buyer = cmd.NewBuyer
		plan.changesBuyer = true
	}
	plan.buyerCountedHere = s.tracksAllUnitsOfBuyer(&plan.asReserve.Buyer)
	plan.buyerCountedElsewhere = plan.buyerCountedElsewhere && !plan.buyerCountedHere
	existing := resize(&s.existingLineBuf, int(r.LineCount))
	progress := readProgress(p.Progress, uint8(at))
	for i := range existing {
		l := &existing[i]
		*l = changeLine{recordLine: *p.Line(r, i)}
		l.bucket = l.recordLine.Bucket
		l.hasBucket = true
		l.oldQuantity = allocator.Quantity(l.recordLine.Units)
		l.SKU = s.stock.at(l.bucket).sku()
		l.backordered = allocator.Quantity(progress.line(i).Backordered)
		if l.oldQuantity == 0 {
			// An earlier change removed the line, and the SKU may have been deleted and recreated since.
			l.bucket, l.hasBucket = s.stock.findCached(l.SKU)
		}
	}
	plan.lines = s.mergeRequestedLines(existing, cmd.Lines, cmd.NoBackorder)
	for i := range plan.lines {
		l := &plan.lines[i]
		l.newQuantity = l.Quantity
		if len(cmd.Lines) == 0 {
			l.newQuantity = l.oldQuantity
		}
		l.Quantity = max(0, l.newQuantity-l.oldQuantity)
	}
	return plan
}

// mergeRequestedLines returns the existing lines of a reservation together with a new line for each other requested
// SKU, sorted by SKU. It sets the Quantity of each line to the requested units. The result uses s.changeLineBuf.
func (s *State) mergeRequestedLines(
	existing []changeLine, requested []allocator.Line, noBackorder allocator.LineSet,
) []changeLine {
	merged := s.changeLineBuf[:0]
	for i, line := range requested {
		for len(existing) > 0 && existing[0].SKU <= line.SKU {
			merged = append(merged, existing[0])
			existing = existing[1:]
		}
		if len(merged) == 0 || merged[len(merged)-1].SKU != line.SKU {
			merged = append(merged, s.newChangeLine(line.SKU))
		}
		l := &merged[len(merged)-1]
		l.Quantity = line.Quantity
		l.requireInStock = noBackorder.Has(i)
	}
	merged = append(merged, existing...)
	s.changeLineBuf = merged
	return merged
}

// newChangeLine returns an empty line for a SKU that is not part of the reservation.
func (s *State) newChangeLine(sku allocator.SKU) (l changeLine) {
	l.SKU = sku
	l.bucket, l.hasBucket = s.stock.findCached(sku)
	return l
}

// buyerCounterDelta returns by how many units a line will change the per-buyer counter of the plan's buyer. The
// result can be negative.
func (s *persistentState) buyerCounterDelta(plan *changePlan, l *changeLine) allocator.Quantity {
	switch {
	case s.keepsUnitsFromBeforeReset(plan, l):
		added := s.buyerCounters.addedUnits(&plan.asReserve.Buyer, l.bucket, plan.seq)
		return min(added+l.countedQuantity(), l.newQuantity) - added
	case s.buyerCounters.isInCurrentCounter(&plan.asReserve.Buyer, l.bucket, &l.recordLine):
		return l.newQuantity - l.oldQuantity
	case l.Quantity > 0 || plan.changesBuyer && plan.buyerCountedHere:
		return l.newQuantity
	}
	return 0
}

// keepsUnitsFromBeforeReset reports whether a reset exempts the existing units of a line from the limit. A new buyer
// gets no such exemption.
func (s *persistentState) keepsUnitsFromBeforeReset(plan *changePlan, l *changeLine) bool {
	return !plan.changesBuyer && l.hasBucket && s.buyerCounters.predatesReset(&plan.asReserve.Buyer, l.bucket, plan.seq)
}

// validateChange returns the rejection with the highest precedence among all lines and bundles, and the first of
// them that has it. It returns allocator.CodeOK if the change is valid.
func (s *persistentState) validateChange(plan *changePlan) (firstCode allocator.Code, rejected *changeLine) {
	s.planReplacements(plan)
	s.countUnitsInLimitGroups(&plan.asReserve.Buyer, len(plan.lines), func(i int) (*linePlan, allocator.Quantity) {
		return &plan.lines[i].linePlan, s.buyerCounterDelta(plan, &plan.lines[i])
	})
	for i := range plan.lines {
		l := &plan.lines[i]
		if l.newQuantity == 0 {
			continue
		}
		code := s.validateChangeLine(plan, l)
		if outranks(code, firstCode) {
			firstCode, rejected = code, l
		}
	}
	if code, bundle := s.validateBundles(&plan.asReserve, &plan.waived, s.clock.now); outranks(code, firstCode) {
		return code, &changeLine{linePlan: bundle}
	}
	return firstCode, rejected
}

// validateChangeLine returns the rejection for one line, or allocator.CodeOK. A line that does not grow is
// validated only against a longer TTL and a new buyer.
//
// Per-buyer limits are counted at the home shard of the buyer who reserved. If the new buyer may have another home
// shard, a line with such a limit cannot go to that buyer, and cannot grow after the buyer has changed.
func (s *persistentState) validateChangeLine(plan *changePlan, l *changeLine) (code allocator.Code) {
	switch {
	case l.Quantity > 0:
		if !s.buyerCounters.isInCurrentCounter(&plan.asReserve.Buyer, l.bucket, &l.recordLine) && !s.keepsUnitsFromBeforeReset(plan, l) {
			l.oldUnitsNotInBuyerCounter = l.oldQuantity
		}
		code = s.validateLine(&plan.asReserve, &l.linePlan, &plan.waived, s.clock.now)
	case s.passesUnitsAheadOfTurn(plan, l):
		code = allocator.CodeSaleNotOpen
	case plan.requestedTTL > maxExtensionTTL(&s.stock.at(l.bucket).policy):
		code = allocator.CodeTTLLimitExceeded
	}
	outranksBuyerLimit := code < allocator.CodeBuyerLimitExceeded ||
		plan.asReserve.HasAlternatives && code == allocator.CodeInsufficientStock
	if !l.hasBucket || code != allocator.CodeOK && outranksBuyerLimit {
		return code
	}
	b := s.stock.at(l.bucket)
	switch {
	case code == allocator.CodeBuyerLimitExceeded && s.usesRules6() &&
		s.reassignedToOtherHome(&allocator.Key{}, &plan.asReserve.Buyer):
		return allocator.CodeBuyerCountedElsewhere // A split has given the buyer another home shard.
	case b.policy.MaxPerBuyer == 0 || !plan.changesBuyer && !(plan.buyerCountedElsewhere && l.Quantity > 0):
		return code
	case plan.buyerCountedHere:
		if l.Quantity == 0 { // A line that grows was validated above.
			l.oldUnitsNotInBuyerCounter = l.newQuantity
			if s.exceedsBuyerLimit(&l.linePlan, &plan.asReserve.Buyer, b) {
				return allocator.CodeBuyerLimitExceeded
			}
		}
		return code
	case s.format5Since != 0:
		return allocator.CodeBuyerCountedElsewhere
	}
	l.buyerLimitOnOtherShard = true
	return allocator.CodeBuyerLimitExceeded
}

// tracksAllUnitsOfBuyer reports whether this shard's per-buyer counters include all units of a buyer. That is the
// case if the shard was the only active shard from the start, and no split has moved the buyer to another shard.
func (s *persistentState) tracksAllUnitsOfBuyer(buyer *allocator.BuyerHash) bool {
	return s.format5Since != 0 && s.cfg.InUse == 1 && s.cfg.Shard == 0 && !s.reassignedToOtherHome(&allocator.Key{}, buyer)
}

// rejectChangeLine sets the result to the rejection of one line. If a transfer could resolve the rejection, it also
// lists the missing units of all lines.
func (s *State) rejectChangeLine(code allocator.Code, plan *changePlan, l *changeLine) {
	s.rejectReserve(code, &plan.asReserve, &l.linePlan)
	result := &s.result
	switch {
	case l.buyerLimitOnOtherShard:
		result.Requested, result.Available = l.newQuantity, 0
	case code == allocator.CodeBuyerLimitExceeded && l.Quantity == 0: // The line goes to another buyer.
		result.Requested = l.newQuantity
		result.Available = max(0, result.Limit-s.unitsAlreadyCountedForLimit(&l.linePlan))
	}
	s.explainBuyerLimit(&plan.asReserve.Buyer, &l.linePlan, len(plan.lines), func(i int) (*linePlan, allocator.Quantity) {
		line := &plan.lines[i]
		if plan.changesBuyer {
			return &line.linePlan, line.newQuantity
		}
		return &line.linePlan, line.Quantity
	})
	if code == allocator.CodeNoBucket || code == allocator.CodeInsufficientStock {
		for i := range plan.lines {
			s.addShortageIfShort(&plan.lines[i].linePlan)
		}
		s.addShortagesForUnknownBundles(plan.asReserve.Bundles)
	}
}

// releaseAndReserveChangedLines releases the units of the lines that shrink, and reserves the units of the lines that
// grow. It returns the lines that the reservation keeps.
func (s *State) releaseAndReserveChangedLines(plan *changePlan) []changeLine {
	for i := range plan.lines {
		if l := &plan.lines[i]; l.newQuantity < l.oldQuantity {
			released := l.oldQuantity - l.newQuantity
			s.releaseLineUnits(&l.recordLine, accountReserved, released, l.newQuantity)
			s.buyerCounters.capAddedUnits(l.bucket, plan.seq, l.newQuantity)
			l.recordLine.Units = uint32(l.newQuantity)
			l.backordered = s.releaseBackorderedPartOfLine(l.bucket, l.backordered, released, l.newQuantity)
		}
		if l := &plan.lines[i]; plan.changesBuyer && l.oldQuantity > 0 {
			s.buyerCounters.detachLine(&l.recordLine)
			s.buyerCounters.capAddedUnits(l.bucket, plan.seq, 0)
		}
	}
	for i := range plan.lines {
		l := &plan.lines[i]
		if kept := allocator.Quantity(l.recordLine.Units); plan.changesBuyer && plan.buyerCountedHere && kept > 0 {
			l.recordLine.BuyerCounterPlusOne = s.chargeBuyer(&plan.asReserve.Buyer, l.bucket, plan.seq, kept)
		}
		if l.Quantity > 0 {
			s.reserveAdditionalUnits(l, &plan.asReserve.Buyer, plan.seq)
		}
	}
	return dropEmptiedLines(plan.lines, s.maxLines())
}

// dropEmptiedLines removes lines without units, starting with the last one, until at most limit lines are left. Below
// the limit, a line that a change has removed stays in the reservation with zero units.
func dropEmptiedLines(lines []changeLine, limit int) []changeLine {
	isEmpty := func(l changeLine) bool { return l.newQuantity == 0 }
	firstDropped := len(lines)
	for excess := len(lines) - limit; excess > 0; {
		firstDropped--
		if isEmpty(lines[firstDropped]) {
			excess--
		}
	}
	return lines[:firstDropped+len(slices.DeleteFunc(lines[firstDropped:], isEmpty))]
}

// reserveAdditionalUnits reserves the units by which a line grows.
func (s *State) reserveAdditionalUnits(l *changeLine, buyer *allocator.BuyerHash, seq uint64) {
	backordered := s.takeUnits(l.bucket, accountReserved, l.Quantity)
	l.backordered += backordered
	s.requestBackorderTicket(allocator.MessageBackorderReserved, l.bucket, seq, backordered)
	l.recordLine.Bucket = l.bucket
	counterRef := s.addGrownLineToBuyerCounter(buyer, seq, l.recordLine, l.countedQuantity())
	l.recordLine.Units = uint32(l.newQuantity)
	l.recordLine.BuyerCounterPlusOne = counterRef
}

// addGrownLineToBuyerCounter adds the additional units of a line to the per-buyer counter, and returns the reference of
// that counter. If the SKU has a limit and the counter did not include the line before, it adds the line's existing
// units too, unless they predate a reset.
func (s *State) addGrownLineToBuyerCounter(
	buyer *allocator.BuyerHash, seq uint64, l records.RecordLine, added allocator.Quantity,
) uint32 {
	limited := s.stock.at(l.Bucket).policy.MaxPerBuyer != 0 && *buyer != (allocator.BuyerHash{})
	switch {
	case s.buyerCounters.predatesReset(buyer, l.Bucket, seq):
		s.countAddedUnits(buyer, l.Bucket, seq, added)
		s.buyerCounters.detachLine(&l)
	case limited && !s.buyerCounters.isInCurrentCounter(buyer, l.Bucket, &l):
		counter := s.addToBuyerCounter(buyer, l.Bucket, allocator.Quantity(l.Units)+added)
		s.buyerCounters.detachLine(&l)
		return counter
	case l.BuyerCounterPlusOne != 0:
		s.buyerCounters.add(l.BuyerCounterPlusOne, buyer, l.Bucket, added)
	}
	return l.BuyerCounterPlusOne
}

// writeLines stores the lines of a reservation and increments its revision.
func (s *State) writeLines(h records.Handle, lines []changeLine) {
	recordLines := resize(&s.recordLineBuf, len(lines))
	for i := range lines {
		recordLines[i] = lines[i].recordLine
	}
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.RecordIndex]
	s.records.ReplaceLines(p, r, recordLines, max(1, p.Revision(r))+1)
	s.storeBackordered(p, h.RecordIndex, func(i int) allocator.Quantity { return lines[i].backordered })
}

// writeBuyerAndReference stores the buyer and the reference of a reservation, if a change replaces either of them.
func (s *State) writeBuyerAndReference(h records.Handle, cmd *allocator.Change, plan *changePlan) {
	if !plan.changesBuyer && !cmd.HasNewReference {
		return
	}
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.RecordIndex]
	buyer := p.BuyerOf(r)
	buyerID, reference := p.BuyerIDAndReference(r)
	if plan.changesBuyer {
		buyer, buyerID = cmd.NewBuyer, cmd.NewBuyerID
		r.Flags |= records.FlagBuyerOnOtherShard
		if plan.buyerCountedHere {
			r.Flags &^= records.FlagBuyerOnOtherShard
		}
	}
	if cmd.HasNewReference {
		reference = cmd.NewReference
	}
	s.records.WriteTexts(p, r, &buyer, buyerID, reference)
	s.records.CompactTexts(p)
}
