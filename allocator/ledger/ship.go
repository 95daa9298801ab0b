package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// Shipped units leave the accounts of the shard that sold them. The SKU's anchor tracks the on-hand stock, so other
// shards send it a message with each change of their shipped total. An outbox contains at most one batch of these
// messages per SKU, so that it does not fill up while the anchor is unreachable.

// ship marks the named units of a sale as shipped, or all remaining units if the command names none. It reports
// whether the outcome is final.
func (s *State) ship(cmd *allocator.Ship) (final bool) {
	s.ensureReceiptsEnabled()
	if s.recordWasPurged(cmd.ID) && s.records.Receipts.IsPastReturnWindow(cmd.ID.Seq) {
		return s.shipWithoutReceipt(cmd)
	}
	sale, final := s.findSaleOrReject(cmd.ID, true)
	if sale == nil || s.format5Since == 0 && s.rejectIfReturnWindowExpired(sale) {
		return final
	}
	if !s.selectShippedUnits(sale, cmd.Lines) || cmd.Key == (allocator.Key{}) && s.rejectIfMayRepeatShipment(sale) {
		s.setSaleResult(sale)
		return false
	}
	shipped := false
	for i, l := range sale.lines {
		shipped = shipped || l.selectedUnshipped > 0
		s.logDepartureOfLine(sale, &l, cmd.At)
		s.shipLine(sale, i)
		s.reportShippedChangeToAnchor(l.bucket, s.clampToSaleTimeBeforeRules6(sale.soldAt, cmd.At))
	}
	s.markPreorderReadyIfFilled(sale)
	s.storeSaleProgress(sale)
	s.setSaleResult(sale)
	switch {
	case !shipped && cmd.Key == allocator.Key{}:
		s.result.Replayed = true
	case !shipped:
	case sale.receiptOnly:
		s.emitEventWithAffectedLines(allocator.EventShippedAfterPurge, sale.id, s.selectedLines(sale))
	default:
		s.commandEventKind = allocator.EventShipped
	}
	return true
}

// selectShippedUnits selects the units that a shipment takes from each line. It selects none from a line that
// already counts as shipped because of the shipment cutoff. If the request is invalid, it sets a rejection and
// returns false.
func (s *State) selectShippedUnits(sale *loadedSale, requested []allocator.Line) bool {
	if s.usesRules12() && sale.isCanceled() { // Its units may have been sold again.
		s.result.Code = allocator.CodeReservationCanceled
		return false
	}
	// A shipment of an unfilled pre-order must name its lines. Otherwise, a retry would ship units that arrived since.
	if i := sale.firstBackorderedLine(); i >= 0 && len(requested) == 0 && s.format5Since != 0 {
		s.result.Code = allocator.CodeReservationBackordered
		s.setRejectionDetails(s.stock.at(sale.lines[i].bucket).sku(), sale.backorderedUnits(i), 0)
		return false
	}
	shippable := resize(&s.lineBuf, len(sale.lines))
	coveredByCutoff := func(i int) bool {
		return s.format5Since != 0 &&
			s.stock.shippedByCutoff(sale.lines[i].bucket, sale.soldAt, sale.lines[i].progress)
	}
	for i, l := range sale.lines {
		shippable[i] = allocator.Line{SKU: s.stock.at(l.bucket).sku(), Quantity: allocator.Quantity(*l.units)}
		if !coveredByCutoff(i) {
			shippable[i].Quantity -= l.shipped
		}
	}
	chosen, ok := s.resolveRequestedQuantities(shippable, requested)
	for i := range chosen {
		sale.lines[i].selectedUnshipped = chosen[i].Quantity
		if coveredByCutoff(i) {
			sale.lines[i].selectedUnshipped = 0
		}
	}
	return ok
}

func (s *State) shipLine(sale *loadedSale, i int) {
	l := &sale.lines[i]
	if l.selectedUnshipped == 0 {
		return
	}
	s.deductFromUnfilledPreorder(sale, i, l.selectedUnshipped, true)
	s.stock.markShipped(l.bucket, accountCommitted, l.selectedUnshipped)
	s.noteShipmentOfOrder(l.bucket)
	m := &l.progress
	m.Shipped += uint32(l.selectedUnshipped)
	m.WindowRestartOffsetSeconds = sale.secondsAfterPageBase(s.clock.now)
	sale.keepReceiptFrom(sale.pageBaseTime + allocator.Millis(m.WindowRestartOffsetSeconds)*1000)
}

// noteShipmentOfOrder records that a client reports the shipments of single orders.
func (s *State) noteShipmentOfOrder(bucketNo uint32) {
	s.stock.edit(bucketNo).clientReportsShipments = true
	s.shipsOrders = s.usesRules13()
}

// reportShippedChangeToAnchor reports how a bucket's shipped total has changed since the last report. The anchor
// records a stock movement, and any other shard sends a message to the anchor. at is the time of the change, and zero
// means now.
func (s *State) reportShippedChangeToAnchor(bucketNo uint32, at allocator.Millis) {
	b := s.stock.at(bucketNo)
	change := b.shipped - b.shippedReportedToAnchor
	if b.policy.Deleted || b.policy.Untracked || b.shipmentReportInFlight && s.format5Since == 0 {
		return
	}
	if change != 0 {
		s.stock.edit(bucketNo).shippedReportedToAnchor = b.shipped
	}
	switch {
	case b.isAnchor && change != 0:
		s.recordStockMovement(allocator.EventSKUShipped, bucketNo, movement{units: -change, at: at}, "")
	case b.isAnchor:
	case s.format5Since != 0:
		s.queueShipmentForAnchor(bucketNo, change, s.timeOrLogTime(at))
	case change != 0:
		s.sendShipmentMessage(bucketNo, outboxEntry{kind: allocator.MessageShipped, bucket: bucketNo, quantity: change})
	}
}

// shipmentBatchOutboxLimit is the outbox length from which a batch of stock movements has only one message. It keeps
// batches from crowding out other messages.
const shipmentBatchOutboxLimit = MaxOutboxMessages / 4

// queueShipmentForAnchor adds a movement to those that the anchor has yet to receive. Once the anchor has
// acknowledged the previous batch, it sends the pending movements as the next batch, one message per timestamp. The
// rules of format 5 send one message per batch.
func (s *State) queueShipmentForAnchor(bucketNo uint32, change allocator.Quantity, at allocator.Millis) {
	if change != 0 {
		s.appendToMovementLog(bucketNo, at, change)
	}
	if s.shipmentBatchUnacknowledged(bucketNo) {
		return
	}
	box := s.outboxToAnchor(s.stock.at(bucketNo))
	for len(s.stock.movements(bucketNo)) > 0 {
		log := s.stock.editMovementLog(bucketNo)
		next := log.entries[0]
		log.entries = log.entries[1:]
		if next.units == 0 {
			continue
		}
		entry := outboxEntry{kind: allocator.MessageShippedAt, bucket: bucketNo, quantity: next.units, ticketOrTime: uint64(next.at)}
		s.sendShipmentMessage(bucketNo, entry)
		if !s.usesRules6() || box.len() >= shipmentBatchOutboxLimit {
			return
		}
	}
}

// shipmentBatchUnacknowledged reports whether the outbox has a message of the bucket's last batch of movements.
// Every acknowledged message clears the bucket's shipmentReportInFlight flag. A batch is contiguous, so its
// remainder is then at the head of the outbox.
func (s *persistentState) shipmentBatchUnacknowledged(bucketNo uint32) bool {
	b := s.stock.at(bucketNo)
	box := s.outboxToAnchor(b)
	if b.shipmentReportInFlight || box.len() == 0 {
		return b.shipmentReportInFlight
	}
	head := box.at(box.lastAckedSeq + 1)
	return head.bucket == bucketNo && head.kind.ReportsShipment()
}

func (s *State) sendShipmentMessage(bucketNo uint32, entry outboxEntry) {
	b := s.stock.edit(bucketNo)
	b.shipmentReportInFlight = true
	s.outboxToAnchor(b).push(entry)
}

// onShipmentMessage records at the anchor that another shard has shipped units. A negative change means that
// shipped units were returned, or that their shipment was canceled.
func (s *State) onShipmentMessage(bucketNo uint32, change allocator.Quantity, at allocator.Millis) {
	s.ensureReceiptsEnabled()
	if at != 0 {
		s.enableFormat5()
	}
	b := s.stock.edit(bucketNo)
	b.shippedElsewhereLessMovedIn += change
	if !s.usesRules6() { // A write-off sends the same message as a shipment. The sender's own flag distinguishes them.
		b.clientReportsShipments = true
	}
	s.recordStockMovement(allocator.EventSKUShipped, bucketNo, movement{units: -change, at: at}, "")
}

// shipUnitsSoldBefore marks all units of a SKU as shipped that this shard sold before a cutoff time. It stores the
// cutoff once in the bucket, because there may be millions of such sales.
func (s *State) shipUnitsSoldBefore(cmd *allocator.ShipSoldBefore) {
	before := min(cmd.Before, s.clock.now) // The cutoff must not cover future sales.
	if s.usesRules12() {
		// Even a cutoff that ships nothing emits the event, so that consumers can catch up with cutoffs that had none.
		s.emitShippedByTime(cmd.SKU, before)
	}
	bucketNo, known := s.stock.find(cmd.SKU)
	if !known {
		return // This shard has never sold the SKU.
	}
	s.ensureReceiptsEnabled()
	q := s.countUnshippedSales(bucketNo, before, s.records.FilterSalesIndex)
	b := s.stock.edit(bucketNo)
	if before > s.records.Receipts.PurgedSalesUntil {
		q += b.purgedCommitted
		b.purgedShipped += b.purgedCommitted
		b.purgedCommitted = 0
	}
	b.clientReportsShipments = true
	b.shippedIfSoldBefore = max(b.shippedIfSoldBefore, before)
	s.stock.markShipped(bucketNo, accountCommitted, q)
	s.logDeparture(departure{bucket: bucketNo, units: q, soldAt: max(0, before-1), leftAt: cmd.At})
	s.reportShippedChangeToAnchor(bucketNo, s.clampToSaleTimeBeforeRules6(before, cmd.At))
}

// UnshippedUnitsSoldBefore predicts how many units of a SKU an allocator.ShipSoldBefore would mark as shipped in this
// shard.
func (s *State) UnshippedUnitsSoldBefore(sku allocator.SKU, before allocator.Millis) allocator.Quantity {
	bucketNo, known := s.stock.find(sku)
	if !known {
		return 0
	}
	units := s.countUnshippedSales(bucketNo, before, s.records.ReadSalesIndex)
	if before > s.records.Receipts.PurgedSalesUntil {
		units += s.stock.at(bucketNo).purgedCommitted
	}
	return units
}

// salesIndexScan is records.Table.FilterSalesIndex or records.Table.ReadSalesIndex.
type salesIndexScan func(bucketNo uint32, before allocator.Millis, keep func(records.SoldLine) bool)

// countUnshippedSales returns the number of unshipped units of a bucket that were sold before a time, without those
// whose receipts were purged. If scan removes their sales from the sales index, the caller must mark the units as
// shipped.
//
// A pre-order counts as sold when its last unit arrives, an exchanged line when it last grew, and a line whose
// shipment was canceled at the time of that cancellation.
func (s *State) countUnshippedSales(bucketNo uint32, before allocator.Millis, scan salesIndexScan) allocator.Quantity {
	b := s.stock.at(bucketNo)
	units := s.stock.shippableUnits(b) - b.purgedCommitted
	scan(bucketNo, before, func(line records.SoldLine) (keep bool) {
		if max(line.SoldAt, line.Progress.CountsAsSoldAt) < before {
			return false
		}
		shipped := s.stock.netShippedUnits(bucketNo, line.Units, line.SoldAt, line.Progress)
		remaining := allocator.Quantity(line.Units) - shipped
		if !line.Progress.AwaitsUnits() { // shippableUnits already excludes the units of waiting pre-orders.
			units -= remaining
		}
		return remaining > 0
	})
	return units
}

// netShippedUnits returns the units of a sold line that were shipped and not returned. That is all units if the
// shipment cutoff covers the line, and otherwise the units that were reported for its reservation.
func (s *stock) netShippedUnits(bucketNo, units uint32, soldAt allocator.Millis, progress records.LineProgress) allocator.Quantity {
	// Before format 7, both totals could wrap around. Their difference in 32 bits is correct even then.
	reported := progress.Shipped - progress.ReturnedAfterShipment
	// The first condition saves reading the bucket, which would probably miss the CPU's cache.
	if reported == units || s.shippedByCutoff(bucketNo, soldAt, progress) {
		return allocator.Quantity(units)
	}
	return allocator.Quantity(reported)
}

// shippedByCutoff reports whether a line counts as shipped because it was sold before the bucket's shipment cutoff.
func (s *stock) shippedByCutoff(bucketNo uint32, soldAt allocator.Millis, progress records.LineProgress) bool {
	return progress.ShippedBySoldBefore() || max(soldAt, progress.CountsAsSoldAt) < s.at(bucketNo).shippedIfSoldBefore
}

// appendShipmentsOfLine adds the units of r.Lines[i] to r.Shipped, and to r.Unshipped if r.UnshippedKnown is true.
// The shipped units include those that were returned afterwards.
func (s *stock) appendShipmentsOfLine(
	r *allocator.Reservation, i int, bucketNo uint32, soldAt allocator.Millis, progress records.LineProgress,
) {
	sku, units := r.Lines[i].SKU, uint32(r.Lines[i].Quantity)
	netShipped := uint32(s.netShippedUnits(bucketNo, units, soldAt, progress))
	r.Shipped = appendNonZeroLine(r.Shipped, sku, netShipped+progress.ReturnedAfterShipment)
	if r.UnshippedKnown {
		r.Unshipped = appendNonZeroLine(r.Unshipped, sku, units-netShipped)
	}
}
