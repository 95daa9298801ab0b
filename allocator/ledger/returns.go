package ledger

import (
	"slices"

	"stockade/allocator"
)

// applyReturn returns units of a sale, and reports whether the outcome is final. The units become available again,
// unless they are written off.
func (s *State) applyReturn(cmd *allocator.Return) (final bool) {
	if cmd.From != allocator.FromEither || cmd.WriteOff {
		s.ensureReceiptsEnabled()
	}
	if cmd.AllowPurged && s.recordWasPurged(cmd.ID) && !s.records.Receipts.Has(cmd.ID.Seq) {
		return s.returnWithoutReceipt(cmd)
	}
	sale, final := s.findSaleOrReject(cmd.ID, cmd.AllowPurged)
	if sale == nil {
		return final
	}
	ignoresWindow := cmd.From != allocator.FromShipped && s.keepsUnshippedUnitsReturnable(sale)
	if !ignoresWindow && s.rejectIfReturnWindowExpired(sale) {
		return false
	}
	if !s.selectReturnedUnits(sale, cmd) {
		s.setSaleResult(sale)
		// A rejected return of shipped units is final. Otherwise, a delayed duplicate could return the units once
		// they have shipped.
		return cmd.From == allocator.FromShipped
	}
	if cmd.WithoutClientKey && s.rejectIfMayRepeatReturn(sale) {
		s.setSaleResult(sale)
		return false
	}
	s.returnSelectedUnits(sale, cmd.WriteOff, s.clampToSaleTimeBeforeRules6(sale.soldAt, cmd.At))
	s.setSaleResult(sale)
	if !sale.receiptOnly {
		s.commandEventKind = allocator.EventReturned
	} else if returned := s.selectedLines(sale); len(returned) > 0 {
		s.emitEventWithAffectedLines(allocator.EventReturnedAfterPurge, sale.id, returned)
	}
	return true
}

// selectReturnedUnits selects the shipped and the unshipped units that a return takes from each line. It sets a
// rejection and returns false if the return names more units than a line has. It does the same if the return could
// take shipped units and does not say which kind it means.
func (s *State) selectReturnedUnits(sale *loadedSale, cmd *allocator.Return) bool {
	if cmd.From == allocator.FromShipped && len(cmd.Lines) == 0 && s.rejectIfAwaitingFirstShipment(sale) {
		return false
	}
	if misread := s.misreadSaleBeforeRules7(sale); misread != nil && !s.selectFromReturnableUnits(misread, cmd) {
		return false
	}
	return s.selectFromReturnableUnits(sale, cmd)
}

// rejectIfAwaitingFirstShipment rejects a command for all shipped units of a sale that has units but no shipment, and
// reports whether it did. Such a command has overtaken the report of the shipment. A success would change nothing, and
// would spend the key with which the client retries after that report.
func (s *State) rejectIfAwaitingFirstShipment(sale *loadedSale) bool {
	if !s.usesRules12() || sale.hasShipment() {
		return false
	}
	for _, l := range sale.lines {
		if *l.units > 0 {
			s.rejectExcessQuantity(allocator.Line{SKU: s.stock.at(l.bucket).sku(), Quantity: allocator.Quantity(*l.units)}, 0)
			return true
		}
	}
	return false
}

// keepsUntrackedLines reports whether a return cancels the rest of an order of which the buyer keeps shipped goods.
// Untracked lines, such as a coupon or the postage, then belong to those goods, even if their shipment was never reported.
func (s *persistentState) keepsUntrackedLines(sale *loadedSale, cmd *allocator.Return) bool {
	hasShippedGoods := func(l saleLine) bool { return l.shipped > 0 && !s.stock.at(l.bucket).policy.Untracked }
	cancelsRest := cmd.From == allocator.FromUnshipped && len(cmd.Lines) == 0
	return cancelsRest && s.usesRules12() && slices.ContainsFunc(sale.lines, hasShippedGoods)
}

// selectFromReturnableUnits implements selectReturnedUnits for the shipped units that the lines of sale state.
func (s *State) selectFromReturnableUnits(sale *loadedSale, cmd *allocator.Return) bool {
	returnable := resize(&s.lineBuf, len(sale.lines))
	keepsUntracked := s.keepsUntrackedLines(sale, cmd)
	for i, l := range sale.lines {
		b := s.stock.at(l.bucket)
		returnable[i] = allocator.Line{SKU: b.sku()}
		if !keepsUntracked || !b.policy.Untracked {
			returnable[i].Quantity = returnableUnits(cmd.From, allocator.Quantity(*l.units), l.shipped)
		}
	}
	returned, ok := s.resolveRequestedQuantities(returnable, cmd.Lines)
	if !ok {
		return false
	}
	for i := range returned {
		l, q := &sale.lines[i], returned[i].Quantity
		unshipped := allocator.Quantity(*l.units) - l.shipped
		switch {
		case cmd.From == allocator.FromEither && q > 0 && l.shipped > 0 && s.usesRules12():
			// The client may mean to cancel the order, and the shipped units would go on sale while the buyer has them.
			s.rejectWithSKU(allocator.CodeReturnSourceRequired, returnable[i].SKU)
			return false
		case cmd.From == allocator.FromShipped, unshipped == 0:
			l.selectedUnshipped, l.selectedShipped = 0, q
		case cmd.From == allocator.FromUnshipped, l.shipped == 0, q == 0:
			l.selectedUnshipped, l.selectedShipped = q, 0
		case q == unshipped+l.shipped:
			l.selectedUnshipped, l.selectedShipped = unshipped, l.shipped
		default:
			s.rejectWithSKU(allocator.CodeReturnSourceRequired, returnable[i].SKU)
			return false
		}
	}
	return true
}

// returnableUnits returns how many of a line's sold units a return can take, given how many of them were shipped.
func returnableUnits(from allocator.ReturnSource, units, shipped allocator.Quantity) allocator.Quantity {
	switch from {
	case allocator.FromShipped:
		return shipped
	case allocator.FromUnshipped:
		return units - shipped
	}
	return units
}

// returnSelectedUnits applies the return of the units that selectReturnedUnits has selected.
func (s *State) returnSelectedUnits(sale *loadedSale, writeOff bool, at allocator.Millis) {
	for i := range sale.lines {
		l := &sale.lines[i]
		q := l.selectedUnshipped + l.selectedShipped
		if q == 0 {
			continue
		}
		s.logDepartureOfLine(sale, l, at)
		s.restartEndedReturnWindow(sale, l)
		released := s.unarrivedUnitsInWriteOff(sale, i, writeOff)
		s.deductFromUnfilledPreorder(sale, i, l.selectedUnshipped-released, writeOff)
		s.deductFromUnfilledPreorder(sale, i, released, false)
		*l.units -= uint32(q)
		if s.format5Since == 0 {
			remaining := allocator.Quantity(*l.units)
			backordered := s.releaseBackorderedPartOfLine(l.bucket, sale.backorderedUnits(i), q, remaining)
			l.progress.Backordered = uint32(backordered)
		}
		s.subtractReturnFromBuyerCounter(sale, l, q)
		if s.records.Receipts.ReturnWindow != 0 {
			l.progress.Returned += uint32(q)
			l.progress.ReturnedAfterShipment += uint32(l.selectedShipped)
		}
		s.stock.returnSoldUnits(l.bucket, released, 0, false)
		s.returnUnitsAndNotifyAnchor(l.bucket, l.selectedUnshipped-released, l.selectedShipped, writeOff, at)
	}
	s.markPreorderReadyIfFilled(sale)
	s.storeSaleProgress(sale)
}

// unarrivedUnitsInWriteOff returns how many units of a write-off have not arrived yet. They cannot be damaged or
// lost, so they are released instead. The rules of format 5 write them off, which destroys units of the next
// restock.
func (s *persistentState) unarrivedUnitsInWriteOff(sale *loadedSale, line int, writeOff bool) allocator.Quantity {
	if !writeOff || !s.usesRules6() {
		return 0
	}
	l := &sale.lines[line]
	arrived := allocator.Quantity(*l.units) - l.shipped - sale.backorderedUnits(line)
	return max(0, l.selectedUnshipped-arrived)
}

// selectedLines lists the units of a sale that the current command has selected.
func (s *persistentState) selectedLines(sale *loadedSale) (lines []allocator.Line) {
	for _, l := range sale.lines {
		if q := l.selectedUnshipped + l.selectedShipped; q > 0 {
			lines = append(lines, allocator.Line{SKU: s.stock.at(l.bucket).sku(), Quantity: q})
		}
	}
	return lines
}

// subtractReturnFromBuyerCounter removes returned units from the per-buyer counter.
func (s *State) subtractReturnFromBuyerCounter(sale *loadedSale, l *saleLine, q allocator.Quantity) {
	s.buyerCounters.capAddedUnits(l.bucket, sale.id.Seq, allocator.Quantity(*l.units))
	switch {
	case l.buyerCounterRef == nil:
		if !s.buyerCounters.predatesReset(&sale.buyer, l.bucket, sale.id.Seq) {
			s.buyerCounters.subtractPurgedUnits(&sale.buyer, l.bucket, q)
		}
	case *l.buyerCounterRef != 0:
		s.buyerCounters.subtract(*l.buyerCounterRef, q)
		if *l.units == 0 {
			*l.buyerCounterRef = 0
		}
	}
}
