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
// expired pages in the meantime. It skips buyers whom a split has moved to another shard.
//
// When a SKU with a limit is deleted, the same scan frees its counters.

// maxBackfillPagesPerTimestamp limits the pages that a backfill scans at one timestamp, to about 65,000 records.
const recountPerStamp = 256

// limitBackfill is the progress of the scan that builds the per-buyer counters. One scan covers all SKUs that were
// pending when it started.
type recount struct {
	buckets []uint32 // The buckets that the current scan covers, sorted.
	waiting []uint32 // The buckets for the next scan, sorted.
	part    uint64
	next    uint64 // The next page to scan in the current phase.
	until   uint64 // The first page of records that did not exist when the scan started.

	// remainingRecordPages caches the numbers of the record pages from nextPage on. It is nil until they are listed, and
	// is not part of a snapshot.
	pages []uint64
}

// These are the phases of a limit backfill, in order.
const (
	recountCounters uint64 = iota // Removes the purged units, which the next phase counts again.
	recountReceipts
	recountRecords
	recountEnd
)

// scheduleLimitBackfill schedules a backfill for a SKU that has just received a per-buyer limit, or that was
// deleted with one. The backfill starts at the next timestamp, so that the state does not depend on how commands
// are batched.
func (s *State) limited(no uint32, before allocator.Quantity) {
	p := &s.stock.at(no).policy
	if before != 0 && !p.Deleted || p.MaxPerBuyer == 0 || s.records.Receipts.Keep == 0 {
		return
	}
	if at, there := slices.BinarySearch(s.recount.waiting, no); !there {
		s.recount.waiting = slices.Insert(s.recount.waiting, at, no)
	}
	s.clock.recounted = recountPerStamp
}

// limitBackfillPending reports whether the per-buyer counters of a SKU are still incomplete.
func (s *data) counting(no uint32) bool {
	_, now := slices.BinarySearch(s.recount.buckets, no)
	_, later := slices.BinarySearch(s.recount.waiting, no)
	return now || later
}

// advanceLimitBackfill continues the backfill up to the work limit of the timestamp. It reports whether no backfill
// remains.
func (s *State) countBuyers() bool {
	c := &s.recount
	for ; s.clock.recounted < recountPerStamp; s.clock.recounted++ {
		if len(c.buckets) == 0 {
			if len(c.waiting) == 0 {
				return true
			}
			*c = recount{buckets: c.waiting, until: (s.records.Last() + records.PerPage - 1) / records.PerPage}
		}
		more := false
		switch c.part {
		case recountCounters:
			more = s.forgetCounted(c)
		case recountReceipts:
			more = s.countReceipts(c)
		case recountRecords:
			more = s.countRecords(c)
		}
		if more {
			continue
		}
		if c.part == recountCounters { // Deleted SKUs need only the first phase.
			c.buckets = slices.DeleteFunc(c.buckets, func(no uint32) bool { return s.stock.at(no).policy.Deleted })
		}
		c.part++
		c.next = 0
		if c.part == recountEnd || len(c.buckets) == 0 {
			*c = recount{waiting: c.waiting}
		}
	}
	return len(c.buckets)+len(c.waiting) == 0
}

func (c *recount) has(bucket uint32) bool {
	_, ok := slices.BinarySearch(c.buckets, bucket)
	return ok
}

// willVisitReceiptPage reports whether the current scan has yet to count a bucket's units in the given page of
// receipts.
func (c *recount) reaches(bucket uint32, page uint64) bool {
	return c.has(bucket) && (c.part < recountReceipts || c.part == recountReceipts && page >= c.next)
}

// backfillClearCounterPage removes the purged units from one page of counters, because the next phase counts the
// receipts again. It resets the counters of deleted SKUs. It returns false if no page was left.
func (s *State) forgetCounted(c *recount) (more bool) {
	t := &s.purchases
	from := int(c.next) * records.PerPage
	for no := from; no < min(from+records.PerPage, t.entries.Len()); no++ {
		e := t.entries.At(uint32(no))
		switch {
		case e.buyer == (allocator.Buyer{}) || !c.has(e.bucket):
		case s.stock.at(e.bucket).policy.Deleted:
			t.reset(uint32(no) + 1)
		case e.forgotten != 0:
			e = t.entries.Edit(uint32(no), t.epoch)
			units := e.forgotten
			e.forgotten = 0
			t.sub(uint32(no)+1, units)
		}
	}
	c.next++
	return from < t.entries.Len()
}

// backfillReceiptPage adds the next page of receipts to the per-buyer counters. It returns false if no page was
// left.
func (s *State) countReceipts(c *recount) (more bool) {
	at, _ := s.records.Receipts.Search(c.next)
	if at == len(s.records.Receipts.Pages) {
		return false
	}
	p := s.records.Receipts.Pages[at]
	for i := range p.Receipts {
		r := &p.Receipts[i]
		if r.Buyer == (allocator.Buyer{}) || s.moved(&allocator.Key{}, &r.Buyer) {
			continue
		}
		for _, l := range p.LinesOf(r) {
			if l.Units != 0 && c.has(l.Bucket) {
				s.countForgotten(&r.Buyer, l.Bucket, allocator.Quantity(l.Units))
			}
		}
	}
	c.next = p.Number + 1
	return true
}

// backfillRecordPage adds the lines in the next page of records to the per-buyer counters, unless they are counted
// already. It returns false if no page was left.
func (s *State) countRecords(c *recount) (more bool) {
	if c.pages == nil {
		c.pages = s.records.Numbers(c.next, c.until)
	}
	if len(c.pages) == 0 {
		return false
	}
	number := c.pages[0]
	c.pages = c.pages[1:]
	c.next = number + 1
	slot, _ := s.records.SlotOf(number)
	p := s.records.Page(slot)
	for i := range p.Count {
		r := &p.Records[i]
		has := r.Kind == allocator.KindReserve && (r.Status.Open() || r.Status == allocator.StatusConfirmed)
		if !has || r.Flags&records.FlagHasBuyer == 0 {
			continue
		}
		buyer := p.BuyerOf(r)
		if r.Flags&records.FlagAway != 0 && !s.countsAll(&buyer) || s.moved(&allocator.Key{}, &buyer) {
			continue
		}
		for j := range int(r.Lines) {
			if l := p.Line(r, j); s.purchases.counts(l.Purchase) || l.Units == 0 || !c.has(l.Bucket) {
				continue
			}
			p = s.records.Edit(slot)
			r = &p.Records[i]
			l := p.Line(r, j)
			if l.Purchase != 0 { // The line refers to a counter that was reset.
				s.purchases.sub(l.Purchase, allocator.Quantity(l.Units))
			}
			l.Purchase = s.countFor(&buyer, l.Bucket, allocator.Quantity(l.Units))
		}
	}
	return true
}

// addToBuyerCounter adds units to a buyer's counter for a bucket, and returns the counter's reference.
func (s *State) countFor(buyer *allocator.Buyer, bucket uint32, units allocator.Quantity) uint32 {
	return s.purchases.add(s.purchases.find(buyer, bucket), buyer, bucket, units)
}

// addPurgedUnitsToBuyerCounter is like addToBuyerCounter for units of a sale that has only a receipt.
func (s *State) countForgotten(buyer *allocator.Buyer, bucket uint32, units allocator.Quantity) {
	s.purchases.entries.Edit(s.countFor(buyer, bucket, units)-1, s.purchases.epoch).forgotten += units
}

// freeze returns a copy for a View.
func (c *recount) freeze() recount {
	frozen := *c
	frozen.buckets = slices.Clone(c.buckets)
	frozen.waiting = slices.Clone(c.waiting)
	frozen.pages = nil
	return frozen
}

func (c *recount) writeTo(w *container.Writer, done int) {
	w.Words(uint64(done), c.part, c.next, c.until)
	for _, list := range [...][]uint32{c.buckets, c.waiting} {
		w.Words(uint64(len(list)))
		for _, no := range list {
			w.Words(uint64(no))
		}
	}
}

func (r reader) recount(s *State) {
	c := &s.recount
	s.clock.recounted = int(r.UpTo(recountPerStamp, "recounts"))
	c.part = r.UpTo(recountEnd-1, "recount phase")
	c.next = r.UpTo(allocator.MaxSeq, "page number")
	c.until = r.UpTo(allocator.MaxSeq, "page number")
	for _, list := range [...]*[]uint32{&c.buckets, &c.waiting} {
		for n := r.UpTo(uint64(s.stock.buckets.Len()), "recount SKU count"); n > 0 && r.Err == nil; n-- {
			no := uint32(r.UpTo(uint64(s.stock.buckets.Len()-1), "bucket"))
			r.Check(len(*list) == 0 || no > (*list)[len(*list)-1], "recount out of order")
			*list = append(*list, no)
		}
	}
}
