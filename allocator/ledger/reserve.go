package ledger

import (
	"cmp"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// linePlan is one line of a command that takes units, together with the data that validation collects before anything
// is modified.
type linePlan struct {
	allocator.Line
	hasBucket       bool // This shard has a bucket of the SKU.
	bucket          uint32
	buyerCounterRef uint32 // The reference of the per-buyer counter, or zero if there is none yet.

	// unitsInRestOfGroup is the number of units of the limit group's other SKUs that the buyer has after the command.
	unitsInRestOfGroup allocator.Quantity

	requireInStock bool               // The line must not be backordered.
	backordered    allocator.Quantity // The units that were not in stock when the line took them.

	// These fields are set for a line that a change or an exchange increases. Quantity is the increase.
	oldQuantity               allocator.Quantity // The units that the line already has.
	oldUnitsNotInBuyerCounter allocator.Quantity // The part of oldQuantity that the per-buyer counter does not include yet.
	replacementUnits          allocator.Quantity // The part of Quantity that replaces units from before a reset.
}

// countedQuantity returns the part of Quantity that counts against the per-buyer limit.
func (l *linePlan) countedQuantity() allocator.Quantity { return l.Quantity - l.replacementUnits }

// reserve reserves the units of all lines atomically, or rejects the command. A non-zero offerTTL makes the command
// join a waitlist instead, and is the TTL that starts when units are offered.
func (s *State) reserve(cmd *allocator.Reserve, offerTTL allocator.Millis) error {
	h, probe, seen := s.records.FindByKey(&cmd.Key)
	if seen {
		s.replayReserve(cmd, h, offerTTL != 0)
		return nil
	}
	if s.reassignedToOtherHome(&cmd.Key, &cmd.Buyer) {
		s.result.Code = allocator.CodeHomeShardChanged
		return nil
	}
	if s.keyMayHaveBeenPurged(allocator.KindReserve, cmd.KeyTime) {
		s.result.Code = allocator.CodeKeyExpired
		return nil
	}
	lines := resize(&s.linePlanBuf, len(cmd.Lines))
	for i := range lines {
		line := &lines[i]
		line.Line = cmd.Lines[i]
		line.buyerCounterRef = 0
		line.requireInStock = cmd.NoBackorder.Has(i)
		line.bucket, line.hasBucket = s.stock.findCached(line.SKU)
	}
	code, lineIndex := s.validateLines(cmd, lines, s.clock.now)
	if offerTTL != 0 {
		return s.joinWaitlist(cmd, offerTTL, &probe, code)
	}
	if len(cmd.Bundles) > 0 {
		if bundleCode, bundle := s.validateBundles(cmd, &waivers{}, s.clock.now); outranks(bundleCode, code) {
			s.rejectReserve(bundleCode, cmd, &bundle)
			s.addShortagesIfTransferMayHelp(bundleCode, lines, cmd.Bundles)
			return nil
		}
	}
	if code != allocator.CodeOK {
		s.rejectReserve(code, cmd, &lines[lineIndex])
		s.explainBuyerLimit(&cmd.Buyer, &lines[lineIndex], len(lines), func(i int) (*linePlan, allocator.Quantity) {
			return &lines[i], lines[i].Quantity
		})
		s.addShortagesIfTransferMayHelp(code, lines, cmd.Bundles)
		return nil
	}
	if s.rejectIfRejectOnly(cmd.RejectOnly) {
		return nil
	}
	return s.createReservation(cmd, &probe, lines)
}

// rejectIfRejectOnly rejects a valid command that has RejectOnly set, and reports whether it did. The rejection must not
// be stored under the idempotency key, because the router's next attempt has the same key.
func (s *State) rejectIfRejectOnly(rejectOnly bool) bool {
	if rejectOnly {
		s.result.Code = allocator.CodeWouldSucceed
	}
	return rejectOnly
}

// setNewReservationResult sets the result to a new reservation with the lines and texts of the command.
func (s *State) setNewReservationResult(cmd *allocator.Reserve, seq uint64, created, ttl allocator.Millis) {
	r := &s.result.Reservation
	r.ID = allocator.ReservationID{Shard: s.cfg.Shard, Seq: seq}
	r.Status = allocator.StatusReserved
	r.Lines = cmd.Lines
	r.BuyerID = cmd.BuyerID
	r.Reference = cmd.Reference
	r.Created = created
	r.Expires = created + ttl
}

// validateLines returns the rejection with the highest precedence among all lines, and the index of the first line
// that has it. It returns allocator.CodeOK if all lines are valid.
func (s *persistentState) validateLines(
	cmd *allocator.Reserve, lines []linePlan, now allocator.Millis,
) (firstCode allocator.Code, lineIndex int) {
	s.countRequestedUnitsInLimitGroups(&cmd.Buyer, lines)
	for i := range lines {
		code := s.validateLine(cmd, &lines[i], &waivers{}, now)
		if outranks(code, firstCode) {
			firstCode, lineIndex = code, i
		}
	}
	return firstCode, lineIndex
}

// validateLine returns the rejection for one line, or allocator.CodeOK. The cases follow the precedence of the
// codes, with one exception. If the request has alternative SKUs, insufficient stock takes precedence over the
// limits. now is the time at which the sale must be open for the buyer.
func (s *persistentState) validateLine(
	cmd *allocator.Reserve, line *linePlan, waived *waivers, now allocator.Millis,
) allocator.Code {
	if !line.hasBucket {
		return s.codeForUnknownSKU(line.SKU)
	}
	b := s.stock.at(line.bucket)
	switch {
	case b.policy.RequirePurchaseToken && lacksPurchaseToken(cmd, line, &b.policy) && !waived.waivesToken(&b.policy):
		return allocator.CodeTokenRequired
	case b.policy.RequiresBuyer(s.rules) && cmd.Buyer == (allocator.BuyerHash{}) && !waived.waivesBuyer(&b.policy):
		return allocator.CodeBuyerRequired
	case s.isPaused(b):
		return allocator.CodeSKUPaused
	case now < b.policy.OpensFor(&cmd.Buyer), b.policy.HasSaleEnded(now) && !waived.waivesSaleEnd(&b.policy):
		return allocator.CodeSaleNotOpen
	case cmd.HasAlternatives && line.Quantity > b.reservableUnits() && !b.policy.IsBundle:
		return allocator.CodeInsufficientStock
	case line.requireInStock && line.Quantity > b.availableInStock() && line.Quantity <= b.accounts[accountAvailable]:
		return allocator.CodeWouldBackorder
	case b.policy.MaxPerReservation != 0 && line.oldQuantity+line.Quantity > b.policy.MaxPerReservation, s.isExhausted(b):
		return allocator.CodeQuantityLimitExceeded
	case cmd.TTL > maxInitialTTL(&b.policy):
		return allocator.CodeTTLLimitExceeded
	case s.exceedsBuyerLimit(line, &cmd.Buyer, b):
		return allocator.CodeBuyerLimitExceeded
	case line.Quantity <= b.reservableUnits():
		return allocator.CodeOK
	case b.policy.IsBundle:
		return allocator.CodeSKUHasComponents
	}
	return allocator.CodeInsufficientStock
}

// codeForUnknownSKU returns the rejection for a SKU that has no bucket in this shard. Only the anchor knows that a
// SKU does not exist.
func (s *persistentState) codeForUnknownSKU(sku allocator.SKU) allocator.Code {
	if allocator.AnchorShard(sku, s.cfg.InUse) == s.cfg.Shard {
		return allocator.CodeSKUNotFound
	}
	return allocator.CodeNoBucket
}

// exceedsBuyerLimit reports whether a line would exceed its buyer's limit. It also returns true if a split has
// assigned the buyer to another home shard, which then enforces the limit. As a side effect, it stores the
// reference of the buyer's counter in line.
func (s *persistentState) exceedsBuyerLimit(line *linePlan, buyer *allocator.BuyerHash, b *bucket) bool {
	if b.policy.MaxPerBuyer == 0 || *buyer == (allocator.BuyerHash{}) {
		return false
	}
	line.buyerCounterRef = s.buyerCounters.find(buyer, line.bucket)
	if line.replacementUnits > 0 && line.countedQuantity() == 0 {
		return false // The line leaves the count unchanged, whichever shard has it.
	}
	return s.unitsCountedAfter(line) > b.policy.MaxPerBuyer || s.reassignedToOtherHome(&allocator.Key{}, buyer)
}

// unitsCountedAfter returns the units that would count against a line's per-buyer limit after the command.
// line.buyerCounterRef must be set.
func (s *persistentState) unitsCountedAfter(line *linePlan) allocator.Quantity {
	return s.unitsAlreadyCountedForLimit(line) + line.oldUnitsNotInBuyerCounter + line.countedQuantity()
}

// unitsAlreadyCountedForLimit returns the units that count against a line's per-buyer limit, excluding the units
// that the line itself takes. line.buyerCounterRef must be set.
func (s *persistentState) unitsAlreadyCountedForLimit(line *linePlan) allocator.Quantity {
	return s.buyerCounters.units(line.buyerCounterRef) + line.unitsInRestOfGroup
}

// rejectReserve sets the result to the rejection of a line, with the limit and quantities that explain it.
func (s *State) rejectReserve(code allocator.Code, cmd *allocator.Reserve, line *linePlan) {
	s.rejectWithSKU(code, line.SKU)
	if !line.hasBucket {
		return
	}
	result := &s.result
	b := s.stock.at(line.bucket)
	switch code {
	case allocator.CodeSaleNotOpen:
		result.Scalar = uint64(awaitedTurn(&b.policy, &cmd.Buyer, s.clock.now))
	case allocator.CodeQuantityLimitExceeded:
		result.Limit, result.Requested = b.policy.MaxPerReservation, line.oldQuantity+line.Quantity
		if s.isExhausted(b) {
			result.Limit = 0
		}
	case allocator.CodeTTLLimitExceeded:
		result.Limit, result.Requested = allocator.Quantity(maxInitialTTL(&b.policy)), allocator.Quantity(cmd.TTL)
	case allocator.CodeBuyerLimitExceeded:
		result.Limit, result.Requested = b.policy.MaxPerBuyer, line.Quantity
		if !s.reassignedToOtherHome(&allocator.Key{}, &cmd.Buyer) {
			counted := s.unitsAlreadyCountedForLimit(line)
			result.Available = max(0, result.Limit-counted-line.oldUnitsNotInBuyerCounter) + line.replacementUnits
		}
	case allocator.CodeInsufficientStock:
		result.Requested, result.Available = line.Quantity, b.accounts[accountAvailable]
	case allocator.CodeWouldBackorder:
		result.Requested, result.Available = line.Quantity, b.availableInStock()
	}
}

// addShortagesIfTransferMayHelp adds every line that lacks units and every unknown bundle to the result, if a transfer
// could resolve the rejection.
func (s *State) addShortagesIfTransferMayHelp(code allocator.Code, lines []linePlan, bundles []allocator.Line) {
	if code != allocator.CodeNoBucket && code != allocator.CodeInsufficientStock {
		return
	}
	for i := range lines {
		s.addShortageIfShort(&lines[i])
	}
	s.addShortagesForUnknownBundles(bundles)
}

// addShortageIfShort adds a line to the result's shortages if this shard has too few available units for it.
func (s *State) addShortageIfShort(line *linePlan) {
	available := allocator.Quantity(0)
	if line.hasBucket {
		b := s.stock.at(line.bucket)
		if b.policy.IsBundle {
			return
		}
		available = b.reservableUnits()
	}
	if line.Quantity > available && len(s.result.Shortages) < allocator.MaxLines {
		s.result.Shortages = append(s.result.Shortages, allocator.Shortage{
			SKU:       line.SKU,
			Requested: line.Quantity,
			Available: available,
			HasBucket: line.hasBucket,
		})
	}
}

// createReservation stores a validated reservation and reserves its units. probe is the position in the key index
// at which the lookup of the command's key ended.
func (s *State) createReservation(cmd *allocator.Reserve, probe *container.Probe, lines []linePlan) error {
	if err := s.checkSequenceNotExhausted(); err != nil {
		return err
	}
	ttl := s.reservationTTL(cmd, lines)
	h, page, r := s.addReservationRecord(cmd, probe, ttl, lines)
	for i := range lines {
		lines[i].backordered = s.takeUnits(lines[i].bucket, accountReserved, lines[i].Quantity)
		recordLine := s.buildRecordLineAndChargeBuyer(&lines[i], &cmd.Buyer)
		if i == 0 {
			r.FirstLine = recordLine
		} else {
			s.records.AddExtraLine(page, recordLine)
		}
	}
	s.records.OpenReservation(h, page, s.clock.now+ttl)
	s.setNewReservationResult(cmd, page.Seq(h.RecordIndex), s.clock.now, ttl)
	hasBackorders := false
	for i := range lines {
		if backordered := lines[i].backordered; backordered > 0 {
			hasBackorders = true
			s.requestBackorderTicket(allocator.MessageBackorderReserved, lines[i].bucket, page.Seq(h.RecordIndex), backordered)
		}
	}
	if hasBackorders {
		s.storeBackordered(page, h.RecordIndex, func(i int) allocator.Quantity { return lines[i].backordered })
		s.addLineProgressToResult(page.Progress, uint8(h.RecordIndex), cmd.Lines)
	}
	s.commandEventKind = allocator.EventReserved
	return nil
}

// addReservationRecord adds the record of a new reservation. The caller must add the lines.
func (s *State) addReservationRecord(
	cmd *allocator.Reserve, probe *container.Probe, ttl allocator.Millis, lines []linePlan,
) (records.Handle, *records.Page, *records.Record) {
	h, page, r := s.records.Add(probe, &cmd.Key, cmd.Fingerprint, s.clock.now)
	r.Kind = allocator.KindReserve
	r.Status = allocator.StatusReserved
	r.TTL = uint32(ttl)
	r.LineCount = uint16(len(lines))
	if cmd.HasAlternatives {
		r.Flags |= records.FlagHadAlternatives
	}
	if s.usesGroupToken(cmd, lines) {
		r.Flags |= records.FlagGroupToken
	}
	s.records.WriteTexts(page, r, &cmd.Buyer, cmd.BuyerID, cmd.Reference)
	return h, page, r
}

// checkSequenceNotExhausted returns ErrSequenceExhausted if no more records can be created.
func (s *persistentState) checkSequenceNotExhausted() error {
	if s.records.IsFull() {
		return ErrSequenceExhausted
	}
	return nil
}

// reservationTTL returns the TTL that the command requests. If there is none, it returns the shortest default TTL
// of the SKUs, capped at their limits.
func (s *persistentState) reservationTTL(cmd *allocator.Reserve, lines []linePlan) allocator.Millis {
	if cmd.TTL != 0 {
		return cmd.TTL
	}
	ttl := allocator.MaxTTL
	for i := range lines {
		policy := &s.stock.at(lines[i].bucket).policy
		ttl = min(ttl, defaultTTL(policy), maxInitialTTL(policy))
	}
	return ttl
}

// buildRecordLineAndChargeBuyer returns a line as a record stores it. If the SKU has a per-buyer limit, it also adds
// the line's units to the buyer's counter.
func (s *State) buildRecordLineAndChargeBuyer(line *linePlan, buyer *allocator.BuyerHash) records.RecordLine {
	l := records.RecordLine{Bucket: line.bucket, Units: uint32(line.Quantity)}
	if s.stock.at(line.bucket).policy.MaxPerBuyer != 0 && *buyer != (allocator.BuyerHash{}) {
		l.BuyerCounterPlusOne = s.buyerCounters.add(line.buyerCounterRef, buyer, line.bucket, line.Quantity)
	}
	return l
}

func defaultTTL(policy *allocator.Policy) allocator.Millis {
	if policy.DefaultTTL == 0 {
		return allocator.DefaultTTL
	}
	return policy.DefaultTTL
}

// maxInitialTTL returns the longest TTL with which units of a SKU can be reserved.
func maxInitialTTL(policy *allocator.Policy) allocator.Millis {
	return min(maxExtensionTTL(policy), cmp.Or(policy.MaxReservationLifetime, allocator.MaxTTL))
}

// maxExtensionTTL returns the longest TTL that an extension can request. See extendExpiry.
func maxExtensionTTL(policy *allocator.Policy) allocator.Millis {
	return cmp.Or(policy.MaxTTL, allocator.MaxTTL)
}
