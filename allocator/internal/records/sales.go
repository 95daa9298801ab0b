package records

import (
	"encoding/binary"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// The sales index lists the sales of each bucket, so that a command can visit them without reading the records of
// other SKUs. It contains every sale that has unshipped units of the bucket. It may also contain sales that have been
// shipped or purged, and a sale may be in it several times after an exchange or a canceled shipment.
//
// The index is not part of the replicated state. A restore rebuilds it, so its stale entries differ between replicas
// and must never affect a result.

// salesIndexTrimsPerPurgedLine limits the index entries that are examined for each purged line of a sale. Any value
// above one removes stale entries faster than they appear.
const salesIndexTrimsPerPurgedLine = 8

// saleQueue is a queue of sequence numbers. Each number is stored as a varint of its difference from the previous
// one, which takes one byte for a SKU that sells often, and two or three bytes in a large catalog.
type saleQueue struct {
	deltas []byte
	base   uint64 // The number to which the first difference is added.
	last   uint64 // The number that was pushed last.
}

func (q *saleQueue) push(seq uint64) {
	q.deltas = binary.AppendVarint(q.deltas, int64(seq-q.last))
	q.last = seq
}

// pop removes and returns the first number. The queue must not be empty.
func (q *saleQueue) pop() uint64 {
	delta, size := binary.Varint(q.deltas)
	q.deltas = q.deltas[size:]
	q.base += uint64(delta)
	if len(q.deltas) == 0 {
		q.deltas = nil
	}
	return q.base
}

// salesIndex has a queue for each bucket.
type salesIndex struct {
	queues     container.PagedArray[saleQueue] // It is never frozen, so the epoch is always 0.
	deltaBytes int                             // The total length of all queues.
	visited    uint64                          // See Table.SalesIndexEntriesVisited.
}

// queue returns the queue of a bucket.
func (x *salesIndex) queue(bucket uint32) *saleQueue {
	for x.queues.Len() <= int(bucket) {
		x.queues.AppendZero(0)
	}
	return x.queues.At(bucket)
}

func (x *salesIndex) add(bucket uint32, seq uint64) {
	q := x.queue(bucket)
	previousLen := len(q.deltas)
	q.push(seq)
	x.deltaBytes += len(q.deltas) - previousLen
}

// memoryBytes returns an estimate of the memory that the index uses.
func (x *salesIndex) memoryBytes() int64 {
	const queueBytes = 40
	return int64(x.queues.Cap())*queueBytes + int64(x.deltaBytes)
}

// indexSale adds the sold record at a position of a page to the sales index.
func (t *Table) indexSale(p *Page, at int) {
	r := &p.Records[at]
	for i := range int(r.LineCount) {
		t.sales.add(p.Line(r, i).Bucket, p.Seq(at))
	}
}

// IndexSoldLine adds one line of a sale to the sales index again, because the line has got unshipped units. The sale
// must have one of the flags in orderFlagsIndexedAgain.
func (t *Table) IndexSoldLine(bucket uint32, seq uint64) { t.sales.add(bucket, seq) }

// orderFlagsIndexedAgain mark the sales that can be in a bucket's queue more than once.
const orderFlagsIndexedAgain = OrderFlagExchanged | OrderFlagShipmentCanceled

// indexUnshippedReceiptLines adds the lines of a receipt page to the sales index, except those for which shipments
// cover all units. In a shop that reports shipments, nearly all lines are of that kind.
func (t *Table) indexUnshippedReceiptLines(p *ReceiptPage) {
	progress := p.Progress
	for i := range p.Receipts {
		r := &p.Receipts[i]
		for j, line := range p.LinesOf(r) {
			shipped := uint32(0)
			if len(progress) > 0 && progress[0].RecordIndex == r.RecordIndex && int(progress[0].LineIndex) == j {
				shipped = progress[0].Shipped - progress[0].ReturnedAfterShipment
				progress = progress[1:]
			}
			if shipped != line.Units {
				t.sales.add(line.Bucket, p.Seq(r))
			}
		}
	}
}

// rebuildSalesIndex adds the receipts and sold records to an empty sales index.
func (t *Table) rebuildSalesIndex() {
	for _, p := range t.Receipts.Pages {
		t.indexUnshippedReceiptLines(p)
	}
	for _, p := range t.SortedPages() {
		for i := range p.Count {
			if p.Records[i].IsSold() {
				t.indexSale(p, i)
			}
		}
	}
}

// trimSalesIndexForPage calls trimSalesIndex for each sold line of a page that was purged without receipts.
func (t *Table) trimSalesIndexForPage(p *Page) {
	for at := range p.Count {
		r := &p.Records[at]
		for i := 0; r.IsSold() && i < int(r.LineCount); i++ {
			t.trimSalesIndex(p.Line(r, i).Bucket)
		}
	}
}

// trimSalesIndex removes purged sales from the front of a bucket's queue. A sale that is kept in an overdue page
// moves to the back, because it would otherwise block the queue for an unlimited time.
func (t *Table) trimSalesIndex(bucket uint32) {
	q := t.sales.queue(bucket)
	previousLen := len(q.deltas)
	for range salesIndexTrimsPerPurgedLine {
		if len(q.deltas) == 0 {
			break
		}
		rest := *q
		seq := rest.pop()
		number := (seq - 1) / RecordsPerPage
		_, hasRecords := t.SlotOf(number)
		position, hasReceipts := t.Receipts.Search(number)
		if hasRecords || hasReceipts && position >= t.Receipts.OverduePages {
			break
		}
		*q = rest
		if hasReceipts && t.Receipts.Has(seq) {
			q.push(seq)
		}
	}
	t.sales.deltaBytes += len(q.deltas) - previousLen
}

// SoldLine is one line of a sold record or of a receipt.
type SoldLine struct {
	Units    uint32           // The units that were sold and not returned.
	SoldAt   allocator.Millis // The time of the confirmation.
	Progress LineProgress
}

// FilterSalesIndex calls keep once for each indexed line of a bucket, and removes the line from the index if keep
// returns false. It may remove a line without a call if the line was sold before the given time and has no
// LineProgress.
//
// Its cost depends only on the number of indexed sales of this bucket.
func (t *Table) FilterSalesIndex(bucket uint32, before allocator.Millis, keep func(SoldLine) bool) {
	q := t.sales.queue(bucket)
	pending := *q
	*q = saleQueue{}
	t.sales.deltaBytes -= len(pending.deltas)

	t.sales.visited += t.visitQueuedLines(pending, bucket, before, func(seq uint64, line SoldLine) {
		if keep(line) {
			t.sales.add(bucket, seq)
		}
	})
}

// ReadSalesIndex makes the same calls as FilterSalesIndex, but ignores their results and changes nothing.
func (t *Table) ReadSalesIndex(bucket uint32, before allocator.Millis, visit func(SoldLine) bool) {
	if int(bucket) < t.sales.queues.Len() {
		t.visitQueuedLines(*t.sales.queues.At(bucket), bucket, before, func(_ uint64, line SoldLine) { visit(line) })
	}
}

// visitQueuedLines calls visit for the lines that FilterSalesIndex describes. It returns the length of the queue.
func (t *Table) visitQueuedLines(
	pending saleQueue, bucket uint32, before allocator.Millis, visit func(seq uint64, line SoldLine),
) (length uint64) {
	var page salePage
	seen := make(map[uint64]bool)
	for len(pending.deltas) > 0 {
		seq := pending.pop()
		length++
		page.seek(t, (seq-1)/RecordsPerPage)
		if page.soldWhollyBefore(before) {
			continue
		}
		line, found := page.line(uint8((seq-1)%RecordsPerPage), bucket)
		if !found {
			continue
		}
		if line.Progress.Flags&orderFlagsIndexedAgain != 0 {
			if seen[seq] {
				continue
			}
			seen[seq] = true
		}
		visit(seq, line)
	}
	return length
}

// SalesIndexEntriesVisited returns the number of index entries that FilterSalesIndex has visited. Tests use it to
// measure work.
func (t *Table) SalesIndexEntriesVisited() uint64 { return t.sales.visited }

// salePage is a page of records or of receipts. Both pointers are nil if the page has been purged.
type salePage struct {
	records  *Page
	receipts *ReceiptPage
}

// seek makes p the page with the given number.
func (p *salePage) seek(t *Table, number uint64) {
	if p.records != nil && p.records.Number == number || p.receipts != nil && p.receipts.Number == number {
		return
	}
	*p = salePage{}
	if slot, ok := t.SlotOf(number); ok {
		p.records = t.pages[slot]
	} else if position, ok := t.Receipts.Search(number); ok {
		p.receipts = t.Receipts.Pages[position]
	}
}

// soldWhollyBefore reports whether all sales of the page were confirmed before a time and have no LineProgress.
func (p *salePage) soldWhollyBefore(before allocator.Millis) bool {
	switch {
	case p.records != nil:
		return p.records.LastEnded < before && len(p.records.Progress) == 0
	case p.receipts != nil:
		return p.receipts.LastReturnWindowStart < before && len(p.receipts.Progress) == 0
	}
	return true
}

// line returns the line of a bucket in the sale at a position of the page, which must exist.
func (p *salePage) line(recordIndex uint8, bucket uint32) (SoldLine, bool) {
	if page := p.records; page != nil {
		r := &page.Records[recordIndex]
		for i := range int(r.LineCount) {
			if line := page.Line(r, i); line.Bucket == bucket {
				return SoldLine{Units: line.Units, SoldAt: r.Ended, Progress: page.Progress.Get(recordIndex, i)}, true
			}
		}
		return SoldLine{}, false
	}
	page := p.receipts
	at, found := page.Search(recordIndex)
	if !found {
		return SoldLine{}, false
	}
	r := &page.Receipts[at]
	for i, line := range page.LinesOf(r) {
		if line.Bucket == bucket {
			return SoldLine{Units: line.Units, SoldAt: page.SoldAt(r), Progress: page.Progress.Get(recordIndex, i)}, true
		}
	}
	return SoldLine{}, false
}
