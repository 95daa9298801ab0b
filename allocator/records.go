package allocator

import "slices"

// records is every record of a shard: pages by slot, an index by key, and two
// heaps of pages with their next event. Slots are places in memory and may
// differ between replicas; only page numbers may affect a result.
//
// A page with open reservations is in expiry, by the first that expires. A full
// page with only finished records is in release. Entries in expiry may be too
// early, because finding the exact time takes a walk over the page; the top one
// is exact.
type records struct {
	pages    []*page  // by slot; nil: free, or dropped with keys that are still known
	left     []uint64 // by slot: the number of the page whose receipts have such keys, plus one; 0: none
	free     []uint32
	byNumber index // of pages, to their slots
	byKey    index // to slot*pageRecords + place in the page
	expiry   pageHeap
	release  pageHeap
	keep     Millis // how long finished records stay
	epoch    uint64
	next     uint64 // sequence number of the next record, minus one
	newest   uint32 // slot of the page that is being filled, if there is one
	spare    []*page
	count    int
	live     int // open reservations
	endedBy  [StatusExpired + 1]uint64
	retaken  uint64 // sold after they had expired
	text     int64
	lines    int64
}

// maxSpare limits the pages kept for reuse, to five megabytes. Pages are created
// about as fast as they are dropped, so a few avoid new allocations.
const maxSpare = 256

// handle locates a record.
type handle struct {
	slot uint32
	at   int
}

// maxSlots keeps slot*pageRecords + place within what an index can hold.
const maxSlots = maxIndexed/pageRecords - 1

func newRecords(keep Millis) records {
	return records{byNumber: newIndex(), byKey: newIndex(), keep: keep}
}

func (t *records) freeze() records {
	return records{pages: slices.Clone(t.pages), next: t.next, endedBy: t.endedBy, retaken: t.retaken}
}

func hashPageNumber(number uint64) uint64 { return fold(number^hashFirst, hashSeed) }

// byID finds a record by its sequence number, which may be 0 for none.
func (t *records) byID(seq uint64) (handle, bool) {
	if seq == 0 {
		return handle{}, false
	}
	number, at := (seq-1)/pageRecords, int((seq-1)%pageRecords)
	slot, ok := t.slotOf(number)
	if !ok || at >= t.pages[slot].count {
		return handle{}, false
	}
	return handle{slot, at}, true
}

// forgot reports whether the record with a sequence number was dropped.
func (t *records) forgot(seq uint64) bool {
	if seq == 0 || seq > t.next {
		return false
	}
	_, there := t.slotOf((seq - 1) / pageRecords)
	return !there
}

// slotOf finds a page by its number.
func (t *records) slotOf(number uint64) (uint32, bool) {
	p := t.byNumber.probe(hashPageNumber(number))
	for slot, ok := p.next(); ok; slot, ok = p.next() {
		if t.pages[slot].number == number {
			return slot, true
		}
	}
	return 0, false
}

// find finds what was done with a key: a record or, if its page was dropped, a receipt. If there is none, place is where to insert
// it.
func (s *data) find(key *Key) (h handle, place probe, ok bool) {
	p := s.records.byKey.probe(hashKey(key))
	for ref, ok := p.next(); ok; ref, ok = p.next() {
		h := handle{ref / pageRecords, int(ref % pageRecords)}
		if *s.keyAt(h) == *key {
			return h, p, true
		}
	}
	return handle{}, p, false
}

// keyAt is the key that the index has for a place.
func (s *data) keyAt(h handle) *Key {
	if p := s.records.pages[h.slot]; p != nil {
		return &p.records[h.at].key
	}
	return s.receipts.keyAt(s.records.left[h.slot], uint8(h.at))
}

// at returns a record for reading, with its page.
func (t *records) at(h handle) (*page, *record) {
	p := t.pages[h.slot]
	return p, &p.records[h.at]
}

// edit returns a page for writing, in the current epoch.
func (t *records) edit(slot uint32) *page {
	p := t.pages[slot]
	if p.epoch != t.epoch {
		p = p.copy(t.epoch)
		t.pages[slot] = p
	}
	return p
}

// add allocates a record for a key that find did not find, and returns it with
// its page. The caller fills it in, then calls opened or closed.
func (t *records) add(place *probe, key *Key, body Fingerprint, now Millis) (handle, *page, *record) {
	slot := t.filling(now)
	p := t.edit(slot)
	h := handle{slot, p.count}
	r := &p.records[h.at]
	r.reset()
	r.key, r.body, r.created = *key, body, uint32(now-p.base)
	r.text, r.more = uint32(len(p.text)), uint16(len(p.lines))
	p.count++
	t.count++
	t.next++
	t.byKey.insertAt(place, slot*pageRecords+uint32(h.at))
	return h, p, r
}

// filling returns the slot of the page for the next record. It starts a new page
// if the current one is too old for 32-bit creation times.
func (t *records) filling(now Millis) uint32 {
	if t.next%pageRecords != 0 {
		if now-t.pages[t.newest].base <= 1<<32-1 {
			return t.newest
		}
		t.beginPage(t.next/pageRecords + 1)
	}
	t.newest = t.addPage(t.makePage(t.next/pageRecords, now))
	return t.newest
}

// After a restore, and with each new leader, a shard goes on with the page that it would have reached with
// one in every skipEvery since skipSince, which is the year 2000. No shard makes 128,000 records a second
// for long, so whatever was made before has lower numbers, also by a history that was lost since. The last
// quarter of the numbers is never skipped: a clock that is wrong by decades must not use them up.
const (
	skipEvery = Millis(2)
	skipSince = Millis(946_684_800_000)
	skipMost  = MaxSeq / pageRecords / 4 * 3
)

// skipUsed leaves out all numbers that may have been used until now.
func (t *records) skipUsed(now Millis) {
	if number := min(uint64(max(now-skipSince, 0)/skipEvery), skipMost); number > t.next/pageRecords {
		t.beginPage(number)
	}
}

// beginPage has the next record begin a page. The one that is being filled stays as it is.
func (t *records) beginPage(number uint64) {
	partial := t.next%pageRecords != 0
	t.next = number * pageRecords
	if partial {
		t.settlePage(t.newest)
	}
}

// makePage returns an empty page, reusing a spare one if possible.
func (t *records) makePage(number uint64, now Millis) *page {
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
func (t *records) addPage(p *page) uint32 {
	slot := uint32(len(t.pages))
	if n := len(t.free); n > 0 {
		slot = t.free[n-1]
		t.free = t.free[:n-1]
		t.pages[slot] = p
	} else {
		t.pages, t.left = append(t.pages, p), append(t.left, 0)
	}
	if p != nil {
		t.byNumber.insert(hashPageNumber(p.number), slot)
	}
	return slot
}

// write appends a text of the newest record to its page.
func (t *records) write(p *page, text string) {
	if len(text) == 0 {
		return
	}
	p.text = append(p.text, text...)
	t.text += int64(len(text))
}

// addLine appends another line of the newest record to its page.
func (t *records) addLine(p *page, l held) {
	p.lines = append(p.lines, l)
	t.lines++
}

// maxPageLines is the most that the records of a page use of its lines.
const maxPageLines = pageRecords * MaxLines

// replaceLines gives a reservation other lines and a revision. If they need more room they get it at the end of the page's.
func (t *records) replaceLines(p *page, r *record, lines []held, revision uint64) {
	if r.flags&recordChanged == 0 || len(lines) > int(r.lines) {
		if len(p.lines) > 2*maxPageLines {
			t.packLines(p)
		}
		r.flags |= recordChanged
		r.lines, r.more = uint8(len(lines)), uint16(len(p.lines))
		p.lines = append(p.lines, make([]held, len(lines))...)
		t.lines += int64(len(lines))
	}
	for i, l := range lines {
		*p.line(r, i) = l
	}
	p.lines[int(r.more)+len(lines)-1].bucket = uint32(revision)
}

// packLines drops the lines of a page that no record uses any more.
func (t *records) packLines(p *page) {
	packed := make([]held, 0, maxPageLines)
	for i := range p.count {
		r := &p.records[i]
		used := p.lines[r.more:][:max(0, r.behind())]
		r.more = uint16(len(packed))
		packed = append(packed, used...)
	}
	t.lines += int64(len(packed) - len(p.lines))
	p.lines = packed
}

// packTexts drops the texts of a page that no record uses any more, if they are the greater part.
func (t *records) packTexts(p *page) {
	const little = 64 << 10
	used := 0
	if len(p.text) < little {
		return
	}
	for i := range p.count {
		used += p.records[i].textLen()
	}
	if used > len(p.text)/2 {
		return
	}
	packed := make([]byte, 0, used)
	for i := range p.count {
		r := &p.records[i]
		text := p.textOf(r)
		r.text = uint32(len(packed))
		packed = append(packed, text...)
	}
	t.text += int64(len(packed) - len(p.text))
	p.text = packed
}

// trim frees unused memory behind the texts of a full page.
func (t *records) trim(p *page) {
	if p.count == pageRecords && cap(p.text)-len(p.text) > len(p.text)/16 {
		p.text = append(make([]byte, 0, len(p.text)), p.text...)
	}
}

// opened completes a new reservation that expires at the given time.
func (t *records) opened(h handle, p *page, expires Millis) {
	p.expires[h.at] = uint64(expires)
	p.open++
	t.live++
	t.trim(p)
	if e := t.expiry.of(h.slot); e == nil || expires < e.at {
		t.expiry.set(pageEvent{expires, p.number, h.slot, uint32(h.at)})
	}
}

// closed completes the new record of a keyed operation, which is finished from the start. Its answer is in fields that it does not
// need otherwise: ref for the code, ttl for the length of the parts.
func (t *records) closed(h handle, answer Kept, now Millis) {
	p, r := t.at(h)
	r.flags, r.ref, r.ttl = answer.Flags, answer.Code, uint32(len(answer.Parts))
	t.write(p, shared(answer.Parts))
	p.expires[h.at] = uint64(now) | endedBit
	r.ended = now
	p.lastEnded = now
	t.settlePage(h.slot)
}

// extend moves the expiry of an open reservation to a later time.
func (t *records) extend(h handle, expires Millis) {
	t.edit(h.slot).expires[h.at] = uint64(expires)
	t.settleTop()
}

// expire sets the expiry of an open reservation, which may be earlier than before.
func (t *records) expire(h handle, at Millis) {
	p := t.edit(h.slot)
	p.expires[h.at] = uint64(at)
	if e := t.expiry.of(h.slot); at < e.at || at == e.at && h.at < int(e.record) {
		t.expiry.set(pageEvent{at, p.number, h.slot, uint32(h.at)})
	}
	t.settleTop()
}

// finish ends a reservation, or changes an ended one that is sold late.
func (t *records) finish(h handle, status Status, now Millis) {
	p := t.edit(h.slot)
	r := &p.records[h.at]
	if r.status.open() {
		p.expires[h.at] |= endedBit
		p.open--
		t.live--
	}
	r.status, r.ended, p.lastEnded = status, now, now
	t.endedBy[status]++
	t.settlePage(h.slot)
	t.settleTop()
}

// settlePage puts a page without open reservations into the right heap.
func (t *records) settlePage(slot uint32) {
	p := t.pages[slot]
	if p.open > 0 {
		return
	}
	t.expiry.remove(slot)
	if p.number < t.next/pageRecords {
		t.release.set(pageEvent{at: t.releaseAt(p), number: p.number, slot: slot})
	}
}

// releaseAt is when a page of finished records may be dropped: when the retention of the last of them is over. Before BeginFacts a key
// as old as that is refused for its age.
func (t *records) releaseAt(p *page) Millis { return p.lastEnded + t.keep + 1 }

// settleTop makes the top entry of expiry exact.
func (t *records) settleTop() {
	for e := t.expiry.top(); e != nil; e = t.expiry.top() {
		p := t.pages[e.slot]
		if p.expires[e.record] == uint64(e.at) {
			return
		}
		moment, at := p.nextExpiry()
		t.expiry.set(pageEvent{Millis(moment), e.number, e.slot, uint32(at)})
	}
}

// drop removes a page and its keys, but for those of which there is a receipt.
func (t *records) drop(slot uint32, receipts *receiptPage) {
	p := t.pages[slot]
	for i := range p.count {
		if receipts == nil || receipts.keyAt(uint8(i)) == nil {
			t.byKey.remove(hashKey(&p.records[i].key), slot*pageRecords+uint32(i))
		}
	}
	t.byNumber.remove(hashPageNumber(p.number), slot)
	t.release.remove(slot)
	t.pages[slot] = nil
	if receipts != nil && receipts.keyed {
		t.left[slot], receipts.slot = p.number+1, slot
	} else {
		t.free = append(t.free, slot)
	}
	t.count -= p.count
	t.text -= int64(len(p.text))
	t.lines -= int64(len(p.lines))
	if p.epoch == t.epoch && len(t.spare) < maxSpare {
		t.spare = append(t.spare, p) // no view shares it
	}
}

// enterKeys adds the keys of receipts that were read.
func (t *records) enterKeys(p *receiptPage) {
	if !p.keyed {
		return
	}
	p.slot = t.addPage(nil)
	t.left[p.slot] = p.number + 1
	for key, place := range p.keys() {
		t.byKey.insert(hashKey(key), p.slot*pageRecords+uint32(place))
	}
}

// leads reports whether the index leads from a key to a place.
func (t *records) leads(key *Key, to handle) bool {
	p := t.byKey.probe(hashKey(key))
	for ref, ok := p.next(); ok; ref, ok = p.next() {
		if ref == to.slot*pageRecords+uint32(to.at) {
			return true
		}
	}
	return false
}

// forgetKeys removes the keys of receipts that are dropped.
func (t *records) forgetKeys(p *receiptPage) {
	if !p.keyed {
		return
	}
	for key, place := range p.keys() {
		t.byKey.remove(hashKey(key), p.slot*pageRecords+uint32(place))
	}
	t.left[p.slot] = 0
	t.free = append(t.free, p.slot)
}

// bytes estimates the memory of records and their indexes.
func (t *records) bytes() int64 {
	const pageBytes, lineBytes, eventBytes = pageRecords*(64+8) + 168, 12, 24 + 4
	return int64(t.byNumber.count)*(pageBytes+eventBytes) + t.lines*lineBytes + t.text + t.byKey.bytes() + t.byNumber.bytes()
}
