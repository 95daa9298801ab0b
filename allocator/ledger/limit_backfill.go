package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// When a SKU gets a per-buyer limit, the units that buyers have already reserved or bought must count against it. A
// SKU without a limit has no counters, so the shard backfills them by scanning its counters, receipts and records.
// It scans a limited number of pages at each timestamp, so that no command is delayed for long, and purges no
// expired pages in the meantime. It skips buyers whom a split has moved to another shard, and reservations that
// predate a reset (buyer_resets.go).
//
// When a SKU with a limit is deleted, the same scan frees its counters.

// maxBackfillPagesPerTimestamp limits the pages that a backfill scans at one timestamp, to about 65,000 records.
const maxBackfillPagesPerTimestamp = 256

// limitBackfill is the progress of the scan that builds the per-buyer counters. One scan covers all SKUs that were
// pending when it started.
type limitBackfill struct {
	activeBuckets  []uint32  // The buckets that the current scan covers, sorted.
	pendingBuckets bucketSet // The buckets for the next scan.
	phase          uint64
	nextPage       uint64 // The next page to scan in the current phase.
	endRecordPage  uint64 // The first page of records that did not exist when the scan started.

	// remainingRecordPages caches the numbers of the record pages from nextPage on. It is nil until they are
	// listed, and is not part of a snapshot.
	remainingRecordPages []uint64
}

// These are the phases of a limit backfill, in order.
const (
	backfillPhaseClearCounters uint64 = iota // Removes the purged units, which the next phase counts again.
	backfillPhaseReceipts
	backfillPhaseRecords
	numBackfillPhases
)

// scheduleLimitBackfill schedules a backfill for a SKU that has just received a per-buyer limit, or that was
// deleted with one. The backfill starts at the next timestamp, so that the state does not depend on how commands
// are batched.
func (s *State) scheduleLimitBackfill(bucketNo uint32, oldLimit allocator.Quantity) {
	p := &s.stock.at(bucketNo).policy
	if oldLimit != 0 && !p.Deleted || p.MaxPerBuyer == 0 || s.records.Receipts.ReturnWindow == 0 {
		return
	}
	s.limitBackfill.pendingBuckets.add(bucketNo)
	s.clock.numPagesBackfilledAtTimestamp = maxBackfillPagesPerTimestamp
}

// limitBackfillPending reports whether the per-buyer counters of a SKU are still incomplete.
func (s *persistentState) limitBackfillPending(bucketNo uint32) bool {
	return s.limitBackfill.includesBucket(bucketNo) || s.limitBackfill.pendingBuckets.contains(bucketNo)
}

// advanceLimitBackfill continues the backfill up to the work limit of the timestamp. It reports whether no backfill
// remains.
func (s *State) advanceLimitBackfill() bool {
	backfill := &s.limitBackfill
	for s.clock.numPagesBackfilledAtTimestamp < maxBackfillPagesPerTimestamp {
		if len(backfill.activeBuckets) == 0 {
			if backfill.pendingBuckets.size == 0 {
				return true
			}
			endPage := (s.records.LastSeq() + records.RecordsPerPage - 1) / records.RecordsPerPage
			*backfill = limitBackfill{activeBuckets: slices.Collect(backfill.pendingBuckets.all()), endRecordPage: endPage}
		}
		weight := 0
		switch backfill.phase {
		case backfillPhaseClearCounters:
			weight = s.backfillClearPurgedUnitsInPage(backfill)
		case backfillPhaseReceipts:
			weight = s.backfillReceiptPage(backfill)
		case backfillPhaseRecords:
			weight = s.backfillRecordPage(backfill)
		}
		countWork(&s.clock.numPagesBackfilledAtTimestamp, max(1, weight), maxBackfillPagesPerTimestamp)
		if weight > 0 {
			continue
		}
		if backfill.phase == backfillPhaseClearCounters { // Deleted SKUs need only the first phase.
			backfill.activeBuckets = slices.DeleteFunc(backfill.activeBuckets, func(bucketNo uint32) bool {
				return s.stock.at(bucketNo).policy.Deleted
			})
		}
		backfill.phase++
		backfill.nextPage = 0
		if backfill.phase == numBackfillPhases || len(backfill.activeBuckets) == 0 {
			*backfill = limitBackfill{pendingBuckets: backfill.pendingBuckets}
		}
	}
	return len(backfill.activeBuckets)+backfill.pendingBuckets.size == 0
}

func (lb *limitBackfill) includesBucket(bucket uint32) bool {
	_, ok := slices.BinarySearch(lb.activeBuckets, bucket)
	return ok
}

// willVisitReceiptPage reports whether the current scan has yet to count a bucket's units in the given page of
// receipts.
func (lb *limitBackfill) willVisitReceiptPage(bucket uint32, page uint64) bool {
	return lb.includesBucket(bucket) &&
		(lb.phase < backfillPhaseReceipts || lb.phase == backfillPhaseReceipts && page >= lb.nextPage)
}

// backfillClearPurgedUnitsInPage removes the purged units from one page of counters, because the next phase counts the
// receipts again. It resets the counters of deleted SKUs. It returns 1, or 0 if no page was left.
func (s *State) backfillClearPurgedUnitsInPage(backfill *limitBackfill) (weight int) {
	counters := &s.buyerCounters
	from := int(backfill.nextPage) * records.RecordsPerPage
	for index := from; index < min(from+records.RecordsPerPage, counters.entries.Len()); index++ {
		e := counters.entries.At(uint32(index))
		switch {
		case e.buyer == (allocator.BuyerHash{}) || !backfill.includesBucket(e.bucket):
		case s.stock.at(e.bucket).policy.Deleted:
			counters.reset(uint32(index) + 1)
		case e.purgedUnits != 0:
			counters.dropPurgedUnits(uint32(index) + 1)
		}
	}
	backfill.nextPage++
	if from >= counters.entries.Len() {
		return 0
	}
	return 1
}

// backfillReceiptPage adds the next page of receipts to the per-buyer counters. It returns the page's weight, or 0
// if no page was left.
func (s *State) backfillReceiptPage(backfill *limitBackfill) (weight int) {
	at, _ := s.records.Receipts.Search(backfill.nextPage)
	if at == len(s.records.Receipts.Pages) {
		return 0
	}
	p := s.records.Receipts.Pages[at]
	for i := range p.Receipts {
		r := &p.Receipts[i]
		if r.Buyer == (allocator.BuyerHash{}) || s.reassignedToOtherHome(&allocator.Key{}, &r.Buyer) {
			continue
		}
		for _, l := range p.LinesOf(r) {
			if l.Units != 0 && backfill.includesBucket(l.Bucket) && !s.buyerCounters.predatesReset(&r.Buyer, l.Bucket, p.Seq(r)) {
				s.addPurgedUnitsToBuyerCounter(&r.Buyer, l.Bucket, allocator.Quantity(l.Units))
			}
		}
	}
	backfill.nextPage = p.Number + 1
	return receiptPageWeight(p)
}

// backfillRecordPage adds the lines in the next page of records to the per-buyer counters, unless they are counted
// already. It returns the page's weight, or 0 if no page was left.
func (s *State) backfillRecordPage(backfill *limitBackfill) (weight int) {
	if backfill.remainingRecordPages == nil {
		backfill.remainingRecordPages = s.records.PageNumbers(backfill.nextPage, backfill.endRecordPage)
	}
	if len(backfill.remainingRecordPages) == 0 {
		return 0
	}
	number := backfill.remainingRecordPages[0]
	backfill.remainingRecordPages = backfill.remainingRecordPages[1:]
	backfill.nextPage = number + 1
	slot, _ := s.records.SlotOf(number)
	p := s.records.Page(slot)
	for i := range p.Count {
		r := &p.Records[i]
		countsForBuyer := r.Kind == allocator.KindReserve && (r.Status.IsOpen() || r.Status == allocator.StatusConfirmed)
		if !countsForBuyer || r.Flags&records.FlagHasBuyer == 0 {
			continue
		}
		buyer := p.BuyerOf(r)
		if r.Flags&records.FlagBuyerOnOtherShard != 0 && !s.tracksAllUnitsOfBuyer(&buyer) ||
			s.reassignedToOtherHome(&allocator.Key{}, &buyer) {
			continue
		}
		for j := range int(r.LineCount) {
			if l := p.Line(r, j); s.buyerCounters.existsAndNotReset(l.BuyerCounterPlusOne) || l.Units == 0 ||
				!backfill.includesBucket(l.Bucket) || s.buyerCounters.predatesReset(&buyer, l.Bucket, p.Seq(i)) {
				continue
			}
			p = s.records.Edit(slot)
			r = &p.Records[i]
			l := p.Line(r, j)
			s.buyerCounters.detachLine(l) // The line may refer to a counter that was reset.
			l.BuyerCounterPlusOne = s.addToBuyerCounter(&buyer, l.Bucket, allocator.Quantity(l.Units))
		}
	}
	return recordPageWeight(p)
}

// addToBuyerCounter adds units to a buyer's counter for a bucket, and returns the counter's reference.
func (s *State) addToBuyerCounter(buyer *allocator.BuyerHash, bucket uint32, units allocator.Quantity) uint32 {
	return s.buyerCounters.add(s.buyerCounters.find(buyer, bucket), buyer, bucket, units)
}

// addPurgedUnitsToBuyerCounter is like addToBuyerCounter for units of a sale that has only a receipt.
func (s *State) addPurgedUnitsToBuyerCounter(buyer *allocator.BuyerHash, bucket uint32, units allocator.Quantity) {
	ref := s.addToBuyerCounter(buyer, bucket, units)
	s.buyerCounters.entries.Edit(ref-1, s.buyerCounters.copyOnWriteEpoch).purgedUnits += units
}

// freeze returns a copy for a View.
func (lb *limitBackfill) freeze() limitBackfill {
	frozen := *lb
	frozen.activeBuckets = slices.Clone(lb.activeBuckets)
	frozen.pendingBuckets.words = slices.Clone(lb.pendingBuckets.words)
	frozen.remainingRecordPages = nil
	return frozen
}

func (lb *limitBackfill) writeTo(w *container.SnapshotWriter, pagesThisTimestamp int) {
	w.Uint64s(uint64(pagesThisTimestamp), lb.phase, lb.nextPage, lb.endRecordPage)
	for _, list := range [...][]uint32{lb.activeBuckets, slices.Collect(lb.pendingBuckets.all())} {
		w.Uint64s(uint64(len(list)))
		for _, bucketNo := range list {
			w.Uint64s(uint64(bucketNo))
		}
	}
}

func (r snapshotReader) readLimitBackfill(s *State) {
	backfill := &s.limitBackfill
	s.clock.numPagesBackfilledAtTimestamp = int(r.U64AtMost(maxBackfillPagesPerTimestamp, "recounts"))
	backfill.phase = r.U64AtMost(numBackfillPhases-1, "recount phase")
	backfill.nextPage = r.U64AtMost(allocator.MaxSeq, "page number")
	backfill.endRecordPage = r.U64AtMost(allocator.MaxSeq, "page number")
	backfill.activeBuckets = r.readBackfillBuckets(s)
	for _, bucketNo := range r.readBackfillBuckets(s) {
		backfill.pendingBuckets.add(bucketNo)
	}
}

func (r snapshotReader) readBackfillBuckets(s *State) (list []uint32) {
	for n := r.U64AtMost(uint64(s.stock.buckets.Len()), "recount SKU count"); n > 0 && r.Err == nil; n-- {
		bucketNo := uint32(r.U64AtMost(uint64(s.stock.buckets.Len()-1), "bucket"))
		r.Check(len(list) == 0 || bucketNo > list[len(list)-1], "recount out of order")
		list = append(list, bucketNo)
	}
	return list
}
