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
	s.markAsPreorderIfBackordered(sale)
	for i, l := range sale.lines() {
		s.requestBackorderTicket(allocator.MessageBackorderSold, l.bucket, sale.id.Seq, sale.backorderedUnits(i))
	}
}

// markAsPreorderIfBackordered marks all lines of a sale as waiting for units, if any line has backordered units. It
// requests no tickets.
func (s *State) markAsPreorderIfBackordered(sale *loadedSale) {
	if sale.firstBackorderedLine() < 0 {
		return
	}
	for i, l := range sale.lines() {
		m := s.editLineProgress(sale, i)
		m.SetShippedBySoldBefore(s.stock.shippedByCutoff(l.bucket, sale.soldAt, *m))
		m.Flags |= records.OrderFlagPreorder
		m.CountsAsSoldAt = records.PreorderStillWaiting
		s.stock.editBackorderQueues(l.bucket).unshippedInUnfilledPreorders += allocator.Quantity(*l.units) - l.shipped
	}
}

// backorderedUnits returns the number of a line's units that have not arrived.
func (sale *loadedSale) backorderedUnits(line int) allocator.Quantity {
	return allocator.Quantity(sale.pageLineProgress.Get(sale.indexInPage, line).Backordered)
}

// firstBackorderedLine returns the index of the first line with backordered units, or -1 if there is none.
func (sale *loadedSale) firstBackorderedLine() int {
	for i := range sale.numLines {
		if sale.backorderedUnits(i) > 0 {
			return i
		}
	}
	return -1
}

// findLineForTicket returns the open or confirmed reservation with sequence number seq, and the index of its line
// for a bucket. It returns nil if the reservation has ended otherwise, was purged, or has no such line.
func (s *State) findLineForTicket(bucketNo uint32, seq uint64) (sale *loadedSale, line int) {
	id := allocator.ReservationID{Shard: s.cfg.Shard, Seq: seq}
	if h, ok := s.records.FindBySeq(seq); !ok {
		sale = s.saleFromReceipt(id)
	} else if _, r := s.records.At(h); r.Status == allocator.StatusReserved || r.Status == allocator.StatusConfirmed {
		sale = s.saleFromRecord(id, h)
	}
	if sale != nil {
		if line = slices.IndexFunc(sale.lines(), func(l saleLine) bool { return l.bucket == bucketNo }); line >= 0 {
			return sale, line
		}
	}
	return nil, 0
}

// fillBackorder gives units that have arrived to a reservation's backordered line, and returns how many of them the
// line needed.
func (s *State) fillBackorder(bucketNo uint32, seq uint64, units allocator.Quantity) allocator.Quantity {
	sale, i := s.findLineForTicket(bucketNo, seq)
	if sale == nil || sale.backorderedUnits(i) == 0 {
		return 0
	}
	units = min(units, sale.backorderedUnits(i))
	s.setLineBackordered(sale.pageLineProgress, sale.indexInPage, i, sale.backorderedUnits(i)-units)
	s.markPreorderReadyIfFilled(sale)
	return units
}

// markPreorderReadyIfFilled marks a pre-order as ready to ship if it no longer has backordered units, and queues
// its event. It has no effect on other sales.
func (s *State) markPreorderReadyIfFilled(sale *loadedSale) {
	if !sale.pageLineProgress.Get(sale.indexInPage, 0).AwaitsUnits() || sale.firstBackorderedLine() >= 0 {
		return
	}
	for i, l := range sale.lines() {
		m := s.editLineProgress(sale, i)
		queues := s.stock.editBackorderQueues(l.bucket)
		shipped := s.stock.netShippedUnits(l.bucket, *l.units, sale.soldAt, *m)
		queues.unshippedInUnfilledPreorders -= allocator.Quantity(*l.units) - shipped
		m.CountsAsSoldAt = max(s.clock.now, 1)
	}
	if sale.pageLatestReturnWindowStart != nil {
		*sale.pageLatestReturnWindowStart = max(*sale.pageLatestReturnWindowStart, s.clock.now)
	}
	s.readyPreordersAwaitingEvent = append(s.readyPreordersAwaitingEvent, sale.id)
}

// deductFromUnfilledPreorder updates line i of an unfilled pre-order before some of its units are shipped or released.
// The caller must call markPreorderReadyIfFilled afterwards.
//
// Released units reduce the backordered units first. Units that leave the warehouse reduce the in-stock units
// first. A shipment of more units than have arrived is accepted, and the next restock covers the difference.
func (s *State) deductFromUnfilledPreorder(sale *loadedSale, i int, units allocator.Quantity, leavesWarehouse bool) {
	l := &sale.lineBuf[i]
	if !sale.pageLineProgress.Get(sale.indexInPage, i).AwaitsUnits() {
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
	s.setLineBackordered(sale.pageLineProgress, sale.indexInPage, i, sale.backorderedUnits(i)-backordered)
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
