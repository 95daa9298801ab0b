package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A reservation that is confirmed while it has backordered units is a pre-order. It is unfilled until its last unit
// arrives.
//
//   - Units that have not arrived cannot have shipped, and an order ships as a whole. All lines of a pre-order
//     therefore count as sold when its last unit arrives. That time applies to the shipment cutoff and to the
//     return window.
//   - At that time, an event reports that the order is ready to ship.
//   - The receipt of a pre-order is kept for as long as the pre-order is unfilled.

// makePreorderIfBackordered turns a sale with backordered units into a pre-order, and requests a ticket for each
// backordered line. It has no effect on other sales.
func (s *State) makePreorderIfBackordered(sale *loadedSale) {
	if sale.firstBackorderedLine() < 0 {
		return
	}
	s.markAsPreorderIfBackordered(sale)
	s.storeSaleProgress(sale)
	for i, l := range sale.lines {
		s.requestBackorderTicket(allocator.MessageBackorderSold, l.bucket, sale.id.Seq, sale.backorderedUnits(i))
	}
}

// markAsPreorderIfBackordered marks all lines of a sale as waiting for units, if any line has backordered units. It
// requests no tickets. The caller must call storeSaleProgress afterwards.
func (s *State) markAsPreorderIfBackordered(sale *loadedSale) {
	if sale.firstBackorderedLine() < 0 {
		return
	}
	if sale.receiptOnly {
		s.records.Receipts.NotePreorder(sale.id.Seq)
	}
	for i, l := range sale.lines {
		m := &sale.lines[i].progress
		m.SetShippedBySoldBefore(s.stock.shippedByCutoff(l.bucket, sale.soldAt, *m))
		m.Flags |= records.OrderFlagPreorder
		m.CountsAsSoldAt = records.PreorderStillWaiting
		s.stock.editBackorderQueues(l.bucket).unshippedInUnfilledPreorders += allocator.Quantity(*l.units) - l.shipped
	}
}

// backorderedUnits returns the number of a line's units that have not arrived.
func (sale *loadedSale) backorderedUnits(line int) allocator.Quantity {
	return allocator.Quantity(sale.lines[line].progress.Backordered)
}

// firstBackorderedLine returns the index of the first line with backordered units, or -1 if there is none.
func (sale *loadedSale) firstBackorderedLine() int {
	for i := range sale.lines {
		if sale.backorderedUnits(i) > 0 {
			return i
		}
	}
	return -1
}

// markPreorderReadyIfFilled marks a pre-order as ready to ship if it no longer has backordered units, and queues
// its event. It has no effect on other sales. The caller must call storeSaleProgress afterwards.
func (s *State) markPreorderReadyIfFilled(sale *loadedSale) {
	if !sale.lines[0].progress.AwaitsUnits() || sale.firstBackorderedLine() >= 0 {
		return
	}
	for i, l := range sale.lines {
		m := &sale.lines[i].progress
		queues := s.stock.editBackorderQueues(l.bucket)
		shipped := s.stock.netShippedUnits(l.bucket, *l.units, sale.soldAt, *m)
		queues.unshippedInUnfilledPreorders -= allocator.Quantity(*l.units) - shipped
		m.CountsAsSoldAt = max(s.clock.now, 1)
	}
	sale.keepReceiptFrom(s.clock.now)
	s.readyPreordersAwaitingEvent = append(s.readyPreordersAwaitingEvent, sale.id)
}

// deductFromUnfilledPreorder updates line i of an unfilled pre-order before some of its units are shipped or released.
// The caller must call markPreorderReadyIfFilled afterwards.
//
// Released units reduce the backordered units first. Units that leave the warehouse reduce the in-stock units
// first. A shipment of more units than have arrived is accepted, and the next restock covers the difference.
func (s *State) deductFromUnfilledPreorder(sale *loadedSale, i int, units allocator.Quantity, leavesWarehouse bool) {
	l := &sale.lines[i]
	if !l.progress.AwaitsUnits() {
		return
	}
	s.stock.editBackorderQueues(l.bucket).unshippedInUnfilledPreorders -= units
	backordered := min(units, sale.backorderedUnits(i))
	if leavesWarehouse {
		backordered = max(0, units-(allocator.Quantity(*l.units)-l.shipped-sale.backorderedUnits(i)))
		s.adjustIssuedBackorders(l.bucket, -backordered)
	} else {
		s.releaseBackorderedUnits(l.bucket, backordered)
	}
	l.progress.Backordered -= uint32(backordered)
}

// emitPreorderReadyEvents emits an event for each pre-order that was just filled and has units to ship. It
// overwrites s.result.
func (s *State) emitPreorderReadyEvents() {
	for _, id := range s.readyPreordersAwaitingEvent {
		sale, _ := s.findSaleOrReject(id, true)
		// An exchange may have added other backordered units in the meantime.
		if sale.hasUnshippedUnits() && sale.firstBackorderedLine() < 0 {
			s.resetResult()
			s.setSaleResult(sale)
			s.emitResultAsEvent(allocator.EventPreorderReady)
		}
	}
	s.readyPreordersAwaitingEvent = s.readyPreordersAwaitingEvent[:0]
}

// hasUnfilledPreorder reports whether a page has the receipt of a pre-order for which units may still arrive.
func (s *persistentState) hasUnfilledPreorder(p *records.ReceiptPage) bool {
	return s.format5Since != 0 && slices.ContainsFunc(p.Progress, func(m records.LineProgress) bool {
		if m.Backordered == 0 {
			return false
		}
		at, _ := p.Search(m.RecordIndex)
		return !s.stock.at(p.LinesOf(&p.Receipts[at])[m.LineIndex].Bucket).policy.Deleted
	})
}
