package records

import (
	"cmp"
	"iter"
	"slices"

	"stockade/allocator"
)

// A receipt remains of a confirmed reservation when its record is purged. It stores the sold units and the buyer. A
// reservation can therefore never return more than it bought, whatever the idempotency key of the return. A shard
// creates receipts from the first SetReturnWindow command on, and keeps each at least until its return window ends.
// For each bucket, this invariant holds:
//
//	committed == unshipped units of purged sales + unshipped units of the records and receipts in memory
//
// Sales from before the first SetReturnWindow have no receipt. The ledger keeps only their totals.
//
// From format 5 on, a receipt also stores the idempotency key of its reservation, and idempotent operations leave a
// receipt too. A retry is then recognized for the whole return window, and never takes effect twice. These keys stay in
// the table's key index, with the handle of the purged record.

// Receipt is the compact form of a sale whose record has been purged. It contains no pointers.
type Receipt struct {
	Key                 allocator.Key // Zero if the receipt was created before format 5.
	Buyer               allocator.BuyerHash
	Fingerprint         allocator.Fingerprint
	createdOffsetMillis uint32 // Milliseconds after the page's BaseTime.
	// The time of the sale in seconds after the page's BaseTime, rounded up.
	soldOffsetSeconds uint32
	// Revision is the revision of the record. It is zero if the reservation was never changed or if the revision is
	// unknown.
	Revision          uint16
	LineCount         uint16
	index             uint8 // The index of the receipt in its page.
	RecordIndex       uint8 // The index that the record had in its page.
	PartiallySold     bool  // See FlagPartiallySold.
	BuyerOnOtherShard bool  // See FlagBuyerOnOtherShard.
}

// OperationReceipt is the compact form of a successful idempotent operation whose record has been purged.
type OperationReceipt struct {
	key         allocator.Key
	Fingerprint allocator.Fingerprint
	// BucketPlusOne is the changed SKU's bucket plus one, or zero for an operation on a reservation.
	BucketPlusOne uint32
	recordIndex   uint8 // The index that the record had in its page.
	Kind          allocator.Kind
}

// ReceiptLine contains the sold units of one SKU in a receipt.
type ReceiptLine struct {
	Bucket uint32
	Units  uint32 // The units that were sold and not returned.
}

// ReceiptPage contains the receipts that remain of one purged page of records.
type ReceiptPage struct {
	Number                uint64
	epoch                 uint64
	BaseTime              allocator.Millis
	LastReturnWindowStart allocator.Millis // The latest time at which a return window in this page started.
	Receipts              []Receipt        // Sorted by record index.
	lines                 []ReceiptLine
	// firstLines has the index in lines of each receipt's first line. It is nil if every receipt has one line. It is
	// replaced instead of modified, so copies of the page can share it.
	firstLines []uint32
	Progress   ProgressList
	operations []OperationReceipt // Sorted by record index.

	referenceHashes, buyerIDHashes textHashes // See text_hashes.go.
	// purgedHashKey is the key of the text hashes, if the receipt that supplied it has been purged. See hashKey.
	purgedHashKey *allocator.Key
	HasTextHashes bool // The page was created under the rules of format 6.

	// MayHavePreorders is set if Progress has or had a pre-order, so that a search can skip all other pages. It is not
	// part of a snapshot.
	MayHavePreorders bool

	sharesReceipts bool // A frozen view may use the same Receipts and operations.

	hasKeys bool   // The table's key index contains keys of this page.
	slot    uint32 // The page's slot, if hasKeys is set. It may differ between replicas.

	overdueWeight uint32 // See OverdueWeight.
}

// ReceiptTable contains all receipts of a shard. Its pages are purged in the order of their numbers, which is close
// to the order of their sales.
type ReceiptTable struct {
	Pages            []*ReceiptPage   // Sorted by page number.
	ReturnWindow     allocator.Millis // How long sold units can be returned. Zero disables receipts.
	CompleteAfterSeq uint64           // Every sale with a higher sequence number gets a receipt.
	// OverduePages is the number of pages at the start of Pages whose return window has ended. They are kept
	// because they contained unfilled pre-orders or, from format 13 on, overdue orders. See overdue.go.
	OverduePages int
	// purgedBelowPage is a page number. A sale in a lower page that has no receipt is past its return window. The
	// value is zero until the first receipt page is purged.
	purgedBelowPage uint64
	// PurgedSalesUntil is an upper bound for the time of all sales and operations whose receipts were purged, and of
	// all sales that never had a receipt.
	PurgedSalesUntil allocator.Millis
	epoch            uint64
	count            int
	lineCount        int
	operationCount   int
	textHashCount    int
	overdueWeight    int
	// The number of LineProgress entries in both receipt pages and record pages.
	LineProgressCount int

	sales *salesIndex // Shared with the Table. It is nil in a frozen copy.
}

func (t *ReceiptTable) freeze() ReceiptTable {
	frozen := *t
	frozen.Pages = slices.Clone(t.Pages)
	frozen.sales = nil
	return frozen
}

// Search returns the index in Pages of the page with a number, and whether it exists. If it does not, the index is
// where to insert it.
func (t *ReceiptTable) Search(number uint64) (at int, ok bool) {
	return slices.BinarySearchFunc(t.Pages, number, func(p *ReceiptPage, n uint64) int { return cmp.Compare(p.Number, n) })
}

// Find returns the index of the page and of the receipt for a reservation's sequence number.
func (t *ReceiptTable) Find(seq uint64) (page, at int, ok bool) {
	number, recordIndex := (seq-1)/RecordsPerPage, uint8((seq-1)%RecordsPerPage)
	page, ok = t.Search(number)
	if !ok {
		return page, 0, false
	}
	at, ok = t.Pages[page].Search(recordIndex)
	return page, at, ok
}

// Search returns the index in Receipts of the receipt for a record index, and whether it exists.
func (p *ReceiptPage) Search(recordIndex uint8) (at int, ok bool) {
	// Record indexes are distinct and ascending, which leaves only a narrow range in a page with many sales.
	first := max(0, int(recordIndex)-(RecordsPerPage-len(p.Receipts)))
	candidates := p.Receipts[first:min(int(recordIndex)+1, len(p.Receipts))]
	at, ok = slices.BinarySearchFunc(candidates, recordIndex, func(r Receipt, p uint8) int { return cmp.Compare(r.RecordIndex, p) })
	return first + at, ok
}

// findOperation returns the index in operations of the receipt for a record index, and whether it exists.
func (p *ReceiptPage) findOperation(recordIndex uint8) (at int, ok bool) {
	return slices.BinarySearchFunc(p.operations, recordIndex, func(d OperationReceipt, p uint8) int { return cmp.Compare(d.recordIndex, p) })
}

// keyAt returns the idempotency key in the receipt for a record index. It returns nil if there is no such receipt,
// or if the receipt has no key.
func (p *ReceiptPage) keyAt(recordIndex uint8) *allocator.Key {
	if at, ok := p.Search(recordIndex); ok && p.Receipts[at].Key != (allocator.Key{}) {
		return &p.Receipts[at].Key
	}
	if at, ok := p.findOperation(recordIndex); ok {
		return &p.operations[at].key
	}
	return nil
}

// keys iterates over the idempotency keys in the page, with their record indexes.
func (p *ReceiptPage) keys() iter.Seq2[*allocator.Key, uint8] {
	return func(yield func(*allocator.Key, uint8) bool) {
		for i := range p.Receipts {
			if r := &p.Receipts[i]; r.Key != (allocator.Key{}) && !yield(&r.Key, r.RecordIndex) {
				return
			}
		}
		for i := range p.operations {
			if !yield(&p.operations[i].key, p.operations[i].recordIndex) {
				return
			}
		}
	}
}

// keyAt returns the idempotency key in the receipt for a record index of a page, which must exist.
func (t *ReceiptTable) keyAt(pageNumberPlusOne uint64, recordIndex uint8) *allocator.Key {
	page, _ := t.Search(pageNumberPlusOne - 1)
	return t.Pages[page].keyAt(recordIndex)
}

// Has reports whether there is a receipt for a reservation's sequence number.
func (t *ReceiptTable) Has(seq uint64) bool {
	_, _, ok := t.Find(seq)
	return ok
}

// IsPastReturnWindow reports whether the receipt for a sequence number, if there ever was one, has been purged
// because its return window ended.
func (t *ReceiptTable) IsPastReturnWindow(seq uint64) bool {
	return (seq-1)/RecordsPerPage < t.purgedBelowPage && !t.Has(seq)
}

// add inserts a page in the order of page numbers.
func (t *ReceiptTable) add(p *ReceiptPage) {
	at, _ := t.Search(p.Number)
	t.Pages = slices.Insert(t.Pages, at, p)
	p.MayHavePreorders = p.Progress.HasPreorders()
	if at < t.OverduePages {
		t.OverduePages++
	}
	t.addToTotals(p, 1)
}

// addToTotals adds the contents of a page to the table's totals if sign is 1, and subtracts them if it is -1.
func (t *ReceiptTable) addToTotals(p *ReceiptPage, sign int) {
	t.count += sign * len(p.Receipts)
	t.lineCount += sign * len(p.lines)
	t.operationCount += sign * len(p.operations)
	t.textHashCount += sign * p.textHashCount()
	t.overdueWeight += sign * p.OverdueWeight()
	t.LineProgressCount += sign * len(p.Progress)
}

// Edit returns the page at an index for writing. It first copies the page if that is from an earlier epoch.
//
// Shipments and returns touch pages all over the table, so the copy has only its own lines and Progress. It shares
// Receipts and operations with frozen views. Use editReceipts to modify those lists.
func (t *ReceiptTable) Edit(page int) *ReceiptPage {
	p := t.Pages[page]
	if p.epoch != t.epoch {
		fresh := *p
		fresh.epoch = t.epoch
		fresh.sharesReceipts = true
		fresh.lines = slices.Clone(p.lines)
		fresh.Progress = slices.Clone(p.Progress)
		p = &fresh
		t.Pages[page] = p
	}
	return p
}

// editReceipts works like Edit, but the caller may also modify Receipts and operations.
func (t *ReceiptTable) editReceipts(page int) *ReceiptPage {
	p := t.Edit(page)
	if p.sharesReceipts {
		p.Receipts = slices.Clone(p.Receipts)
		p.operations = slices.Clone(p.operations)
		p.sharesReceipts = false
	}
	return p
}

// ReplaceLines replaces the lines of a receipt after an exchange. The number of lines must not decrease.
func (t *ReceiptTable) ReplaceLines(seq uint64, lines []RecordLine) {
	page, at, _ := t.Find(seq)
	p := t.editReceipts(page)
	r := &p.Receipts[at]
	added := len(lines) - int(r.LineCount)
	p.lines = slices.Insert(p.lines, p.firstLine(r), make([]ReceiptLine, added)...)
	r.LineCount = uint16(len(lines))
	p.indexLines()
	t.lineCount += added
	for i, l := range lines {
		p.LinesOf(r)[i] = ReceiptLine{l.Bucket, l.Units}
		t.sales.add(l.Bucket, seq)
	}
}

// NotePreorder must be called when a sale that already has a receipt becomes a pre-order.
func (t *ReceiptTable) NotePreorder(seq uint64) {
	page, _, _ := t.Find(seq)
	t.Edit(page).MayHavePreorders = true
}

// NextPurgeAt returns the time at which the first page that is not overdue may be purged. It returns false if there
// is no such page.
func (t *ReceiptTable) NextPurgeAt() (allocator.Millis, bool) {
	if len(t.Pages) == t.OverduePages {
		return 0, false
	}
	return min(t.Pages[t.OverduePages].LastReturnWindowStart+t.ReturnWindow+1, allocator.MaxLogTime), true
}

// remove removes the page at an index, which must be an overdue page or the first page after the overdue ones.
func (t *ReceiptTable) remove(at int) {
	p := t.Pages[at]
	copy(t.Pages[1:], t.Pages[:at])
	t.Pages[0] = nil
	t.Pages = t.Pages[1:]
	if at < t.OverduePages {
		t.OverduePages--
	}
	t.addToTotals(p, -1)
	t.notePurge(p, p.LastReturnWindowStart)
}

// notePurge records that receipts of a page have been purged, none of which is later than the given time.
func (t *ReceiptTable) notePurge(p *ReceiptPage, until allocator.Millis) {
	// Sales from before receipts were enabled become unreturnable too. Otherwise, a return of such a sale could take
	// the units of the purged receipts.
	t.purgedBelowPage = max(t.purgedBelowPage, p.Number+1, t.CompleteAfterSeq/RecordsPerPage+1)
	t.PurgedSalesUntil = max(t.PurgedSalesUntil, until)
}

// countKeys returns the number of idempotency keys in all receipts.
func (t *ReceiptTable) countKeys() (n int) {
	for _, p := range t.Pages {
		for i := range p.Receipts {
			if p.Receipts[i].Key != (allocator.Key{}) {
				n++
			}
		}
		n += len(p.operations)
	}
	return n
}

// Count returns the number of sales that have a receipt.
func (t *ReceiptTable) Count() int { return t.count }

// memoryBytes returns an estimate of the memory that the receipts use.
func (t *ReceiptTable) memoryBytes() int64 {
	const (
		pageBytes      = 224 + 8
		receiptBytes   = 56
		lineBytes      = 8
		operationBytes = 32
		progressBytes  = 32
		firstLineBytes = 4
		textHashBytes  = 8
	)
	// Only pages with more lines than receipts have firstLines.
	firstLines := min(int64(t.count), int64(t.lineCount-t.count)*RecordsPerPage)
	return int64(len(t.Pages))*pageBytes + int64(t.count)*receiptBytes + int64(t.lineCount)*lineBytes +
		int64(t.operationCount)*operationBytes + int64(t.LineProgressCount)*progressBytes + firstLines*firstLineBytes +
		int64(t.textHashCount)*textHashBytes
}

// Seq returns the sequence number of a receipt's reservation.
func (p *ReceiptPage) Seq(r *Receipt) uint64 {
	return p.Number*RecordsPerPage + uint64(r.RecordIndex) + 1
}

// AllLines returns the lines of all receipts in the page.
func (p *ReceiptPage) AllLines() []ReceiptLine { return p.lines }

// LinesOf returns the lines of a receipt.
func (p *ReceiptPage) LinesOf(r *Receipt) []ReceiptLine {
	first := p.firstLine(r)
	return p.lines[first : first+int(r.LineCount)]
}

// firstLine returns the index in lines of a receipt's first line.
func (p *ReceiptPage) firstLine(r *Receipt) int {
	if p.firstLines == nil {
		return int(r.index)
	}
	return int(p.firstLines[r.index])
}

// indexLines computes firstLines. It must be called after the number of lines has changed.
func (p *ReceiptPage) indexLines() {
	if len(p.lines) == len(p.Receipts) {
		return
	}
	p.firstLines = make([]uint32, len(p.Receipts))
	for i := 1; i < len(p.Receipts); i++ {
		p.firstLines[i] = p.firstLines[i-1] + uint32(p.Receipts[i-1].LineCount)
	}
}

// CreatedAt returns the time at which a receipt's reservation was created. A receipt from before format 5 does not
// store that time, so CreatedAt returns the time of the sale instead.
func (p *ReceiptPage) CreatedAt(r *Receipt) allocator.Millis {
	if r.Key == (allocator.Key{}) {
		return p.SoldAt(r)
	}
	return p.BaseTime + allocator.Millis(r.createdOffsetMillis)
}

// SoldAt returns the time at which a receipt's reservation was confirmed. The result may be up to one second too
// late.
func (p *ReceiptPage) SoldAt(r *Receipt) allocator.Millis {
	return p.BaseTime + allocator.Millis(r.soldOffsetSeconds)*1000
}

// ReceiptContents selects what the receipts of a purged page keep. Each level includes the lower ones.
type ReceiptContents uint8

const (
	// KeepUnits keeps the buyer and the units of each sale, as in format 4.
	KeepUnits ReceiptContents = iota
	// KeepKeys also keeps the idempotency keys of sales and operations, as in format 5.
	KeepKeys
	// KeepTextHashes also keeps hashes of the references and buyer IDs, as in format 6.
	KeepTextHashes
)

// addReceiptsFor creates the receipts for a page of records that is being purged. It returns nil if the page needs
// no receipts. See Table.PurgePage for the other arguments.
func (t *ReceiptTable) addReceiptsFor(
	p *Page, contents ReceiptContents, shippedBefore func(bucket uint32) allocator.Millis,
) *ReceiptPage {
	t.LineProgressCount -= len(p.Progress)
	if t.ReturnWindow == 0 {
		return nil
	}
	keepKeys := contents >= KeepKeys
	var sold, lines, operations int
	for i := range p.Count {
		if r := &p.Records[i]; r.IsSold() {
			sold++
			lines += int(r.LineCount)
		} else if keepKeys && p.needsOperationReceipt(r) {
			operations++
		}
	}
	if sold+operations == 0 {
		return nil
	}
	page := &ReceiptPage{
		Number:     p.Number,
		epoch:      t.epoch,
		BaseTime:   p.BaseTime,
		hasKeys:    keepKeys,
		Receipts:   make([]Receipt, 0, sold),
		lines:      make([]ReceiptLine, 0, lines),
		Progress:   make(ProgressList, 0, len(p.Progress)),
		operations: make([]OperationReceipt, 0, operations),
	}
	for i := range p.Count {
		if r := &p.Records[i]; r.IsSold() {
			page.addSale(p, i, shippedBefore)
		} else if keepKeys && p.needsOperationReceipt(r) {
			receipt := OperationReceipt{key: r.Key, Fingerprint: r.Fingerprint, BucketPlusOne: r.FirstLine.Bucket, recordIndex: uint8(i), Kind: r.Kind}
			page.operations = append(page.operations, receipt)
			page.LastReturnWindowStart = max(page.LastReturnWindowStart, r.Ended)
		}
	}
	page.indexLines()
	if contents >= KeepTextHashes {
		page.addTextHashes(p)
	}
	t.add(page)
	return page
}

// needsOperationReceipt reports whether r is an idempotent operation that leaves a receipt. Rejected operations
// leave none. Neither does a Change, because a late retry of it is rejected for the age of its key.
func (p *Page) needsOperationReceipt(r *Record) bool {
	return r.Kind != allocator.KindReserve && r.Kind != allocator.KindChange && p.StoredResultOf(r).OK()
}

// addSale appends the receipt, the lines and the progress of the sold record at an index of the page from.
func (p *ReceiptPage) addSale(from *Page, at int, shippedBefore func(bucket uint32) allocator.Millis) {
	r := &from.Records[at]
	e := Receipt{
		Buyer:             from.BuyerOf(r),
		soldOffsetSeconds: uint32((r.Ended - from.BaseTime + 999) / 1000),
		index:             uint8(len(p.Receipts)),
		LineCount:         r.LineCount,
		RecordIndex:       uint8(at),
	}
	if p.hasKeys {
		e.Key = r.Key
		e.Fingerprint = r.Fingerprint
		e.createdOffsetMillis = r.createdOffsetMillis
		e.PartiallySold = r.Flags&FlagPartiallySold != 0
		e.Revision = uint16(min(from.Revision(r), 1<<16-1))
		e.BuyerOnOtherShard = r.Flags&FlagBuyerOnOtherShard != 0
	}
	p.Receipts = append(p.Receipts, e)
	ended := p.SoldAt(&e)
	p.LastReturnWindowStart = max(p.LastReturnWindowStart, from.Progress.ReturnWindowStart(e.RecordIndex, from.BaseTime, ended))
	for j := range int(r.LineCount) {
		l := from.Line(r, j)
		p.lines = append(p.lines, ReceiptLine{l.Bucket, l.Units})
		progress := LineProgress{RecordIndex: e.RecordIndex, LineIndex: uint16(j)}
		position, hasProgress := from.Progress.Search(e.RecordIndex, j)
		if hasProgress {
			progress = from.Progress[position]
		}
		// The receipt rounds the time of the sale up. If that moves the sale past the SKU's last bulk shipment,
		// the line must be marked as shipped explicitly.
		before := shippedBefore(l.Bucket)
		if ended >= before && r.Ended < before && progress.CountsAsSoldAt < before {
			progress.SetShippedBySoldBefore(true)
			hasProgress = true
		}
		if hasProgress {
			p.Progress = append(p.Progress, progress)
		}
	}
}
