package ledger

import (
	"cmp"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// An exchange atomically sells and returns units within a confirmed reservation that still has unshipped units. The
// added units are validated like the lines of a change, and the removed units are treated as a return.
//
// A line that grows counts as sold at the time of the exchange, like a pre-order that receives its last unit
// (preorder.go). Otherwise, the new units would fall under an earlier shipment cutoff and count as shipped.

// exchange applies an allocator.Exchange, and reports whether the outcome is final. Rejections are stored under the
// idempotency key for the same reason as in change.
func (s *State) exchange(cmd *allocator.Exchange) (final bool) {
	if s.recordWasPurged(cmd.ID) && s.records.Receipts.IsPastReturnWindow(cmd.ID.Seq) {
		s.result.Code = allocator.CodeReturnPeriodOver
		return false
	}
	sale, final := s.findSaleOrReject(cmd.ID, true)
	if sale == nil || !s.keepsUnshippedUnitsReturnable(sale) && s.rejectIfReturnWindowExpired(sale) {
		return final
	}
	if !s.selectUnitsRemovedByExchange(sale, cmd.RemovedLines) {
		s.setSaleResult(sale)
		return true
	}
	plan := s.planExchange(sale, cmd)
	if cmd.WithinLimitGroup && !s.waiveRulesWithinLimitGroup(&plan) {
		s.setSaleResult(sale)
		return !cmd.HasAlternatives
	}
	plan.waived.buyerForLimits = s.usesRules13() && sale.buyer == (allocator.BuyerHash{}) && s.keepsGuestWithinLimits(&plan)
	if code, rejected := s.validateExchange(sale, &plan); code != allocator.CodeOK {
		s.setSaleResult(sale)
		s.result.Code = code
		s.rejectChangeLine(code, &plan, rejected)
		return s.finalizeUnlessTransferMayHelp(cmd.ClusterAvailable) && !cmd.HasAlternatives && code != allocator.CodeSKUHasComponents
	}
	if s.rejectIfRejectOnly(cmd.RejectOnly) {
		return false
	}
	s.returnSelectedUnits(sale, false, 0)
	sale = s.sellAdditionalUnits(s.rewriteSaleLines(sale, plan.lines), &plan)
	s.setSaleResult(sale)
	s.commandEventKind = allocator.EventExchanged
	return true
}

// selectUnitsRemovedByExchange selects the unshipped units that an exchange removes from each line. If the request is
// invalid, it sets a rejection and returns false.
func (s *State) selectUnitsRemovedByExchange(sale *loadedSale, requested []allocator.Line) bool {
	if !cmp.Or(s.misreadSaleBeforeRules7(sale), sale).hasUnshippedUnits() {
		s.result.Code = allocator.CodeReservationShipped
		return false
	}
	return len(requested) == 0 ||
		s.selectReturnedUnits(sale, &allocator.Return{Lines: requested, From: allocator.FromUnshipped})
}

// planExchange compares a sale with an exchange command. The lines of the plan are sorted by SKU, so the existing
// lines keep their relative order.
func (s *State) planExchange(sale *loadedSale, cmd *allocator.Exchange) (plan changePlan) {
	plan.seq = sale.id.Seq
	plan.asReserve.Buyer = sale.buyer
	plan.asReserve.HasAlternatives = cmd.HasAlternatives
	plan.asReserve.Bundles = cmd.Bundles
	plan.buyerCountedHere = s.tracksAllUnitsOfBuyer(&sale.buyer)
	plan.buyerCountedElsewhere = sale.buyerCountedElsewhere && !plan.buyerCountedHere
	existing := resize(&s.existingLineBuf, len(sale.lines))
	for i, sold := range sale.lines {
		l := &existing[i]
		*l = changeLine{newQuantity: allocator.Quantity(*sold.units) - sold.selectedUnshipped, oldIndexPlusOne: i + 1}
		l.SKU = s.stock.at(sold.bucket).sku()
		l.bucket = sold.bucket
		l.hasBucket = true
		l.oldQuantity = allocator.Quantity(*sold.units)
		if l.oldQuantity == 0 { // The SKU may have been deleted and recreated since the line was emptied.
			l.bucket, l.hasBucket = s.stock.findCached(l.SKU)
		}
		if sold.buyerCounterRef != nil {
			l.recordLine.BuyerCounterPlusOne = *sold.buyerCounterRef
			continue
		}
		// A receipt does not refer to a counter. A counter with fewer purged units than the line was reset after
		// the sale, under rules that did not record the reset.
		counterRef := s.buyerCounters.find(&sale.buyer, sold.bucket)
		if counterRef != 0 && s.buyerCounters.entries.At(counterRef-1).purgedUnits >= l.oldQuantity {
			l.recordLine.BuyerCounterPlusOne = counterRef
		}
	}
	plan.lines = s.mergeRequestedLines(existing, cmd.Lines, cmd.NoBackorder)
	for i := range plan.lines {
		plan.lines[i].newQuantity += plan.lines[i].Quantity
	}
	return plan
}

// waiveRulesWithinLimitGroup waives the purchase token, the end of the sale and the buyer for an exchange with
// WithinLimitGroup. If the exchange adds units in total, or if its SKUs do not share one limit group, it sets a rejection
// and returns false.
//
// It leaves unknown SKUs and bundles to validateExchange. The command is then proposed again with the SKU's policy or
// with the bundle's components.
func (s *State) waiveRulesWithinLimitGroup(plan *changePlan) bool {
	var group allocator.LimitGroup
	var added, removed allocator.Quantity
	for i := range plan.lines {
		l := &plan.lines[i]
		added += l.Quantity
		removed += max(0, l.oldQuantity-l.newQuantity)
		if l.newQuantity == l.oldQuantity || !l.hasBucket || s.stock.at(l.bucket).policy.IsBundle {
			continue
		}
		lineGroup := s.stock.at(l.bucket).policy.LimitGroup
		if group = cmp.Or(group, lineGroup); lineGroup[0] == 0 || lineGroup != group {
			s.rejectWithSKU(allocator.CodeNotWithinLimitGroup, l.SKU)
			return false
		}
	}
	if added > removed {
		s.result.Code = allocator.CodeNotWithinLimitGroup
		s.setRejectionDetails("", added, removed)
		return false
	}
	plan.waived = waivers{groups: []allocator.LimitGroup{group}, saleEnd: true, buyer: s.usesRules12()}
	return true
}

// keepsGuestWithinLimits reports whether an exchange of an order without a buyer respects the per-buyer limits. It must
// add no more units of limited SKUs than it removes, or a guest could turn an order of any product into a limited one. The
// order itself must also stay within the limit of each line that grows.
//
// Like waiveRulesWithinLimitGroup, it leaves unknown SKUs and bundles to validateExchange.
func (s *persistentState) keepsGuestWithinLimits(plan *changePlan) bool {
	var gained allocator.Quantity
	unitsByGroup := make(map[allocator.LimitGroup]allocator.Quantity)
	for i := range plan.lines {
		l := &plan.lines[i]
		if s.buyerLimitOf(&l.linePlan) != 0 {
			gained += l.newQuantity - l.oldQuantity
		}
		if group := s.limitGroupOf(&l.linePlan); group != nil {
			unitsByGroup[*group] += l.newQuantity
		}
	}
	for i := range plan.lines {
		l := &plan.lines[i]
		units := l.newQuantity
		if group := s.limitGroupOf(&l.linePlan); group != nil {
			units = unitsByGroup[*group]
		}
		if limit := s.buyerLimitOf(&l.linePlan); l.Quantity > 0 && limit != 0 && units > limit {
			return false
		}
	}
	return gained <= 0
}

// buyerLimitOf returns the per-buyer limit of a line's SKU, or zero if the SKU has none or is unknown.
func (s *persistentState) buyerLimitOf(line *linePlan) allocator.Quantity {
	if !line.hasBucket {
		return 0
	}
	return s.stock.at(line.bucket).policy.MaxPerBuyer
}

// validateExchange is like validateChange, with two more checks for a sale. The sale can become too large, because
// it keeps all its lines and their returned units. Its SKUs can also have been deleted.
func (s *persistentState) validateExchange(
	sale *loadedSale, plan *changePlan,
) (firstCode allocator.Code, rejected *changeLine) {
	for i := range plan.lines {
		switch l := &plan.lines[i]; {
		case l.Quantity == 0:
		case len(plan.lines) > s.maxLines(), l.newQuantity > allocator.MaxQuantity, s.exceedsMaxUnitsEverSold(sale, l):
			return allocator.CodeExchangeExceedsCartLimits, l
		case l.hasBucket && s.stock.at(l.bucket).policy.Deleted:
			return allocator.CodeSKUNotFound, l
		}
	}
	return s.validateChange(plan)
}

// rewriteSaleLines replaces the lines of a sale with the lines of a plan, and returns the updated sale. Existing
// lines keep their units, and new lines start with zero units.
func (s *State) rewriteSaleLines(sale *loadedSale, lines []changeLine) *loadedSale {
	recordLines := resize(&s.recordLineBuf, len(lines))
	for i := range lines {
		recordLines[i] = records.RecordLine{Bucket: lines[i].bucket}
		if lines[i].oldIndexPlusOne == 0 {
			continue
		}
		old := &sale.lines[lines[i].oldIndexPlusOne-1]
		recordLines[i].Units = *old.units
		if old.buyerCounterRef != nil {
			recordLines[i].BuyerCounterPlusOne = *old.buyerCounterRef
		}
		if lines[i].Quantity == 0 {
			recordLines[i].Bucket = old.bucket
		}
	}
	s.replaceProgress(sale.pageLineProgress, sale.indexInPage, len(lines), func(i int) records.LineProgress {
		if lines[i].oldIndexPlusOne == 0 {
			return records.LineProgress{}
		}
		return sale.lines[lines[i].oldIndexPlusOne-1].progress
	})
	if sale.receiptOnly {
		s.records.Receipts.ReplaceLines(sale.id.Seq, recordLines)
		return s.saleFromReceipt(sale.id)
	}
	p := s.records.Edit(sale.record.Slot)
	r := &p.Records[sale.record.RecordIndex]
	s.records.ReplaceLines(p, r, recordLines, p.Revision(r))
	return s.saleFromRecord(sale.id, sale.record)
}

// sellAdditionalUnits commits the units that an exchange adds to each line, and returns the updated sale.
func (s *State) sellAdditionalUnits(sale *loadedSale, plan *changePlan) *loadedSale {
	orderFlags := sale.orderFlags()
	for i := range sale.lines {
		l := &sale.lines[i]
		added := plan.lines[i].Quantity
		m := &l.progress
		if m.AwaitsUnits() {
			s.stock.editBackorderQueues(l.bucket).unshippedInUnfilledPreorders -= allocator.Quantity(*l.units) - l.shipped
		}
		m.Flags |= orderFlags | records.OrderFlagExchanged
		if added == 0 {
			continue
		}
		s.stock.editBackorderQueues(l.bucket) // The queues are part of the replicated state, even if they stay empty.
		backordered := s.takeUnits(l.bucket, accountCommitted, added)
		l.detachFromShipmentCutoff(max(s.clock.now, 1))
		m.Backordered += uint32(backordered)
		s.requestBackorderTicket(allocator.MessageBackorderSold, l.bucket, sale.id.Seq, backordered)
		s.addExchangedUnitsToBuyerCounter(sale, l, plan.lines[i].countedQuantity())
		*l.units += uint32(added)
	}
	sale.keepReceiptFrom(s.clock.now)
	s.markAsPreorderIfBackordered(sale)
	s.storeSaleProgress(sale)
	return sale
}

// addExchangedUnitsToBuyerCounter adds the units that a sale's line is about to gain to the per-buyer counter. It skips
// a receipt that the limit backfill has yet to count.
func (s *State) addExchangedUnitsToBuyerCounter(sale *loadedSale, l *saleLine, added allocator.Quantity) {
	limited := s.stock.at(l.bucket).policy.MaxPerBuyer != 0 && sale.buyer != (allocator.BuyerHash{})
	switch {
	case l.buyerCounterRef != nil:
		line := records.RecordLine{Bucket: l.bucket, Units: *l.units, BuyerCounterPlusOne: *l.buyerCounterRef}
		*l.buyerCounterRef = s.addGrownLineToBuyerCounter(&sale.buyer, sale.id.Seq, line, added)
	case s.buyerCounters.predatesReset(&sale.buyer, l.bucket, sale.id.Seq):
		s.countAddedUnits(&sale.buyer, l.bucket, sale.id.Seq, added)
	case limited && !s.limitBackfill.willVisitReceiptPage(l.bucket, (sale.id.Seq-1)/records.RecordsPerPage):
		s.addPurgedUnitsToBuyerCounter(&sale.buyer, l.bucket, added)
	}
}
