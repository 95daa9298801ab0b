package ledger

import "stockade/allocator"

// setReturnWindow sets how long sold units can be returned. From the first call on, a sale leaves a receipt when
// its record is purged.
func (s *State) setReturnWindow(window allocator.Millis) {
	receipts := &s.records.Receipts
	if receipts.Keep == 0 {
		receipts.From = s.records.Last()
		receipts.Settled = max(0, s.clock.now-s.cfg.Retention)
		s.initAlertLevels()
	}
	receipts.Keep = window
	// Defer further purges to the next timestamp, so that the state does not depend on how commands are batched.
	s.clock.numPagesPurged = maxPagePurgesPerTimestamp
}

// ensureReceiptsEnabled enables receipts with the longest return window, unless they are enabled already. A command
// or message that uses a feature of format 4 must call it, because it can arrive before the first
// allocator.KeepReceipts. Snapshots contain the fields of format 4 only if receipts are enabled.
func (s *State) ensureReceiptsEnabled() {
	if s.records.Receipts.Keep == 0 {
		s.setReturnWindow(allocator.MaxReturnsFor)
	}
}

// ReturnWindow returns how long sold units can be returned. It returns 0 if receipts are not enabled yet, in which
// case returns have no time limit.
func (s *persistentState) ReturnsFor() allocator.Millis { return s.records.Receipts.Keep }

// returnWindowExpired reports whether a return window that started at the given time has ended.
func (s *persistentState) returnWindowExpired(windowStart allocator.Millis) bool {
	return s.records.Receipts.Keep != 0 && windowStart+s.records.Receipts.Keep < s.clock.now
}

// purgeRecordPage purges a page of records. The sold units remain in receipts or, if receipts are not enabled, only
// in the totals of their buckets.
func (s *State) purgeRecordPage(slot uint32) {
	p, receiptsEnabled := s.records.Page(slot), s.records.Receipts.Keep != 0
	for i := range p.Count {
		r := &p.Records[i]
		if !r.Sold() {
			continue
		}
		for j := range int(r.Lines) {
			l := p.Line(r, j)
			if !receiptsEnabled {
				s.stock.markCommittedAsPurged(l.Bucket, allocator.Quantity(l.Units))
			}
			if l.Purchase != 0 {
				s.buyerCounters.markPurged(l.Purchase, allocator.Quantity(l.Units))
			}
		}
	}
	shipmentCutoff := func(bucket uint32) allocator.Millis { return s.stock.at(bucket).shipmentCutoff }
	s.records.Drop(slot, s.format5Since != 0, shipmentCutoff)
}

// purgeReceiptPage purges a page of receipts. The units of those sales can no longer be returned.
func (s *State) purgeReceiptPage(pageIndex int) {
	p := s.records.Receipts.Pages[pageIndex]
	for i := range p.Receipts {
		for j, l := range p.LinesOf(&p.Receipts[i]) {
			r := &p.Receipts[i]
			progress := p.Moves.Of(r.Place, j)
			unshipped := allocator.Quantity(l.Units) - s.stock.netShippedUnits(l.Bucket, l.Units, p.EndedAt(r), progress)
			s.stock.markCommittedAsPurged(l.Bucket, unshipped)
			if progress.Waits() {
				queues := s.stock.backorderQueues.Edit(s.stock.at(l.Bucket).backorderQueuesRef-1, s.stock.epoch)
				queues.preorderUnshipped -= unshipped
			}
		}
	}
	s.records.DropReceipts(pageIndex)
}
