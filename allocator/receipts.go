package allocator

import (
	"cmp"
	"iter"
	"slices"
)

// A receipt is what remains of a confirmed reservation when its record is dropped: what it has sold, and
// to whom. So it never gets more back than it bought, whatever the key of the request. A shard makes
// them from the first KeepReceipts on, and keeps each until the time for returns is over:
//
//	committed == forgotten + sold and not shipped by the records and receipts in memory
//
// late.go has the sales from before.
//
// From BeginFacts on a receipt also has the key of its reservation, and keyed operations leave one too, so that what was done is
// known for as long, and never counts twice. Such keys stay in the index of the records, at the place where the record was.

// receipt is one reservation's, without pointers.
type receipt struct {
	key     Key // zero: it was sold before BeginFacts
	buyer   Buyer
	body    Fingerprint
	created uint32 // ms after the page's base
	ended   uint32 // when it was sold: seconds after the page's base, rounded up
	first   uint16 // its first line in the page's lines
	// revision is that of the record; 0: it was not changed, or is not known.
	revision uint16
	lines    uint8
	place    uint8 // of its record in the page
	part     bool  // only a part of what it held was sold
	away     bool  // as recordAway
}

// done is what remains of a keyed operation that has changed something.
type done struct {
	key    Key
	body   Fingerprint
	bucket uint32 // of the SKU that it changed, plus one; 0: it was about a reservation
	place  uint8  // of its record in the page
	kind   Kind
}

// receiptLine is one SKU of a receipt.
type receiptLine struct {
	bucket uint32
	units  uint32 // sold, and not returned
}

// receiptPage has the receipts of one page of records.
type receiptPage struct {
	number    uint64
	epoch     uint64
	base      Millis
	lastEnded Millis
	receipts  []receipt // by place
	lines     []receiptLine
	moves     moves
	done      []done // by place
	keyed     bool   // the index of the records has keys of it
	slot      uint32 // where, if so; it may differ between replicas
}

// receipts are all of a shard. Their pages are dropped in the order of their numbers, which is nearly
// that of their sales.
type receipts struct {
	pages []*receiptPage // by number
	keep  Millis         // how long sold units can be returned; 0: no receipts are made
	from  uint64         // after this sequence number no sale is without a receipt
	// spared are so many of the first pages: their time was over, and they had pre-orders that lacked units.
	spared int
	over   uint64 // below this page, what has no receipt was sold too long ago; 0: nothing yet
	// settled is when the last of the units were sold that have neither a record nor a receipt, or later.
	settled Millis
	epoch   uint64
	count   int
	lines   int
	done    int
	moves   int // those of records too
}

func (t *receipts) freeze() receipts {
	frozen := *t
	frozen.pages = slices.Clone(t.pages)
	return frozen
}

// search returns the place of a page, or where it would be.
func (t *receipts) search(number uint64) (at int, ok bool) {
	return slices.BinarySearchFunc(t.pages, number, func(p *receiptPage, n uint64) int { return cmp.Compare(p.number, n) })
}

// find finds a receipt by the sequence number of its reservation.
func (t *receipts) find(seq uint64) (page, at int, ok bool) {
	number, place := (seq-1)/pageRecords, uint8((seq-1)%pageRecords)
	if page, ok = t.search(number); !ok {
		return page, 0, false
	}
	at, ok = t.pages[page].search(place)
	return page, at, ok
}

// search finds the receipt of a record by its place.
func (p *receiptPage) search(place uint8) (at int, ok bool) {
	return slices.BinarySearchFunc(p.receipts, place, func(r receipt, p uint8) int { return cmp.Compare(r.place, p) })
}

// findDone finds what remains of a keyed operation.
func (p *receiptPage) findDone(place uint8) (at int, ok bool) {
	return slices.BinarySearchFunc(p.done, place, func(d done, p uint8) int { return cmp.Compare(d.place, p) })
}

// keyAt is the key of what has a receipt at a place; nil: there is none.
func (p *receiptPage) keyAt(place uint8) *Key {
	if at, ok := p.search(place); ok && p.receipts[at].key != (Key{}) {
		return &p.receipts[at].key
	}
	if at, ok := p.findDone(place); ok {
		return &p.done[at].key
	}
	return nil
}

// keys are those that the index of the records has, with their places.
func (p *receiptPage) keys() iter.Seq2[*Key, uint8] {
	return func(yield func(*Key, uint8) bool) {
		for i := range p.receipts {
			if r := &p.receipts[i]; r.key != (Key{}) && !yield(&r.key, r.place) {
				return
			}
		}
		for i := range p.done {
			if !yield(&p.done[i].key, p.done[i].place) {
				return
			}
		}
	}
}

// keyAt is keyAt of a page, by its number plus one.
func (t *receipts) keyAt(left uint64, place uint8) *Key {
	page, _ := t.search(left - 1)
	return t.pages[page].keyAt(place)
}

// doneAt is what remains of a keyed operation at a place of a page, by its number plus one; nil: a sale is there.
func (t *receipts) doneAt(left uint64, place uint8) *done {
	page, _ := t.search(left - 1)
	if at, ok := t.pages[page].findDone(place); ok {
		return &t.pages[page].done[at]
	}
	return nil
}

// has reports whether there is a receipt for the sequence number of a reservation.
func (t *receipts) has(seq uint64) bool {
	_, _, ok := t.find(seq)
	return ok
}

// dropped reports whether the reservation with a sequence number, if it was sold, was sold too long ago.
func (t *receipts) dropped(seq uint64) bool {
	return (seq-1)/pageRecords < t.over && !t.has(seq)
}

// add puts a page in its place.
func (t *receipts) add(p *receiptPage) {
	at, _ := t.search(p.number)
	if t.pages = slices.Insert(t.pages, at, p); at < t.spared {
		t.spared++
	}
	t.count += len(p.receipts)
	t.lines += len(p.lines)
	t.done += len(p.done)
	t.moves += len(p.moves)
}

// edit returns a page for writing, in the current epoch.
func (t *receipts) edit(page int) *receiptPage {
	p := t.pages[page]
	if p.epoch != t.epoch {
		fresh := *p
		fresh.epoch = t.epoch
		fresh.receipts, fresh.lines, fresh.moves, fresh.done = slices.Clone(p.receipts), slices.Clone(p.lines), slices.Clone(p.moves), slices.Clone(p.done)
		p = &fresh
		t.pages[page] = p
	}
	return p
}

// replaceLines gives a receipt other lines.
func (t *receipts) replaceLines(seq uint64, lines []held) {
	page, at, _ := t.find(seq)
	p := t.edit(page)
	r := &p.receipts[at]
	more := len(lines) - int(r.lines)
	p.lines = slices.Insert(p.lines, int(r.first), make([]receiptLine, more)...)
	r.lines, t.lines = uint8(len(lines)), t.lines+more
	for i, l := range lines {
		p.linesOf(r)[i] = receiptLine{l.bucket, l.units}
	}
	for i := at + 1; i < len(p.receipts); i++ {
		p.receipts[i].first += uint16(more)
	}
}

// due is when the next page may be dropped; false if there is none.
func (t *receipts) due() (Millis, bool) {
	if len(t.pages) == t.spared {
		return 0, false
	}
	return min(t.pages[t.spared].lastEnded+t.keep+1, maxMoment), true
}

// drop removes a page that was spared, or the first one behind these.
func (t *receipts) drop(at int) {
	p := t.pages[at]
	copy(t.pages[1:], t.pages[:at])
	t.pages[0] = nil
	if t.pages = t.pages[1:]; at < t.spared {
		t.spared--
	}
	t.over = max(t.over, p.number+1, t.from/pageRecords+1) // units of what is dropped are none of older sales
	t.count -= len(p.receipts)
	t.lines -= len(p.lines)
	t.done -= len(p.done)
	t.moves -= len(p.moves)
	t.settled = max(t.settled, p.lastEnded)
}

// keys counts those that the index of the records has.
func (t *receipts) keys() (n int) {
	for _, p := range t.pages {
		for i := range p.receipts {
			if p.receipts[i].key != (Key{}) {
				n++
			}
		}
		n += len(p.done)
	}
	return n
}

// bytes estimates the memory of the receipts.
func (t *receipts) bytes() int64 {
	const pageBytes, receiptBytes, lineBytes, doneBytes, moveBytes = 144 + 8, 56, 8, 32, 32
	return int64(len(t.pages))*pageBytes + int64(t.count)*receiptBytes + int64(t.lines)*lineBytes + int64(t.done)*doneBytes + int64(t.moves)*moveBytes
}

// seq is the sequence number of a receipt's reservation.
func (p *receiptPage) seq(r *receipt) uint64 { return p.number*pageRecords + uint64(r.place) + 1 }

// linesOf returns the lines of a receipt.
func (p *receiptPage) linesOf(r *receipt) []receiptLine {
	return p.lines[r.first : int(r.first)+int(r.lines)]
}

// createdAt is when a receipt's reservation was made; of sales before BeginFacts, when it was sold.
func (p *receiptPage) createdAt(r *receipt) Millis {
	if r.key == (Key{}) {
		return p.endedAt(r)
	}
	return p.base + Millis(r.created)
}

// endedAt is when a receipt's reservation was sold, up to a second late.
func (p *receiptPage) endedAt(r *receipt) Millis { return p.base + Millis(r.ended)*1000 }

// keepReceipts has sales leave receipts from now on, and sets how long units can be returned.
func (s *State) keepReceipts(span Millis) {
	t := &s.receipts
	if t.keep == 0 {
		t.from, t.settled = s.records.next, max(0, s.clock.now-s.cfg.Retention)
		s.beginSupply()
	}
	t.keep = span
	s.clock.released = releasesPerStamp // what is due by it goes at the next stamp, however commands are batched
}

// startReceipts is for commands that are newer than receipts, and may come before the first KeepReceipts: what
// they change is in snapshots only together with receipts. So is what messages from other shards tell of deleted SKUs.
func (s *State) startReceipts() {
	if s.receipts.keep == 0 {
		s.keepReceipts(MaxReturnsFor)
	}
}

// ReturnsFor is how long sold units can be returned; 0: for as long as they count as sold, since there are
// no receipts yet.
func (s *data) ReturnsFor() Millis { return s.receipts.keep }

// returnsOver reports whether the time for returns of a sale is over.
func (s *data) returnsOver(ended Millis) bool {
	return s.receipts.keep != 0 && ended+s.receipts.keep < s.clock.now
}

// leaveReceipts makes the receipts of a page of records that is dropped; nil: it needs none.
func (s *State) leaveReceipts(p *page) *receiptPage {
	sold, lines, others := 0, 0, 0
	for i := range p.count {
		if r := &p.records[i]; r.sold() {
			sold, lines = sold+1, lines+int(r.lines)
		} else if s.staysDone(p, r) {
			others++
		}
	}
	if sold+others == 0 {
		return nil
	}
	left := &receiptPage{
		number: p.number, epoch: s.receipts.epoch, base: p.base, keyed: s.facts != 0,
		receipts: make([]receipt, 0, sold), lines: make([]receiptLine, 0, lines), moves: slices.Clone(p.moves), done: make([]done, 0, others),
	}
	for i := range p.count {
		if r := &p.records[i]; r.sold() {
			s.leaveReceipt(left, p, i)
		} else if s.staysDone(p, r) {
			left.done = append(left.done, done{key: r.key, body: r.body, bucket: r.first.bucket, place: uint8(i), kind: r.kind})
			left.lastEnded = max(left.lastEnded, r.ended)
		}
	}
	s.receipts.add(left)
	return left
}

// staysDone reports whether a record is of a keyed operation that leaves a receipt. Changes of carts don't: a late one is refused
// for its age. Nor do refusals.
func (s *data) staysDone(p *page, r *record) bool {
	return s.facts != 0 && r.kind != KindReserve && r.kind != KindChange && p.answerOf(r).OK()
}

// leaveReceipt makes the receipt of a sale.
func (s *State) leaveReceipt(left *receiptPage, p *page, at int) {
	r := &p.records[at]
	e := receipt{
		buyer: p.buyerOf(r), ended: uint32((r.ended - p.base + 999) / 1000), first: uint16(len(left.lines)), lines: r.lines, place: uint8(at),
	}
	if left.keyed {
		e.key, e.body, e.created, e.part = r.key, r.body, r.created, r.flags&recordPart != 0
		e.revision, e.away = uint16(min(p.revision(r), 1<<16-1)), r.flags&recordAway != 0
	}
	left.receipts = append(left.receipts, e)
	ended := left.endedAt(&e)
	left.lastEnded = max(left.lastEnded, p.moves.lastShipped(e.place, p.base, ended))
	for j := range int(r.lines) {
		l := p.line(r, j)
		left.lines = append(left.lines, receiptLine{l.bucket, l.units})
		if before := s.stock.at(l.bucket).shippedBefore; ended >= before && r.ended < before && p.moves.of(e.place, j).ready < before {
			left.moves.edit(e.place, j).all = true // a receipt is not as exact
		}
	}
}

// dropReceipts drops a page. What it has sold can't be returned any more.
func (s *State) dropReceipts(at int) {
	p := s.receipts.pages[at]
	for i := range p.receipts {
		for j, l := range p.linesOf(&p.receipts[i]) {
			r := &p.receipts[i]
			m := p.moves.of(r.place, j)
			house := Quantity(l.units) - s.stock.away(l.bucket, l.units, p.endedAt(r), m)
			if s.stock.forget(l.bucket, house); m.waits() {
				s.stock.backlogs.edit(s.stock.at(l.bucket).backlog-1, s.stock.epoch).house -= house
			}
		}
	}
	s.records.forgetKeys(p)
	s.receipts.drop(at)
}

// disownDone is disown for what remains of a keyed operation.
func (s *State) disownDone(h handle) {
	page, _ := s.receipts.search(s.records.left[h.slot] - 1)
	p := s.receipts.edit(page)
	at, _ := p.findDone(uint8(h.at))
	s.records.byKey.remove(hashKey(&p.done[at].key), h.slot*pageRecords+uint32(h.at))
	p.done = slices.Delete(p.done, at, at+1)
	s.receipts.done--
}
