package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// Canceling a shipment makes shipped units unshipped again, for a voided label or a failed delivery. The order stays
// sold, so no unit becomes available. The book inventory rises at the stated time. If the last inventory count was
// later, it made the units available, and they are removed from the available units again (movements.go).
//
// The affected lines count as sold at the time of the command, like lines that an exchange increases. Otherwise, an
// earlier shipment cutoff, or the retry of one, would ship them again.

// cancelShipment applies an allocator.CancelShipment, and reports whether the outcome is final.
func (s *State) cancelShipment(cmd *allocator.CancelShipment) (final bool) {
	if s.recordWasPurged(cmd.ID) && s.records.Receipts.IsPastReturnWindow(cmd.ID.Seq) {
		s.result.Code = allocator.CodeReturnPeriodOver
		return false
	}
	sale, final := s.findSaleOrReject(cmd.ID, true)
	if sale == nil || s.rejectIfReturnWindowExpired(sale) {
		return final
	}
	if !s.selectReturnedUnits(sale, &allocator.Return{Lines: cmd.Lines, From: allocator.FromShipped}) {
		s.setSaleResult(sale)
		return false
	}
	canceled := s.selectedLines(sale)
	if len(canceled) == 0 {
		s.setSaleResult(sale)
		return true
	}
	for i := range sale.lines {
		sale.lines[i].progress.Flags |= records.OrderFlagShipmentCanceled
		s.unshipLine(sale, &sale.lines[i], cmd.At)
	}
	sale.keepReceiptFrom(s.clock.now)
	s.storeSaleProgress(sale)
	s.setSaleResult(sale)
	s.emitEventWithAffectedLines(allocator.EventShipmentCanceled, sale.id, canceled)
	return true
}

// unshipLine makes the selected shipped units of a line unshipped again, as of the given time.
func (s *State) unshipLine(sale *loadedSale, l *saleLine, at allocator.Millis) {
	units := l.selectedShipped
	if units == 0 {
		return
	}
	l.shipped -= units
	countsAsSoldAt := max(s.clock.now, 1)
	if l.progress.AwaitsUnits() {
		countsAsSoldAt = records.PreorderStillWaiting
		s.stock.editBackorderQueues(l.bucket).unshippedInUnfilledPreorders += units
	}
	l.detachFromShipmentCutoff(countsAsSoldAt)
	s.records.IndexSoldLine(l.bucket, sale.id.Seq) // A shipment cutoff may have removed the line from the sales index.
	s.stock.markShipped(l.bucket, accountCommitted, -units)
	s.reportShippedChangeToAnchor(l.bucket, at)
}
