package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// When a SKU gets a limit for buyers, what they hold and have bought already counts too. Until then nothing did. So a
// shard looks through its counters, receipts and records, some at each stamp, so that no command waits for long.
// Meanwhile it drops none of them. What it has of buyers whom another shard decides since a split does not count.
// When a SKU with a limit is deleted, it forgets their counters in the same way.

// recountPerStamp limits the pages that are looked through at one stamp: 65,000 records.
const recountPerStamp = 256

// recount is a look through everything, for all SKUs that need one.
type recount struct {
	buckets []uint32 // that are counted; ascending, as the next
	waiting []uint32 // for the next look
	part    uint64
	next    uint64 // the page that is next in the part
	until   uint64 // the first page of records that did not exist when it began

	pages []uint64 // the numbers of the records' pages from next on; nil: not listed yet. No part of the state
}

// The parts of a recount, in their order.
const (
	recountCounters uint64 = iota // forget what they have of receipts
	recountReceipts
	recountRecords
	recountEnd
)

// limited has the buyers of a SKU counted if it had no limit before, or is deleted. That begins with the next stamp,
// however commands are batched.
func (s *State) limited(no uint32, before allocator.Quantity) {
	if p := &s.stock.at(no).policy; before != 0 && !p.Deleted || p.MaxPerBuyer == 0 || s.records.Receipts.Keep == 0 {
		return
	}
	if at, there := slices.BinarySearch(s.recount.waiting, no); !there {
		s.recount.waiting = slices.Insert(s.recount.waiting, at, no)
	}
	s.clock.recounted = recountPerStamp
}

// counting reports whether the buyers of a SKU are not all counted yet.
func (s *data) counting(no uint32) bool {
	_, now := slices.BinarySearch(s.recount.buckets, no)
	_, later := slices.BinarySearch(s.recount.waiting, no)
	return now || later
}

// countBuyers goes on with the recount. It reports whether there is nothing left to count.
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
		if c.part == recountCounters { // of deleted SKUs that was all
			c.buckets = slices.DeleteFunc(c.buckets, func(no uint32) bool { return s.stock.at(no).policy.Deleted })
		}
		if c.part, c.next = c.part+1, 0; c.part == recountEnd || len(c.buckets) == 0 {
			*c = recount{waiting: c.waiting}
		}
	}
	return len(c.buckets)+len(c.waiting) == 0
}

func (c *recount) has(bucket uint32) bool {
	_, ok := slices.BinarySearch(c.buckets, bucket)
	return ok
}

// reaches reports whether what a page of receipts has of a SKU is still to be counted.
func (c *recount) reaches(bucket uint32, page uint64) bool {
	return c.has(bucket) && (c.part < recountReceipts || c.part == recountReceipts && page >= c.next)
}

// forgetCounted takes off some counters what they have of earlier receipts, which are counted next. Those of deleted
// SKUs it resets.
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

// countReceipts counts what a page of receipts has.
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

// countRecords counts what a page of records has and did not count.
func (s *State) countRecords(c *recount) (more bool) {
	if c.pages == nil {
		c.pages = s.records.Numbers(c.next, c.until)
	}
	if len(c.pages) == 0 {
		return false
	}
	number := c.pages[0]
	c.pages, c.next = c.pages[1:], number+1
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
			if l.Purchase != 0 { // it counted until a reset
				s.purchases.sub(l.Purchase, allocator.Quantity(l.Units))
			}
			l.Purchase = s.countFor(&buyer, l.Bucket, allocator.Quantity(l.Units))
		}
	}
	return true
}

// countFor adds units to what a buyer has of a SKU, and returns the counter.
func (s *State) countFor(buyer *allocator.Buyer, bucket uint32, units allocator.Quantity) uint32 {
	return s.purchases.add(s.purchases.find(buyer, bucket), buyer, bucket, units)
}

// countForgotten is countFor for units that have only a receipt.
func (s *State) countForgotten(buyer *allocator.Buyer, bucket uint32, units allocator.Quantity) {
	s.purchases.entries.Edit(s.countFor(buyer, bucket, units)-1, s.purchases.epoch).forgotten += units
}

// freeze is for a view.
func (c *recount) freeze() recount {
	frozen := *c
	frozen.buckets, frozen.waiting, frozen.pages = slices.Clone(c.buckets), slices.Clone(c.waiting), nil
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
	c.part, c.next, c.until = r.UpTo(recountEnd-1, "recount phase"), r.UpTo(allocator.MaxSeq, "page number"), r.UpTo(allocator.MaxSeq, "page number")
	for _, list := range [...]*[]uint32{&c.buckets, &c.waiting} {
		for n := r.UpTo(uint64(s.stock.buckets.Len()), "recount SKU count"); n > 0 && r.Err == nil; n-- {
			no := uint32(r.UpTo(uint64(s.stock.buckets.Len()-1), "bucket"))
			r.Check(len(*list) == 0 || no > (*list)[len(*list)-1], "recount out of order")
			*list = append(*list, no)
		}
	}
}
