package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// loadedSale gives uniform access to a confirmed reservation, whether it is stored as a record or as a receipt. It
// points into a writable page and is valid only during the current command. loadReservationForTicket also uses it for
// open reservations.
type loadedSale struct {
	id                          allocator.ReservationID
	record                      records.Handle // Valid unless receiptOnly is true.
	receiptOnly                 bool           // The record was purged.
	buyer                       allocator.BuyerHash
	createdAt                   allocator.Millis
	soldAt                      allocator.Millis // A receipt rounds this time up by at most a second.
	returnWindowStart           allocator.Millis // The time of the sale, or of its last shipment, arrival or exchange.
	partiallyConfirmed          bool
	buyerCountedElsewhere       bool   // See records.FlagBuyerOnOtherShard.
	revision                    uint64 // See allocator.Reservation.Revision.
	pageBaseTime                allocator.Millis
	indexInPage                 uint8
	pageLineProgress            *records.ProgressList // The shipped, returned and backordered units of all lines in the page.
	pageLatestReturnWindowStart *allocator.Millis     // The latest return window start in a receipt's page, or nil.
	lines                       []saleLine
}

// saleLine is one line of a sale. Its pointers refer to the stored record or receipt.
type saleLine struct {
	bucket            uint32
	units             *uint32              // The units that were sold and not returned.
	buyerCounterRef   *uint32              // The reference of the per-buyer counter. The pointer is nil for a receipt.
	progress          records.LineProgress // A copy of the line's progress. See storeSaleProgress.
	shipped           allocator.Quantity   // The part of units that was shipped.
	selectedUnshipped allocator.Quantity   // The unshipped units that the current command ships or returns.
	selectedShipped   allocator.Quantity   // The shipped units that the current command returns or unships.
}

// findSaleOrReject loads a confirmed reservation into s.currentSale and returns it. It also finds a sale that has
// only a receipt, if allowReceipt is true or format 5 is enabled. If there is no such sale, it sets a rejection,
// returns nil, and reports whether the rejection is final.
func (s *State) findSaleOrReject(id allocator.ReservationID, allowReceipt bool) (sale *loadedSale, final bool) {
	if allowReceipt || s.format5Since != 0 {
		sale = s.saleFromReceipt(id)
	}
	if sale == nil {
		h, _, r, ok := s.findReservationOrReject(id)
		if !ok {
			return nil, false
		}
		if r.Status != allocator.StatusConfirmed {
			s.rejectWithReservation(allocator.CodeReservationNotConfirmed, h)
			// The rejection is final, because a delayed duplicate could arrive after the confirmation. From format
			// 5 on, applyIdempotently nevertheless does not store it for a return or a shipment.
			return nil, true
		}
		sale = s.saleFromRecord(id, h)
	}
	return sale, false
}

// rejectIfReturnWindowExpired rejects the command if the return window of a sale has ended, and reports whether it
// did. The window of an unfilled pre-order never ends.
func (s *State) rejectIfReturnWindowExpired(sale *loadedSale) bool {
	if !s.returnWindowExpired(sale.returnWindowStart) || s.format5Since != 0 && sale.firstBackorderedLine() >= 0 {
		return false
	}
	s.result.Code = allocator.CodeReturnPeriodOver
	s.setSaleResult(sale)
	return true
}

// recordWasPurged reports whether this shard once had a record with the given ID, and has purged it.
func (s *persistentState) recordWasPurged(id allocator.ReservationID) bool {
	return id.Shard == s.cfg.Shard && s.records.WasPurged(id.Seq)
}

// saleFromRecord loads a record into s.currentSale and returns it.
func (s *State) saleFromRecord(id allocator.ReservationID, h records.Handle) *loadedSale {
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.RecordIndex]
	sale := &s.currentSale
	sale.id = id
	sale.record = h
	sale.receiptOnly = false
	sale.buyer = p.BuyerOf(r)
	sale.pageBaseTime = p.BaseTime
	sale.indexInPage = uint8(h.RecordIndex)
	sale.pageLineProgress = &p.Progress
	sale.pageLatestReturnWindowStart = nil
	sale.createdAt = p.Created(r)
	sale.soldAt = r.Ended
	sale.partiallyConfirmed = r.Flags&records.FlagPartiallySold != 0
	sale.revision = p.Revision(r)
	sale.buyerCountedElsewhere = r.Flags&records.FlagBuyerOnOtherShard != 0
	sale.returnWindowStart = p.Progress.ReturnWindowStart(sale.indexInPage, p.BaseTime, r.Ended)
	for i := range resize(&sale.lines, int(r.LineCount)) {
		l := p.Line(r, i)
		sale.lines[i] = saleLine{bucket: l.Bucket, units: &l.Units, buyerCounterRef: &l.BuyerCounterPlusOne}
	}
	s.loadSaleProgress(sale)
	return sale
}

// saleFromReceipt loads a receipt into s.currentSale and returns it. It returns nil if the reservation still has a
// record, or has no receipt.
func (s *State) saleFromReceipt(id allocator.ReservationID) *loadedSale {
	if !s.recordWasPurged(id) {
		return nil
	}
	page, at, ok := s.records.Receipts.Find(id.Seq)
	if !ok {
		return nil
	}
	p := s.records.Receipts.Edit(page)
	r := &p.Receipts[at]
	sale := &s.currentSale
	sale.id = id
	sale.receiptOnly = true
	sale.buyer = r.Buyer
	sale.pageBaseTime = p.BaseTime
	sale.indexInPage = r.RecordIndex
	sale.pageLineProgress = &p.Progress
	sale.pageLatestReturnWindowStart = &p.LastReturnWindowStart
	sale.createdAt = p.CreatedAt(r)
	sale.soldAt = p.SoldAt(r)
	sale.partiallyConfirmed = r.PartiallySold
	sale.revision = uint64(r.Revision)
	sale.buyerCountedElsewhere = r.BuyerOnOtherShard
	sale.returnWindowStart = p.Progress.ReturnWindowStart(sale.indexInPage, p.BaseTime, sale.soldAt)
	for i := range resize(&sale.lines, int(r.LineCount)) {
		l := &p.LinesOf(r)[i]
		sale.lines[i] = saleLine{bucket: l.Bucket, units: &l.Units}
	}
	s.loadSaleProgress(sale)
	return sale
}

// loadSaleProgress fills in the progress and the shipped units of a sale's lines.
func (s *State) loadSaleProgress(sale *loadedSale) {
	progress := readProgress(*sale.pageLineProgress, sale.indexInPage)
	for i := range sale.lines {
		l := &sale.lines[i]
		l.progress = progress.line(i)
		l.shipped = s.stock.netShippedUnits(l.bucket, *l.units, sale.soldAt, l.progress)
	}
}

// keepReceiptFrom keeps the receipt of a sale for a return window that starts at the given time. A sale that still has
// a record needs nothing.
func (sale *loadedSale) keepReceiptFrom(windowStart allocator.Millis) {
	if sale.receiptOnly {
		*sale.pageLatestReturnWindowStart = max(*sale.pageLatestReturnWindowStart, windowStart)
	}
}

// secondsAfterPageBase converts a time to the seconds after the base time of the sale's page, rounded up.
func (sale *loadedSale) secondsAfterPageBase(at allocator.Millis) uint32 {
	return uint32((at - sale.pageBaseTime + 999) / 1000)
}

// detachFromShipmentCutoff makes a line count as sold at the given time, so that earlier shipment cutoffs no longer
// cover it. The units that count as shipped now stay shipped.
func (l *saleLine) detachFromShipmentCutoff(countsAsSoldAt allocator.Millis) {
	l.progress.SetShippedBySoldBefore(false)
	l.progress.CountsAsSoldAt = countsAsSoldAt
	l.progress.Shipped = uint32(l.shipped) + l.progress.ReturnedAfterShipment
}

// hasUnshippedUnits reports whether any line has units that were neither shipped nor returned.
func (sale *loadedSale) hasUnshippedUnits() bool {
	return slices.ContainsFunc(sale.lines, func(l saleLine) bool { return allocator.Quantity(*l.units) > l.shipped })
}

// hasShipment reports whether any unit has shipped, even if it was returned afterward. A canceled shipment does not count.
func (sale *loadedSale) hasShipment() bool {
	return slices.ContainsFunc(sale.lines, func(l saleLine) bool { return l.shipped > 0 || l.progress.ReturnedAfterShipment > 0 })
}

// isCanceled reports whether all units were returned before any had shipped.
func (sale *loadedSale) isCanceled() bool { return !sale.hasUnshippedUnits() && !sale.hasShipment() }

// orderFlags returns the stored flags that mark the sale as a pre-order or as exchanged. It takes them from the first
// line that has progress, because a line that an exchange has just added has none yet.
func (sale *loadedSale) orderFlags() uint8 {
	progress := readProgress(*sale.pageLineProgress, sale.indexInPage)
	if !progress.hasEntries() {
		return 0
	}
	return progress.rest[0].OrderFlags()
}

// setSaleResult adds the current state of a sale to the result.
func (s *State) setSaleResult(sale *loadedSale) {
	if !sale.receiptOnly {
		s.setReservationResult(sale.record)
		return
	}
	lines := resize(&s.lineBuf, len(sale.lines))
	for i, l := range sale.lines {
		lines[i] = allocator.Line{SKU: s.stock.at(l.bucket).sku(), Quantity: allocator.Quantity(*l.units)}
	}
	reservation := &s.result.Reservation
	*reservation = allocator.Reservation{ID: sale.id, Status: allocator.StatusConfirmed, Lines: lines}
	s.addLineProgressToResult(*sale.pageLineProgress, sale.indexInPage, lines)
	if s.format5Since == 0 {
		reservation.Backordered = nil
		return
	}
	reservation.Created = sale.createdAt
	reservation.Expires = sale.soldAt
	reservation.Ended = sale.soldAt
	reservation.Revision = sale.revision
	s.resetShipmentsInResult()
	for i, l := range sale.lines {
		s.stock.appendShipmentsOfLine(reservation, i, l.bucket, sale.soldAt, l.progress)
	}
}

// resetShipmentsInResult prepares the sale in the result for appendShipmentsOfLine. Results are hashed, so only the
// rules version decides whether they have unshipped units.
func (s *State) resetShipmentsInResult() {
	reservation := &s.result.Reservation
	reservation.Shipped = resize(&s.shippedLineBuf, len(reservation.Lines))[:0]
	reservation.Unshipped = resize(&s.unshippedLineBuf, len(reservation.Lines))[:0]
	reservation.UnshippedKnown = s.usesRules9()
}

// addLineProgressToResult adds the shipped, returned and backordered units of each line to the reservation in the
// result.
func (s *State) addLineProgressToResult(progress records.ProgressList, indexInPage uint8, lines []allocator.Line) {
	reader := readProgress(progress, indexInPage)
	if !reader.hasEntries() {
		return
	}
	reservation := &s.result.Reservation
	reservation.Shipped = resize(&s.shippedLineBuf, len(lines))[:0]
	reservation.Returned = resize(&s.returnedLineBuf, len(lines))[:0]
	reservation.Backordered = resize(&s.backorderedLineBuf, len(lines))[:0]
	reservation.PreorderFilledAt = progress.PreorderFilledAt(indexInPage)
	for i, l := range lines {
		m := reader.line(i)
		reservation.Shipped = appendNonZeroLine(reservation.Shipped, l.SKU, m.Shipped)
		reservation.Returned = appendNonZeroLine(reservation.Returned, l.SKU, m.Returned)
		reservation.Backordered = appendNonZeroLine(reservation.Backordered, l.SKU, m.Backordered)
	}
}

// appendNonZeroLine appends a line with the given units, unless units is zero.
func appendNonZeroLine(lines []allocator.Line, sku allocator.SKU, units uint32) []allocator.Line {
	if units > 0 {
		lines = append(lines, allocator.Line{SKU: sku, Quantity: allocator.Quantity(units)})
	}
	return lines
}
