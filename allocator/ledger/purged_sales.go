package ledger

import "stockade/allocator"

// Units stay sold after the record and the receipt of their sale are purged. They then exist only in totals per
// bucket and per buyer. The same is true for sales from before format 4, which never had receipts. A command for
// such a sale cannot be validated against its reservation, but it never takes units from a sale that has a record
// or a receipt.

// returnWithoutReceipt handles a return for a sale that has neither a record nor a receipt, and reports whether the
// outcome is final. It rejects the return unless the sale may be from before receipts were enabled.
func (s *State) returnWithoutReceipt(cmd *allocator.Return) (final bool) {
	switch {
	case s.records.Receipts.IsPastReturnWindow(cmd.ID.Seq):
		s.result.Code = allocator.CodeReturnPeriodOver
		return false
	case len(cmd.Lines) == 0 || cmd.WithoutClientKey:
		s.result.Code = allocator.CodeReservationNotFound
		return false
	case s.records.Receipts.ReturnWindow != 0 && cmd.ID.Seq > s.records.Receipts.CompleteAfterSeq:
		s.rejectExcessQuantity(cmd.Lines[0], 0)
		return cmd.From == allocator.FromShipped
	}
	return s.returnUnitsSoldBeforeReceipts(cmd)
}

// shipWithoutReceipt ships units of a sale whose receipt has been purged, and reports whether the outcome is final.
// The sale's lines are unknown, so the command must name them. The only check is that the bucket has that many
// purged units that are not shipped yet.
func (s *State) shipWithoutReceipt(cmd *allocator.Ship) (final bool) {
	if s.format5Since == 0 || len(cmd.Lines) == 0 {
		s.result.Code = allocator.CodeReturnPeriodOver
		return false
	}
	for _, requested := range cmd.Lines {
		shippable := allocator.Quantity(0)
		if bucketNo, known := s.stock.find(requested.SKU); known {
			shippable = s.stock.at(bucketNo).purgedCommitted
		}
		if requested.Quantity > shippable {
			s.rejectExcessQuantity(requested, shippable)
			return false
		}
	}
	for _, l := range cmd.Lines {
		bucketNo, _ := s.stock.find(l.SKU)
		b := s.stock.edit(bucketNo)
		b.purgedCommitted -= l.Quantity
		b.purgedShipped += l.Quantity
		s.noteShipmentOfOrder(bucketNo)
		s.logDeparture(departure{bucket: bucketNo, units: l.Quantity, soldAt: s.records.Receipts.PurgedSalesUntil, leftAt: cmd.At})
		s.stock.markShipped(bucketNo, accountCommitted, l.Quantity)
		s.reportShippedChangeToAnchor(bucketNo, cmd.At)
	}
	s.result.Reservation = allocator.Reservation{ID: cmd.ID, Status: allocator.StatusConfirmed}
	s.emitEventWithAffectedLines(allocator.EventShippedAfterPurge, cmd.ID, cmd.Lines)
	return true
}

// recomputePurgedUnits derives the purged units of buckets and per-buyer counters after a snapshot was read. These
// are all sold units that the records and receipts do not account for.
func (s *State) recomputePurgedUnits(sums *recordSums) {
	for bucketNo, sold := range sums.committed {
		b := s.stock.buckets.Edit(uint32(bucketNo), s.stock.copyOnWriteEpoch)
		b.purgedCommitted = b.accounts[accountCommitted] - sold
	}
	for index, units := range sums.buyerUnits {
		if e := s.buyerCounters.entries.Edit(uint32(index), s.buyerCounters.copyOnWriteEpoch); e.buyer != (allocator.BuyerHash{}) {
			e.purgedUnits = e.units - units
		}
	}
}
