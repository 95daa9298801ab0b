package records

import (
	"cmp"
	"iter"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// Table stores all records of a shard. It consists of pages, an index by idempotency key, and two heaps that schedule
// the pages. A page is stored in a slot. Slots may differ between replicas, so only page numbers may affect a result.
//
// A page with open reservations is in expiryQueue, under its earliest expiry. A closed page whose records have all
// ended is in purgeQueue. An entry in expiryQueue may be too early, because finding the exact time requires a scan of
// the page. The top entry is always exact.
type Table struct {
	// pages is indexed by slot. An entry is nil if the slot is free, or if its page was purged and receipts keep its
	// keys.
	pages []*Page
	// purgedPageNumbersPlusOne is indexed by slot. An entry is the number plus one of the purged page whose keys still
	// use the slot, or zero if there is no such page.
	purgedPageNumbersPlusOne []uint64
	freeSlots                []uint32
	byNumber                 container.Index // Maps a page number to its slot.
	byKey                    container.Index // Maps a key to slot*RecordsPerPage + record index.
	expiryQueue              pageHeap
	purgeQueue               pageHeap
	retention                allocator.Millis // How long ended records are kept.
	epoch                    uint64
	lastSeq                  uint64 // The highest sequence number that was used or skipped.
	currentSlot              uint32 // The slot of the page that is being filled, if there is one.
	sparePages               []*Page
	count                    int
	openCount                int // The number of open reservations.
	EndedByStatus            [allocator.StatusExpired + 1]uint64
	LateConfirms             uint64 // The total of expired reservations that were confirmed.
	textBytes                int64
	waitsBytes               int64 // The sum of Page.waitsBytes.
	lineCount                int64

	Receipts ReceiptTable
	sales    *salesIndex // Shared with Receipts. It is nil in a frozen copy.
}

// maxSparePages limits the pages that are kept for reuse to about five megabytes. Pages are created about as fast
// as they are purged, so a few spare pages avoid most allocations.
const maxSparePages = 256

// Handle locates a record by the slot of its page and its index in that page.
type Handle struct {
	Slot        uint32
	RecordIndex int
}

// maxSlots keeps slot*RecordsPerPage + record index within the values that an index can store.
const maxSlots = container.MaxIndexValue/RecordsPerPage - 1

// NewTable returns an empty table that keeps ended records for the given retention period.
func NewTable(retention allocator.Millis) Table {
	sales := new(salesIndex)
	return Table{
		byNumber: container.NewIndex(), byKey: container.NewIndex(), retention: retention,
		Receipts: ReceiptTable{sales: sales}, sales: sales,
	}
}

// Freeze returns a read-only copy without indexes. The caller must start a new epoch.
func (t *Table) Freeze() Table {
	return Table{
		pages:         slices.Clone(t.pages),
		lastSeq:       t.lastSeq,
		EndedByStatus: t.EndedByStatus,
		LateConfirms:  t.LateConfirms,
		Receipts:      t.Receipts.freeze(),
	}
}

// SetEpoch starts a new epoch. Pages from earlier epochs are copied before they are written.
func (t *Table) SetEpoch(epoch uint64) {
	t.epoch = epoch
	t.Receipts.epoch = epoch
}

// LastSeq returns the highest sequence number that was used or skipped.
func (t *Table) LastSeq() uint64 { return t.lastSeq }

// IsFull reports whether the sequence numbers are used up, or four billion records are in memory.
func (t *Table) IsFull() bool {
	return t.lastSeq >= allocator.MaxSeq-RecordsPerPage || len(t.pages)-len(t.freeSlots) >= maxSlots
}

// AllPages iterates over the pages and their slots, in an order that may differ between replicas.
func (t *Table) AllPages() iter.Seq2[uint32, *Page] {
	return func(yield func(uint32, *Page) bool) {
		for slot, p := range t.pages {
			if p != nil && !yield(uint32(slot), p) {
				return
			}
		}
	}
}

// SortedPages iterates over the pages and their slots, in the order of the page numbers.
func (t *Table) SortedPages() iter.Seq2[uint32, *Page] {
	return func(yield func(uint32, *Page) bool) {
		slots := make([]uint32, 0, len(t.pages))
		for slot := range t.AllPages() {
			slots = append(slots, slot)
		}
		slices.SortFunc(slots, func(a, b uint32) int { return cmp.Compare(t.pages[a].Number, t.pages[b].Number) })
		for _, slot := range slots {
			if !yield(slot, t.pages[slot]) {
				return
			}
		}
	}
}

// Page returns the page in a slot for reading. It returns nil if the page has been purged, in which case a Handle
// with that slot refers to a receipt.
func (t *Table) Page(slot uint32) *Page { return t.pages[slot] }

// PageNumbers returns the sorted numbers of the pages in the half-open range [from, to).
func (t *Table) PageNumbers(from, to uint64) []uint64 {
	all := make([]uint64, 0, len(t.pages))
	for _, p := range t.pages {
		if p != nil && p.Number >= from && p.Number < to {
			all = append(all, p.Number)
		}
	}
	slices.Sort(all)
	return all
}

func hashPageNumber(number uint64) uint64 {
	return container.MultiplyFold(number^container.HashConstant1, container.HashSeed)
}

// FindBySeq returns the handle of the record with a sequence number. It returns false if there is no such record,
// or if seq is zero.
func (t *Table) FindBySeq(seq uint64) (Handle, bool) {
	if seq == 0 {
		return Handle{}, false
	}
	number, at := (seq-1)/RecordsPerPage, int((seq-1)%RecordsPerPage)
	slot, ok := t.SlotOf(number)
	if !ok || at >= t.pages[slot].Count {
		return Handle{}, false
	}
	return Handle{slot, at}, true
}

// CartWeight returns allocator.CartWeight for the lines of the record or receipt with a sequence number. It returns 1
// if there is neither.
func (t *Table) CartWeight(seq uint64) int {
	if h, ok := t.FindBySeq(seq); ok {
		p, r := t.At(h)
		if len(p.extraLines) < allocator.MaxLinesFormat5 {
			return 1 // The page has no large cart. Reading the record would probably miss the CPU's cache.
		}
		return allocator.CartWeight(int(r.LineCount))
	}
	if page, at, ok := t.Receipts.Find(seq); ok {
		return allocator.CartWeight(int(t.Receipts.Pages[page].Receipts[at].LineCount))
	}
	return 1
}

// WasPurged reports whether a sequence number has been used or skipped, and its page is not in the table.
func (t *Table) WasPurged(seq uint64) bool {
	if seq == 0 || seq > t.lastSeq {
		return false
	}
	_, exists := t.SlotOf((seq - 1) / RecordsPerPage)
	return !exists
}

// SlotOf returns the slot of the page with a number. It returns false if there is no such page.
func (t *Table) SlotOf(number uint64) (uint32, bool) {
	p := t.byNumber.Probe(hashPageNumber(number))
	for slot, ok := p.Next(); ok; slot, ok = p.Next() {
		if t.pages[slot].Number == number {
			return slot, true
		}
	}
	return 0, false
}

// At returns a record for reading, with its page.
func (t *Table) At(h Handle) (*Page, *Record) {
	p := t.pages[h.Slot]
	return p, &p.Records[h.RecordIndex]
}

// Edit returns the page in a slot for writing. It first copies the page if that is from an earlier epoch.
func (t *Table) Edit(slot uint32) *Page {
	p := t.pages[slot]
	if p.epoch != t.epoch {
		p = p.clone(t.epoch)
		t.pages[slot] = p
	}
	return p
}

// Add allocates a record for a key that FindByKey did not find, and returns the record with its handle and page.
// The caller must fill in the record, and then call OpenReservation or StoreResult.
func (t *Table) Add(
	insertAt *container.Probe, key *allocator.Key, fingerprint allocator.Fingerprint, now allocator.Millis,
) (Handle, *Page, *Record) {
	slot := t.slotForNextRecord(now)
	p := t.Edit(slot)
	h := Handle{slot, p.Count}
	r := &p.Records[h.RecordIndex]
	r.reset()
	r.Key = *key
	r.Fingerprint = fingerprint
	r.createdOffsetMillis = uint32(now - p.BaseTime)
	r.textOffset = uint32(len(p.text))
	r.index = uint8(h.RecordIndex)
	p.setExtraLinesOffset(r, len(p.extraLines))
	p.Count++
	t.count++
	t.lastSeq++
	t.byKey.InsertAt(insertAt, slot*RecordsPerPage+uint32(h.RecordIndex))
	return h, p, r
}

// slotForNextRecord returns the slot of the page that takes the next record. It starts another page if the current
// one is full or closed, or too old for 32-bit creation times.
func (t *Table) slotForNextRecord(now allocator.Millis) uint32 {
	if t.lastSeq%RecordsPerPage != 0 {
		if now-t.pages[t.currentSlot].BaseTime <= 1<<32-1 {
			return t.currentSlot
		}
		t.skipToPage(t.lastSeq/RecordsPerPage + 1)
	}
	t.currentSlot = t.addPage(t.makePage(t.lastSeq/RecordsPerPage, now))
	return t.currentSlot
}

// After a restore or an election, a shard skips ahead to the page number that it would have reached by starting one
// page every seqSkipMillisPerPage since seqSkipOriginTime, which is the year 2000. That rate is 128,000 records per
// second. As long as the shard's average rate since its previous skip is lower, all earlier records have lower numbers,
// including records in log entries that were lost.
//
// The skip never reaches the last quarter of the numbers, so that a clock that is wrong by decades cannot use them
// up.
const (
	seqSkipMillisPerPage = allocator.Millis(2)
	seqSkipOriginTime    = allocator.Millis(946_684_800_000)
	maxSeqSkipPageNumber = allocator.MaxSeq / RecordsPerPage / 4 * 3
)

// SkipPossiblyUsedSeqs skips all sequence numbers that may have been used before the given time.
func (t *Table) SkipPossiblyUsedSeqs(now allocator.Millis) {
	if number := min(uint64(max(now-seqSkipOriginTime, 0)/seqSkipMillisPerPage), maxSeqSkipPageNumber); number > t.lastSeq/RecordsPerPage {
		t.skipToPage(number)
	}
}

// PageCloseTime returns the time at which the page that is being filled is one retention period old. It returns
// false if there is no such page.
func (t *Table) PageCloseTime() (allocator.Millis, bool) {
	if t.lastSeq%RecordsPerPage == 0 {
		return 0, false
	}
	return t.pages[t.currentSlot].BaseTime + t.retention, true
}

// CloseCurrentPageIfDue stops filling the current page once PageCloseTime is reached. Only closed pages are purged, and
// a quiet shard could otherwise take weeks to fill one, keeping its buyer IDs and references all that time.
func (t *Table) CloseCurrentPageIfDue(now allocator.Millis) {
	if due, ok := t.PageCloseTime(); ok && due <= now {
		t.skipToPage(t.lastSeq/RecordsPerPage + 1)
	}
}

// skipToPage makes the next record the first one in the page with the given number. It closes a partially filled
// page.
func (t *Table) skipToPage(number uint64) {
	partial := t.lastSeq%RecordsPerPage != 0
	t.lastSeq = number * RecordsPerPage
	if partial {
		t.schedulePurgeIfAllEnded(t.currentSlot)
	}
}

// makePage returns an empty page, reusing a spare one if possible.
func (t *Table) makePage(number uint64, now allocator.Millis) *Page {
	n := len(t.sparePages)
	if n == 0 {
		return newPage(number, t.epoch, now)
	}
	p := t.sparePages[n-1]
	t.sparePages = t.sparePages[:n-1]
	p.reset(number, t.epoch, now)
	return p
}

// addPage puts a page into a free slot and returns the slot. A nil page reserves a slot for the keys of a receipt
// page.
func (t *Table) addPage(p *Page) uint32 {
	slot := uint32(len(t.pages))
	if n := len(t.freeSlots); n > 0 {
		slot = t.freeSlots[n-1]
		t.freeSlots = t.freeSlots[:n-1]
		t.pages[slot] = p
	} else {
		t.pages = append(t.pages, p)
		t.purgedPageNumbersPlusOne = append(t.purgedPageNumbersPlusOne, 0)
	}
	if p != nil {
		t.byNumber.Insert(hashPageNumber(p.Number), slot)
	}
	return slot
}

// appendText appends bytes to the text of a page.
func (t *Table) appendText(p *Page, text string) {
	if len(text) == 0 {
		return
	}
	p.text = append(p.text, text...)
	t.textBytes += int64(len(text))
}

// WriteTexts appends a reservation's buyer hash, buyer ID and reference to the page's text. A zero buyer hash is
// omitted.
func (t *Table) WriteTexts(p *Page, r *Record, buyer *allocator.BuyerHash, buyerID, reference string) {
	r.textOffset = uint32(len(p.text))
	r.buyerIDLen = uint8(len(buyerID))
	r.referenceLen = uint8(len(reference))
	if *buyer != (allocator.BuyerHash{}) {
		r.Flags |= FlagHasBuyer
		t.appendText(p, string(buyer[:]))
	}
	t.appendText(p, buyerID)
	t.appendText(p, reference)
}

// SetWaitForOffer records how long a waitlist entry has waited for its offer.
func (t *Table) SetWaitForOffer(p *Page, r *Record, millis uint32) {
	t.waitsBytes -= p.waitsBytes()
	p.setWaitForOffer(r, millis)
	t.waitsBytes += p.waitsBytes()
}

// AddExtraLine appends an additional line of the newest record to its page.
func (t *Table) AddExtraLine(p *Page, l RecordLine) {
	p.extraLines = append(p.extraLines, l)
	t.lineCount++
}

// minLinesToCompact is the number of extra lines that a page must exceed before it is compacted. It is twice the lines
// that a page can use in format 5. The value must not grow, because a snapshot of that format cannot have much larger
// pages.
const minLinesToCompact = 2 * RecordsPerPage * allocator.MaxLinesFormat5

// ReplaceLines sets the lines and the revision of a reservation. If the lines do not fit their current space, it
// allocates space at the end of the page's lines. The number of lines must not decrease.
func (t *Table) ReplaceLines(p *Page, r *Record, lines []RecordLine, revision uint64) {
	if r.Flags&FlagChanged == 0 || len(lines) > int(r.LineCount) {
		if len(p.extraLines) > minLinesToCompact && len(p.extraLines) > 2*p.usedExtraLineCount() {
			t.compactLines(p)
		}
		r.Flags |= FlagChanged
		r.LineCount = uint16(len(lines))
		p.setExtraLinesOffset(r, len(p.extraLines))
		p.extraLines = append(p.extraLines, make([]RecordLine, len(lines))...)
		t.lineCount += int64(len(lines))
	}
	for i, l := range lines {
		*p.Line(r, i) = l
	}
	p.extraLines[p.extraLinesOffset(r)+len(lines)-1].Bucket = uint32(revision)
	if r.IsSold() {
		t.indexSale(p, int(r.index)) // An exchange may have given the sale more units.
	}
}

// compactLines removes the lines of a page that no record uses.
func (t *Table) compactLines(p *Page) {
	packed := make([]RecordLine, 0, p.usedExtraLineCount())
	for i := range p.Count {
		r := &p.Records[i]
		used := p.extraLines[p.extraLinesOffset(r):][:r.extraLineCount()]
		p.setExtraLinesOffset(r, len(packed))
		packed = append(packed, used...)
	}
	t.lineCount += int64(len(packed) - len(p.extraLines))
	p.extraLines = packed
}

// CompactTexts removes the texts of a page that no record uses. It does nothing unless the page's text is large and
// at least half of it is unused.
func (t *Table) CompactTexts(p *Page) {
	const minTextLen = 64 << 10
	used := 0
	if len(p.text) < minTextLen {
		return
	}
	for i := range p.Count {
		used += p.Records[i].textLen()
	}
	if used > len(p.text)/2 {
		return
	}
	packed := make([]byte, 0, used)
	for i := range p.Count {
		r := &p.Records[i]
		text := p.textOf(r)
		r.textOffset = uint32(len(packed))
		packed = append(packed, text...)
	}
	t.textBytes += int64(len(packed) - len(p.text))
	p.text = packed
}

// shrinkTextOfFullPage releases the spare capacity of a full page's text.
func (t *Table) shrinkTextOfFullPage(p *Page) {
	if p.Count == RecordsPerPage && cap(p.text)-len(p.text) > len(p.text)/16 {
		p.text = append(make([]byte, 0, len(p.text)), p.text...)
	}
}

// OpenReservation completes the record of a reservation from Add, and schedules its expiry.
func (t *Table) OpenReservation(h Handle, p *Page, expires allocator.Millis) {
	p.expires[h.RecordIndex] = uint64(expires)
	p.OpenCount++
	t.openCount++
	t.shrinkTextOfFullPage(p)
	if e := t.expiryQueue.entryFor(h.Slot); e == nil || expires < e.at {
		t.expiryQueue.set(pageDeadline{expires, p.Number, h.Slot, uint32(h.RecordIndex)})
	}
}

// StoreResult completes the record of an idempotent operation from Add, and marks it as ended. It stores the result
// in fields that an operation does not otherwise need: referenceLen for the code, and TTL for the length of the
// payload.
func (t *Table) StoreResult(h Handle, result allocator.StoredResult, now allocator.Millis) {
	p, r := t.At(h)
	r.Flags = result.Flags
	r.referenceLen = result.Code
	r.TTL = uint32(len(result.Payload))
	t.appendText(p, container.UnsafeString(result.Payload))
	p.expires[h.RecordIndex] = uint64(now) | endedBit
	r.Ended = now
	p.LastEnded = now
	t.schedulePurgeIfAllEnded(h.Slot)
}

// Extend moves the expiry of an open reservation to a later time.
func (t *Table) Extend(h Handle, expires allocator.Millis) {
	t.Edit(h.Slot).expires[h.RecordIndex] = uint64(expires)
	t.makeTopExpiryExact()
}

// SetExpiry sets the expiry of an open reservation. Unlike Extend, it also accepts an earlier time.
func (t *Table) SetExpiry(h Handle, at allocator.Millis) {
	p := t.Edit(h.Slot)
	p.expires[h.RecordIndex] = uint64(at)
	if e := t.expiryQueue.entryFor(h.Slot); at < e.at || at == e.at && h.RecordIndex < int(e.recordIndex) {
		t.expiryQueue.set(pageDeadline{at, p.Number, h.Slot, uint32(h.RecordIndex)})
	}
	t.makeTopExpiryExact()
}

// EndReservation sets the final status of a reservation. It also accepts an expired reservation that is confirmed
// or canceled afterwards.
func (t *Table) EndReservation(h Handle, status allocator.Status, now allocator.Millis) {
	p := t.Edit(h.Slot)
	r := &p.Records[h.RecordIndex]
	if r.Status.IsOpen() {
		p.expires[h.RecordIndex] |= endedBit
		p.OpenCount--
		t.openCount--
	}
	r.Status = status
	r.Ended = now
	p.LastEnded = now
	t.EndedByStatus[status]++
	if status == allocator.StatusConfirmed {
		t.indexSale(p, h.RecordIndex)
	}
	t.schedulePurgeIfAllEnded(h.Slot)
	t.makeTopExpiryExact()
}

// schedulePurgeIfAllEnded removes a page without open reservations from expiryQueue, and adds it to purgeQueue if it is
// closed.
func (t *Table) schedulePurgeIfAllEnded(slot uint32) {
	p := t.pages[slot]
	if p.OpenCount > 0 {
		return
	}
	t.expiryQueue.remove(slot)
	if p.Number < t.lastSeq/RecordsPerPage {
		t.purgeQueue.set(pageDeadline{at: t.purgeTime(p), pageNumber: p.Number, slot: slot})
	}
}

// purgeTime returns the time at which a page of ended records may be purged, which is when the retention period of
// its last record has ended. Before format 5, a key that is older than the retention period is rejected for its
// age.
func (t *Table) purgeTime(p *Page) allocator.Millis { return p.LastEnded + t.retention + 1 }

// NextExpiry returns the open reservation that expires first, and its expiry time. It returns false if no
// reservation is open.
func (t *Table) NextExpiry() (h Handle, at allocator.Millis, ok bool) {
	if e := t.expiryQueue.top(); e != nil {
		return Handle{e.slot, int(e.recordIndex)}, e.at, true
	}
	return h, 0, false
}

// NextPurge returns the slot of the page whose retention period ends first, and that time. It returns false if no
// page is scheduled for purging.
func (t *Table) NextPurge() (slot uint32, at allocator.Millis, ok bool) {
	if e := t.purgeQueue.top(); e != nil {
		return e.slot, e.at, true
	}
	return 0, 0, false
}

// makeTopExpiryExact recomputes the top entry of expiryQueue until that entry is exact.
func (t *Table) makeTopExpiryExact() {
	for e := t.expiryQueue.top(); e != nil; e = t.expiryQueue.top() {
		p := t.pages[e.slot]
		if p.expires[e.recordIndex] == uint64(e.at) {
			return
		}
		expires, at := p.nextExpiry()
		t.expiryQueue.set(pageDeadline{allocator.Millis(expires), e.pageNumber, e.slot, uint32(at)})
	}
}

// PurgePage removes a page of records, and creates receipts for it if receipts are enabled. The idempotency keys that
// the receipts keep stay in the index. All other keys of the page are removed.
//
// The function shippedBefore returns the time before which all sales of a bucket count as shipped.
func (t *Table) PurgePage(slot uint32, contents ReceiptContents, shippedBefore func(bucket uint32) allocator.Millis) {
	p := t.pages[slot]
	receipts := t.Receipts.addReceiptsFor(p, contents, shippedBefore)
	for i := range p.Count {
		if receipts == nil || receipts.keyAt(uint8(i)) == nil {
			t.byKey.Remove(container.HashKey(&p.Records[i].Key), slot*RecordsPerPage+uint32(i))
		}
	}
	t.byNumber.Remove(hashPageNumber(p.Number), slot)
	t.purgeQueue.remove(slot)
	t.pages[slot] = nil
	if receipts != nil && receipts.hasKeys {
		t.purgedPageNumbersPlusOne[slot] = p.Number + 1
		receipts.slot = slot
	} else {
		t.freeSlots = append(t.freeSlots, slot)
	}
	if receipts == nil {
		t.trimSalesIndexForPage(p)
	}
	t.count -= p.Count
	t.textBytes -= int64(len(p.text))
	t.waitsBytes -= p.waitsBytes()
	t.lineCount -= int64(len(p.extraLines))
	if p.epoch == t.epoch && len(t.sparePages) < maxSparePages {
		t.sparePages = append(t.sparePages, p) // No frozen copy shares the page.
	}
}

// PageCount returns the number of pages of records.
func (t *Table) PageCount() int { return t.byNumber.Len() }

// Count returns the number of records, and how many of them are open reservations.
func (t *Table) Count() (all, open int) { return t.count, t.openCount }

// MemoryBytes returns an estimate of the memory that records, receipts and their indexes use.
func (t *Table) MemoryBytes() int64 {
	const (
		pageBytes      = RecordsPerPage*(64+8) + 176
		offsetsBytes   = RecordsPerPage * 4
		lineBytes      = 12
		heapEntryBytes = 24 + 4
	)
	pages := int64(t.byNumber.Len())*(pageBytes+heapEntryBytes) + t.lineCount*lineBytes + t.textBytes + t.waitsBytes
	pages += min(int64(t.byNumber.Len()), t.lineCount) * offsetsBytes // Only pages with extra lines have offsets.
	return pages + t.byKey.MemoryBytes() + t.byNumber.MemoryBytes() + t.Receipts.memoryBytes() + t.sales.memoryBytes()
}
