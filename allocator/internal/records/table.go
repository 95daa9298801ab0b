package records

import (
	"cmp"
	"iter"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// Table is every record of a shard: pages by slot, an index by key, and two
// heaps of pages with their next event. Slots are places in memory and may
// differ between replicas; only page numbers may affect a result.
//
// A page with open reservations is in expiry, by the first that expires. A full
// page with only finished records is in release. Entries in expiry may be too
// early, because finding the exact time takes a walk over the page; the top one
// is exact.
type Table struct {
	pages    []*Page  // by slot; nil: free, or dropped with keys that are still known
	left     []uint64 // by slot: the number of the page whose receipts have such keys, plus one; 0: none
	free     []uint32
	byNumber container.Index // of pages, to their slots
	byKey    container.Index // to slot*PerPage + place in the page
	expiry   pageHeap
	release  pageHeap
	keep     allocator.Millis // how long finished records stay
	epoch    uint64
	next     uint64 // sequence number of the next record, minus one
	newest   uint32 // slot of the page that is being filled, if there is one
	spare    []*Page
	count    int
	live     int // open reservations
	EndedBy  [allocator.StatusExpired + 1]uint64
	Retaken  uint64 // sold after they had expired
	text     int64
	lines    int64

	Receipts Receipts
	sales    *salesIndex // shared with Receipts; nil in a view
}

// maxSpare limits the pages kept for reuse, to five megabytes. Pages are created
// about as fast as they are dropped, so a few avoid new allocations.
const maxSpare = 256

// Handle locates a record.
type Handle struct {
	Slot uint32
	At   int
}

// maxSlots keeps slot*PerPage + place within what an index can hold.
const maxSlots = container.MaxIndexed/PerPage - 1

// NewTable makes a table that keeps finished records for some time.
func NewTable(keep allocator.Millis) Table {
	sales := new(salesIndex)
	return Table{
		byNumber: container.NewIndex(), byKey: container.NewIndex(), keep: keep,
		Receipts: Receipts{sales: sales}, sales: sales,
	}
}

// Freeze returns a read-only copy without indexes. The caller must start a new epoch.
func (t *Table) Freeze() Table {
	return Table{pages: slices.Clone(t.pages), next: t.next, EndedBy: t.EndedBy, Retaken: t.Retaken, Receipts: t.Receipts.freeze()}
}

// SetEpoch starts a new epoch: older pages are copied before they are written.
func (t *Table) SetEpoch(epoch uint64) { t.epoch, t.Receipts.epoch = epoch, epoch }

// Last is the highest sequence number that was used or left out.
func (t *Table) Last() uint64 { return t.next }

// Full reports whether the sequence numbers are used up, or four billion records are in memory.
func (t *Table) Full() bool {
	return t.next >= allocator.MaxSeq-PerPage || len(t.pages)-len(t.free) >= maxSlots
}

// All gives the pages with their slots, in an order that may differ between replicas.
func (t *Table) All() iter.Seq2[uint32, *Page] {
	return func(yield func(uint32, *Page) bool) {
		for slot, p := range t.pages {
			if p != nil && !yield(uint32(slot), p) {
				return
			}
		}
	}
}

// Sorted is All in the order of the pages' numbers.
func (t *Table) Sorted() iter.Seq2[uint32, *Page] {
	return func(yield func(uint32, *Page) bool) {
		slots := make([]uint32, 0, len(t.pages))
		for slot := range t.All() {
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

// Page is the one in a slot, for reading; nil: it was dropped, and a Handle of it leads to a receipt.
func (t *Table) Page(slot uint32) *Page { return t.pages[slot] }

// Numbers lists the pages from one number on and below another, in order.
func (t *Table) Numbers(from, to uint64) []uint64 {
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
	return container.Fold(number^container.HashFirst, container.HashSeed)
}

// ByID finds a record by its sequence number, which may be 0 for none.
func (t *Table) ByID(seq uint64) (Handle, bool) {
	if seq == 0 {
		return Handle{}, false
	}
	number, at := (seq-1)/PerPage, int((seq-1)%PerPage)
	slot, ok := t.SlotOf(number)
	if !ok || at >= t.pages[slot].Count {
		return Handle{}, false
	}
	return Handle{slot, at}, true
}

// Forgot reports whether the record with a sequence number was dropped.
func (t *Table) Forgot(seq uint64) bool {
	if seq == 0 || seq > t.next {
		return false
	}
	_, there := t.SlotOf((seq - 1) / PerPage)
	return !there
}

// SlotOf finds a page by its number.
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
	return p, &p.Records[h.At]
}

// Edit returns a page for writing, in the current epoch.
func (t *Table) Edit(slot uint32) *Page {
	p := t.pages[slot]
	if p.epoch != t.epoch {
		p = p.copy(t.epoch)
		t.pages[slot] = p
	}
	return p
}

// Add allocates a record for a key that Find did not find, and returns it with
// its page. The caller fills it in, then calls Opened or Closed.
func (t *Table) Add(place *container.Probe, key *allocator.Key, body allocator.Fingerprint, now allocator.Millis) (Handle, *Page, *Record) {
	slot := t.filling(now)
	p := t.Edit(slot)
	h := Handle{slot, p.Count}
	r := &p.Records[h.At]
	r.reset()
	r.Key, r.Body, r.created = *key, body, uint32(now-p.Base)
	r.text, r.more = uint32(len(p.text)), uint16(len(p.lines))
	p.Count++
	t.count++
	t.next++
	t.byKey.InsertAt(place, slot*PerPage+uint32(h.At))
	return h, p, r
}

// filling returns the slot of the page for the next record. It starts a new page
// if the current one is too old for 32-bit creation times.
func (t *Table) filling(now allocator.Millis) uint32 {
	if t.next%PerPage != 0 {
		if now-t.pages[t.newest].Base <= 1<<32-1 {
			return t.newest
		}
		t.beginPage(t.next/PerPage + 1)
	}
	t.newest = t.addPage(t.makePage(t.next/PerPage, now))
	return t.newest
}

// After a restore, and with each new leader, a shard goes on with the page that it would have reached with
// one in every skipEvery since skipSince, which is the year 2000. No shard makes 128,000 records a second
// for long, so whatever was made before has lower numbers, also by a history that was lost since. The last
// quarter of the numbers is never skipped: a clock that is wrong by decades must not use them up.
const (
	skipEvery = allocator.Millis(2)
	skipSince = allocator.Millis(946_684_800_000)
	skipMost  = allocator.MaxSeq / PerPage / 4 * 3
)

// SkipUsed leaves out all numbers that may have been used until now.
func (t *Table) SkipUsed(now allocator.Millis) {
	if number := min(uint64(max(now-skipSince, 0)/skipEvery), skipMost); number > t.next/PerPage {
		t.beginPage(number)
	}
}

// CloseDue returns when the page that is being filled is one retention period old. It returns false if there is no
// such page.
func (t *Table) CloseDue() (allocator.Millis, bool) {
	if t.next%PerPage == 0 {
		return 0, false
	}
	return t.pages[t.newest].Base + t.keep, true
}

// CloseOldPage stops filling a page once it is due. Only closed pages are dropped, and a quiet shard could otherwise
// take weeks to fill one, keeping its buyer IDs and references all that time.
func (t *Table) CloseOldPage(now allocator.Millis) {
	if due, ok := t.CloseDue(); ok && due <= now {
		t.beginPage(t.next/PerPage + 1)
	}
}

// beginPage has the next record begin a page. The one that is being filled stays as it is.
func (t *Table) beginPage(number uint64) {
	partial := t.next%PerPage != 0
	t.next = number * PerPage
	if partial {
		t.settlePage(t.newest)
	}
}

// makePage returns an empty page, reusing a spare one if possible.
func (t *Table) makePage(number uint64, now allocator.Millis) *Page {
	n := len(t.spare)
	if n == 0 {
		return newPage(number, t.epoch, now)
	}
	p := t.spare[n-1]
	t.spare = t.spare[:n-1]
	p.reset(number, t.epoch, now)
	return p
}

// addPage puts a page into a free slot.
func (t *Table) addPage(p *Page) uint32 {
	slot := uint32(len(t.pages))
	if n := len(t.free); n > 0 {
		slot = t.free[n-1]
		t.free = t.free[:n-1]
		t.pages[slot] = p
	} else {
		t.pages, t.left = append(t.pages, p), append(t.left, 0)
	}
	if p != nil {
		t.byNumber.Insert(hashPageNumber(p.Number), slot)
	}
	return slot
}

// write appends a text of the newest record to its page.
func (t *Table) write(p *Page, text string) {
	if len(text) == 0 {
		return
	}
	p.text = append(p.text, text...)
	t.text += int64(len(text))
}

// WriteTexts gives a reservation its texts, at the end of the page's. A zero buyer is none.
func (t *Table) WriteTexts(p *Page, r *Record, buyer *allocator.Buyer, buyerID, reference string) {
	r.text, r.buyer, r.ref = uint32(len(p.text)), uint8(len(buyerID)), uint8(len(reference))
	if *buyer != (allocator.Buyer{}) {
		r.Flags |= FlagHasBuyer
		t.write(p, string(buyer[:]))
	}
	t.write(p, buyerID)
	t.write(p, reference)
}

// AddLine appends another line of the newest record to its page.
func (t *Table) AddLine(p *Page, l Held) {
	p.lines = append(p.lines, l)
	t.lines++
}

// maxPageLines is the most that the records of a page use of its lines.
const maxPageLines = PerPage * allocator.MaxLines

// ReplaceLines gives a reservation other lines and a revision. If they need more room they get it at the end of the page's.
func (t *Table) ReplaceLines(p *Page, r *Record, lines []Held, revision uint64) {
	if r.Flags&FlagChanged == 0 || len(lines) > int(r.Lines) {
		if len(p.lines) > 2*maxPageLines {
			t.packLines(p)
		}
		r.Flags |= FlagChanged
		r.Lines, r.more = uint8(len(lines)), uint16(len(p.lines))
		p.lines = append(p.lines, make([]Held, len(lines))...)
		t.lines += int64(len(lines))
	}
	for i, l := range lines {
		*p.Line(r, i) = l
	}
	p.lines[int(r.more)+len(lines)-1].Bucket = uint32(revision)
	if r.Sold() {
		t.indexExchange(p, r)
	}
}

// packLines drops the lines of a page that no record uses any more.
func (t *Table) packLines(p *Page) {
	packed := make([]Held, 0, maxPageLines)
	for i := range p.Count {
		r := &p.Records[i]
		used := p.lines[r.more:][:max(0, r.behind())]
		r.more = uint16(len(packed))
		packed = append(packed, used...)
	}
	t.lines += int64(len(packed) - len(p.lines))
	p.lines = packed
}

// PackTexts drops the texts of a page that no record uses any more, if they are the greater part.
func (t *Table) PackTexts(p *Page) {
	const little = 64 << 10
	used := 0
	if len(p.text) < little {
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
		r.text = uint32(len(packed))
		packed = append(packed, text...)
	}
	t.text += int64(len(packed) - len(p.text))
	p.text = packed
}

// trim frees unused memory behind the texts of a full page.
func (t *Table) trim(p *Page) {
	if p.Count == PerPage && cap(p.text)-len(p.text) > len(p.text)/16 {
		p.text = append(make([]byte, 0, len(p.text)), p.text...)
	}
}

// Opened completes a new reservation that expires at the given time.
func (t *Table) Opened(h Handle, p *Page, expires allocator.Millis) {
	p.expires[h.At] = uint64(expires)
	p.Open++
	t.live++
	t.trim(p)
	if e := t.expiry.of(h.Slot); e == nil || expires < e.at {
		t.expiry.set(pageEvent{expires, p.Number, h.Slot, uint32(h.At)})
	}
}

// Closed completes the new record of a keyed operation, which is finished from the start. Its answer is in fields that it does not
// need otherwise: ref for the code, TTL for the length of the parts.
func (t *Table) Closed(h Handle, answer allocator.Kept, now allocator.Millis) {
	p, r := t.At(h)
	r.Flags, r.ref, r.TTL = answer.Flags, answer.Code, uint32(len(answer.Parts))
	t.write(p, container.Shared(answer.Parts))
	p.expires[h.At] = uint64(now) | endedBit
	r.Ended = now
	p.LastEnded = now
	t.settlePage(h.Slot)
}

// Extend moves the expiry of an open reservation to a later time.
func (t *Table) Extend(h Handle, expires allocator.Millis) {
	t.Edit(h.Slot).expires[h.At] = uint64(expires)
	t.settleTop()
}

// Expire sets the expiry of an open reservation, which may be earlier than before.
func (t *Table) Expire(h Handle, at allocator.Millis) {
	p := t.Edit(h.Slot)
	p.expires[h.At] = uint64(at)
	if e := t.expiry.of(h.Slot); at < e.at || at == e.at && h.At < int(e.record) {
		t.expiry.set(pageEvent{at, p.Number, h.Slot, uint32(h.At)})
	}
	t.settleTop()
}

// Finish ends a reservation, or changes an ended one that is sold late.
func (t *Table) Finish(h Handle, status allocator.Status, now allocator.Millis) {
	p := t.Edit(h.Slot)
	r := &p.Records[h.At]
	if r.Status.Open() {
		p.expires[h.At] |= endedBit
		p.Open--
		t.live--
	}
	r.Status, r.Ended, p.LastEnded = status, now, now
	t.EndedBy[status]++
	if status == allocator.StatusConfirmed {
		t.indexSale(p, h.At)
	}
	t.settlePage(h.Slot)
	t.settleTop()
}

// settlePage puts a page without open reservations into the right heap.
func (t *Table) settlePage(slot uint32) {
	p := t.pages[slot]
	if p.Open > 0 {
		return
	}
	t.expiry.remove(slot)
	if p.Number < t.next/PerPage {
		t.release.set(pageEvent{at: t.releaseAt(p), number: p.Number, slot: slot})
	}
}

// releaseAt is when a page of finished records may be dropped: when the retention of the last of them is over. Before BeginFacts a key
// as old as that is refused for its age.
func (t *Table) releaseAt(p *Page) allocator.Millis { return p.LastEnded + t.keep + 1 }

// NextExpiry is the open reservation that expires first; false: there is none.
func (t *Table) NextExpiry() (h Handle, at allocator.Millis, ok bool) {
	if e := t.expiry.top(); e != nil {
		return Handle{e.slot, int(e.record)}, e.at, true
	}
	return h, 0, false
}

// NextRelease is the page whose retention is over first; false: there is none.
func (t *Table) NextRelease() (slot uint32, at allocator.Millis, ok bool) {
	if e := t.release.top(); e != nil {
		return e.slot, e.at, true
	}
	return 0, 0, false
}

// settleTop makes the top entry of expiry exact.
func (t *Table) settleTop() {
	for e := t.expiry.top(); e != nil; e = t.expiry.top() {
		p := t.pages[e.slot]
		if p.expires[e.record] == uint64(e.at) {
			return
		}
		moment, at := p.nextExpiry()
		t.expiry.set(pageEvent{allocator.Millis(moment), e.number, e.slot, uint32(at)})
	}
}

// Drop removes a page and its keys, but for those of which it leaves a receipt. These have keys only if keyed is set. shippedBefore tells
// of a bucket until when all that was sold has left.
func (t *Table) Drop(slot uint32, keyed bool, shippedBefore func(bucket uint32) allocator.Millis) {
	p := t.pages[slot]
	receipts := t.Receipts.leave(p, keyed, shippedBefore)
	for i := range p.Count {
		if receipts == nil || receipts.keyAt(uint8(i)) == nil {
			t.byKey.Remove(container.HashKey(&p.Records[i].Key), slot*PerPage+uint32(i))
		}
	}
	t.byNumber.Remove(hashPageNumber(p.Number), slot)
	t.release.remove(slot)
	t.pages[slot] = nil
	if receipts != nil && receipts.keyed {
		t.left[slot], receipts.slot = p.Number+1, slot
	} else {
		t.free = append(t.free, slot)
	}
	if receipts == nil {
		t.trimSalesOf(p)
	}
	t.count -= p.Count
	t.text -= int64(len(p.text))
	t.lines -= int64(len(p.lines))
	if p.epoch == t.epoch && len(t.spare) < maxSpare {
		t.spare = append(t.spare, p) // no view shares it
	}
}

// Pages is how many pages of records there are.
func (t *Table) Pages() int { return t.byNumber.Len() }

// Count is how many records there are, and how many of them are open reservations.
func (t *Table) Count() (all, open int) { return t.count, t.live }

// Bytes estimates the memory of records, receipts and their indexes.
func (t *Table) Bytes() int64 {
	const pageBytes, lineBytes, eventBytes = PerPage*(64+8) + 168, 12, 24 + 4
	pages := int64(t.byNumber.Len())*(pageBytes+eventBytes) + t.lines*lineBytes + t.text
	return pages + t.byKey.Bytes() + t.byNumber.Bytes() + t.Receipts.bytes() + t.sales.bytes()
}
