package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// setReturnWindow sets how long sold units can be returned. From the first call on, a sale leaves a receipt when
// its record is purged.
func (s *State) setReturnWindow(window allocator.Millis) {
	receipts := &s.records.Receipts
	if receipts.ReturnWindow == 0 {
		receipts.CompleteAfterSeq = s.records.LastSeq()
		receipts.PurgedSalesUntil = max(0, s.clock.now-s.cfg.Retention)
		s.initAlertLevels()
	}
	receipts.ReturnWindow = window
	// Defer further purges to the next timestamp, so that the state does not depend on how commands are batched.
	s.clock.numPagesPurgedAtTimestamp = maxPagePurgesPerTimestamp
}

// ensureReceiptsEnabled enables receipts with the longest return window, unless they are enabled already. A command
// or message that uses a feature of format 4 must call it, because it can arrive before the first
// allocator.SetReturnWindow. Snapshots contain the fields of format 4 only if receipts are enabled.
func (s *State) ensureReceiptsEnabled() {
	if s.records.Receipts.ReturnWindow == 0 {
		s.setReturnWindow(allocator.MaxReturnWindow)
	}
}

// ReturnWindow returns how long sold units can be returned. It returns 0 if receipts are not enabled yet, in which
// case returns have no time limit.
func (s *persistentState) ReturnWindow() allocator.Millis { return s.records.Receipts.ReturnWindow }

// returnWindowExpired reports whether a return window that started at the given time has ended.
func (s *persistentState) returnWindowExpired(windowStart allocator.Millis) bool {
	return s.records.Receipts.ReturnWindow != 0 && windowStart+s.records.Receipts.ReturnWindow < s.clock.now
}

// purgeRecordPage purges a page of records. The sold units remain in receipts or, if receipts are not enabled, only
// in the totals of their buckets.
func (s *State) purgeRecordPage(slot uint32) {
	p, receiptsEnabled := s.records.Page(slot), s.records.Receipts.ReturnWindow != 0
	for i := range p.Count {
		r := &p.Records[i]
		if !r.IsSold() {
			continue
		}
		for j := range int(r.LineCount) {
			l := p.Line(r, j)
			if !receiptsEnabled {
				s.stock.markCommittedAsPurged(l.Bucket, allocator.Quantity(l.Units))
			}
			if l.BuyerCounterPlusOne != 0 {
				s.buyerCounters.markPurged(l.BuyerCounterPlusOne, allocator.Quantity(l.Units))
			}
		}
	}
	shipmentCutoff := func(bucket uint32) allocator.Millis { return s.stock.at(bucket).shippedIfSoldBefore }
	s.records.PurgePage(slot, s.receiptContents(), shipmentCutoff)
}

// receiptContents returns what a new receipt keeps, which is what the current snapshot version can store.
func (s *persistentState) receiptContents() records.ReceiptContents {
	switch {
	case s.usesRules6():
		return records.KeepTextHashes
	case s.format5Since != 0:
		return records.KeepKeys
	}
	return records.KeepUnits
}

// purgeReceiptPage purges a page of receipts. The units of those sales can no longer be returned.
func (s *State) purgeReceiptPage(pageIndex int) {
	p := s.records.Receipts.Pages[pageIndex]
	for i := range p.Receipts {
		s.markReceiptAsPurged(p, &p.Receipts[i])
	}
	s.records.PurgeReceiptPage(pageIndex)
}

// markReceiptAsPurged moves the unshipped units of a receipt to the totals of purged sales. The caller must remove the receipt.
func (s *State) markReceiptAsPurged(p *records.ReceiptPage, r *records.Receipt) {
	reader := readProgress(p.Progress, r.RecordIndex)
	for i, l := range p.LinesOf(r) {
		progress := reader.line(i)
		unshipped := allocator.Quantity(l.Units) - s.stock.netShippedUnits(l.Bucket, l.Units, p.SoldAt(r), progress)
		s.stock.markCommittedAsPurged(l.Bucket, unshipped)
		if progress.AwaitsUnits() {
			queues := s.stock.backorderQueues.Edit(s.stock.at(l.Bucket).backorderQueuesRef-1, s.stock.copyOnWriteEpoch)
			queues.unshippedInUnfilledPreorders -= unshipped
		}
	}
}
