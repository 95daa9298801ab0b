package records

import (
	"cmp"
	"iter"
	"slices"

	"stockade/allocator"
)

// A receipt is what remains of a confirmed reservation when its record is dropped: what it has sold, and
// to whom. So it never gets more back than it bought, whatever the key of the request. A shard makes
// them from the first KeepReceipts on, and keeps each until the time for returns is over:
//
//	committed == forgotten + sold and not shipped by the records and receipts in memory
//
// ledger/late.go has the sales from before.
//
// From BeginFacts on a receipt also has the key of its reservation, and keyed operations leave one too, so that what was done is
// known for as long, and never counts twice. Such keys stay in the index of the records, at the place where the record was.

// Receipt is one reservation's, without pointers.
type Receipt struct {
	Key     allocator.Key // zero: it was sold before BeginFacts
	Buyer   allocator.Buyer
	Body    allocator.Fingerprint
	created uint32 // ms after the page's base
	ended   uint32 // when it was sold: seconds after the page's base, rounded up
	first   uint16 // its first line in the page's lines
	// Revision is that of the record; 0: it was not changed, or is not known.
	Revision uint16
	Lines    uint8
	Place    uint8 // of its record in the page
	Part     bool  // only a part of what it held was sold
	Away     bool  // as FlagAway
}

// Done is what remains of a keyed operation that has changed something.
type Done struct {
	key    allocator.Key
	Body   allocator.Fingerprint
	Bucket uint32 // of the SKU that it changed, plus one; 0: it was about a reservation
	place  uint8  // of its record in the page
	Kind   allocator.Kind
}

// ReceiptLine is one SKU of a receipt.
type ReceiptLine struct {
	Bucket uint32
	Units  uint32 // sold, and not returned
}

// ReceiptPage has the receipts of one page of records.
type ReceiptPage struct {
	Number    uint64
	epoch     uint64
	Base      allocator.Millis
	LastEnded allocator.Millis
	Receipts  []Receipt // by place
	lines     []ReceiptLine
	Moves     Moves
	done      []Done // by place
	keyed     bool   // the index of the records has keys of it
	slot      uint32 // where, if so; it may differ between replicas
}

// Receipts are all of a shard. Their pages are dropped in the order of their numbers, which is nearly
// that of their sales.
type Receipts struct {
	Pages []*ReceiptPage   // by number
	Keep  allocator.Millis // how long sold units can be returned; 0: no receipts are made
	From  uint64           // after this sequence number no sale is without a receipt
	// Spared are so many of the first pages: their time was over, and they had pre-orders that lacked units.
	Spared int
	over   uint64 // below this page, what has no receipt was sold too long ago; 0: nothing yet
	// Settled is when the last of the units were sold that have neither a record nor a receipt, or later.
	Settled allocator.Millis
	epoch   uint64
	count   int
	lines   int
	done    int
	Moves   int // those of records too

	sales *salesIndex // shared with the Table; nil in a view
}

func (t *Receipts) freeze() Receipts {
	frozen := *t
	frozen.Pages = slices.Clone(t.Pages)
	frozen.sales = nil
	return frozen
}

// Search returns the place of a page, or where it would be.
func (t *Receipts) Search(number uint64) (at int, ok bool) {
	return slices.BinarySearchFunc(t.Pages, number, func(p *ReceiptPage, n uint64) int { return cmp.Compare(p.Number, n) })
}

// Find finds a receipt by the sequence number of its reservation.
func (t *Receipts) Find(seq uint64) (page, at int, ok bool) {
	number, place := (seq-1)/PerPage, uint8((seq-1)%PerPage)
	if page, ok = t.Search(number); !ok {
		return page, 0, false
	}
	at, ok = t.Pages[page].Search(place)
	return page, at, ok
}

// Search finds the receipt of a record by its place.
func (p *ReceiptPage) Search(place uint8) (at int, ok bool) {
	// Places are distinct and ascending, which leaves only a narrow range in a page with many sales.
	first := max(0, int(place)-(PerPage-len(p.Receipts)))
	candidates := p.Receipts[first:min(int(place)+1, len(p.Receipts))]
	at, ok = slices.BinarySearchFunc(candidates, place, func(r Receipt, p uint8) int { return cmp.Compare(r.Place, p) })
	return first + at, ok
}

// findDone finds what remains of a keyed operation.
func (p *ReceiptPage) findDone(place uint8) (at int, ok bool) {
	return slices.BinarySearchFunc(p.done, place, func(d Done, p uint8) int { return cmp.Compare(d.place, p) })
}

// keyAt is the key of what has a receipt at a place; nil: there is none.
func (p *ReceiptPage) keyAt(place uint8) *allocator.Key {
	if at, ok := p.Search(place); ok && p.Receipts[at].Key != (allocator.Key{}) {
		return &p.Receipts[at].Key
	}
	if at, ok := p.findDone(place); ok {
		return &p.done[at].key
	}
	return nil
}

// keys are those that the index of the records has, with their places.
func (p *ReceiptPage) keys() iter.Seq2[*allocator.Key, uint8] {
	return func(yield func(*allocator.Key, uint8) bool) {
		for i := range p.Receipts {
			if r := &p.Receipts[i]; r.Key != (allocator.Key{}) && !yield(&r.Key, r.Place) {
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
func (t *Receipts) keyAt(left uint64, place uint8) *allocator.Key {
	page, _ := t.Search(left - 1)
	return t.Pages[page].keyAt(place)
}

// Has reports whether there is a receipt for the sequence number of a reservation.
func (t *Receipts) Has(seq uint64) bool {
	_, _, ok := t.Find(seq)
	return ok
}

// Dropped reports whether the reservation with a sequence number, if it was sold, was sold too long ago.
func (t *Receipts) Dropped(seq uint64) bool {
	return (seq-1)/PerPage < t.over && !t.Has(seq)
}

// add puts a page in its place.
func (t *Receipts) add(p *ReceiptPage) {
	at, _ := t.Search(p.Number)
	if t.Pages = slices.Insert(t.Pages, at, p); at < t.Spared {
		t.Spared++
	}
	t.count += len(p.Receipts)
	t.lines += len(p.lines)
	t.done += len(p.done)
	t.Moves += len(p.Moves)
}

// Edit returns a page for writing, in the current epoch.
func (t *Receipts) Edit(page int) *ReceiptPage {
	p := t.Pages[page]
	if p.epoch != t.epoch {
		fresh := *p
		fresh.epoch = t.epoch
		fresh.Receipts, fresh.lines, fresh.Moves, fresh.done = slices.Clone(p.Receipts), slices.Clone(p.lines), slices.Clone(p.Moves), slices.Clone(p.done)
		p = &fresh
		t.Pages[page] = p
	}
	return p
}

// ReplaceLines gives a receipt other lines.
func (t *Receipts) ReplaceLines(seq uint64, lines []Held) {
	page, at, _ := t.Find(seq)
	p := t.Edit(page)
	r := &p.Receipts[at]
	more := len(lines) - int(r.Lines)
	p.lines = slices.Insert(p.lines, int(r.first), make([]ReceiptLine, more)...)
	r.Lines, t.lines = uint8(len(lines)), t.lines+more
	for i, l := range lines {
		p.LinesOf(r)[i] = ReceiptLine{l.Bucket, l.Units}
		t.sales.add(l.Bucket, seq)
	}
	for i := at + 1; i < len(p.Receipts); i++ {
		p.Receipts[i].first += uint16(more)
	}
}

// Due is when the next page may be dropped; false if there is none.
func (t *Receipts) Due() (allocator.Millis, bool) {
	if len(t.Pages) == t.Spared {
		return 0, false
	}
	return min(t.Pages[t.Spared].LastEnded+t.Keep+1, allocator.MaxMoment), true
}

// drop removes a page that was spared, or the first one behind these.
func (t *Receipts) drop(at int) {
	p := t.Pages[at]
	copy(t.Pages[1:], t.Pages[:at])
	t.Pages[0] = nil
	if t.Pages = t.Pages[1:]; at < t.Spared {
		t.Spared--
	}
	t.over = max(t.over, p.Number+1, t.From/PerPage+1) // units of what is dropped are none of older sales
	t.count -= len(p.Receipts)
	t.lines -= len(p.lines)
	t.done -= len(p.done)
	t.Moves -= len(p.Moves)
	t.Settled = max(t.Settled, p.LastEnded)
}

// keys counts those that the index of the records has.
func (t *Receipts) keys() (n int) {
	for _, p := range t.Pages {
		for i := range p.Receipts {
			if p.Receipts[i].Key != (allocator.Key{}) {
				n++
			}
		}
		n += len(p.done)
	}
	return n
}

// Count is how many sales have a receipt.
func (t *Receipts) Count() int { return t.count }

// bytes estimates the memory of the receipts.
func (t *Receipts) bytes() int64 {
	const pageBytes, receiptBytes, lineBytes, doneBytes, moveBytes = 144 + 8, 56, 8, 32, 32
	return int64(len(t.Pages))*pageBytes + int64(t.count)*receiptBytes + int64(t.lines)*lineBytes + int64(t.done)*doneBytes + int64(t.Moves)*moveBytes
}

// Seq is the sequence number of a receipt's reservation.
func (p *ReceiptPage) Seq(r *Receipt) uint64 { return p.Number*PerPage + uint64(r.Place) + 1 }

// LinesOf returns the lines of a receipt.
func (p *ReceiptPage) LinesOf(r *Receipt) []ReceiptLine {
	return p.lines[r.first : int(r.first)+int(r.Lines)]
}

// CreatedAt is when a receipt's reservation was made; of sales before BeginFacts, when it was sold.
func (p *ReceiptPage) CreatedAt(r *Receipt) allocator.Millis {
	if r.Key == (allocator.Key{}) {
		return p.EndedAt(r)
	}
	return p.Base + allocator.Millis(r.created)
}

// EndedAt is when a receipt's reservation was sold, up to a second late.
func (p *ReceiptPage) EndedAt(r *Receipt) allocator.Millis {
	return p.Base + allocator.Millis(r.ended)*1000
}

// leave makes the receipts of a page of records that is dropped; nil: it needs none.
func (t *Receipts) leave(p *Page, keyed bool, shippedBefore func(bucket uint32) allocator.Millis) *ReceiptPage {
	if t.Moves -= len(p.Moves); t.Keep == 0 {
		return nil
	}
	sold, lines, others := 0, 0, 0
	for i := range p.Count {
		if r := &p.Records[i]; r.Sold() {
			sold, lines = sold+1, lines+int(r.Lines)
		} else if keyed && p.staysDone(r) {
			others++
		}
	}
	if sold+others == 0 {
		return nil
	}
	left := &ReceiptPage{
		Number: p.Number, epoch: t.epoch, Base: p.Base, keyed: keyed,
		Receipts: make([]Receipt, 0, sold), lines: make([]ReceiptLine, 0, lines), Moves: slices.Clone(p.Moves), done: make([]Done, 0, others),
	}
	for i := range p.Count {
		if r := &p.Records[i]; r.Sold() {
			left.addSale(p, i, shippedBefore)
		} else if keyed && p.staysDone(r) {
			left.done = append(left.done, Done{key: r.Key, Body: r.Body, Bucket: r.First.Bucket, place: uint8(i), Kind: r.Kind})
			left.LastEnded = max(left.LastEnded, r.Ended)
		}
	}
	t.add(left)
	return left
}

// staysDone reports whether a record is of a keyed operation that leaves a receipt. Changes of carts don't: a late one is refused
// for its age. Nor do refusals.
func (p *Page) staysDone(r *Record) bool {
	return r.Kind != allocator.KindReserve && r.Kind != allocator.KindChange && p.AnswerOf(r).OK()
}

// addSale makes the receipt of a sale.
func (p *ReceiptPage) addSale(from *Page, at int, shippedBefore func(bucket uint32) allocator.Millis) {
	r := &from.Records[at]
	e := Receipt{
		Buyer: from.BuyerOf(r), ended: uint32((r.Ended - from.Base + 999) / 1000), first: uint16(len(p.lines)), Lines: r.Lines, Place: uint8(at),
	}
	if p.keyed {
		e.Key, e.Body, e.created, e.Part = r.Key, r.Body, r.created, r.Flags&FlagPart != 0
		e.Revision, e.Away = uint16(min(from.Revision(r), 1<<16-1)), r.Flags&FlagAway != 0
	}
	p.Receipts = append(p.Receipts, e)
	ended := p.EndedAt(&e)
	p.LastEnded = max(p.LastEnded, from.Moves.LastShipped(e.Place, from.Base, ended))
	for j := range int(r.Lines) {
		l := from.Line(r, j)
		p.lines = append(p.lines, ReceiptLine{l.Bucket, l.Units})
		if before := shippedBefore(l.Bucket); ended >= before && r.Ended < before && from.Moves.Of(e.Place, j).Ready < before {
			p.Moves.Edit(e.Place, j).All = true // a receipt is not as exact
		}
	}
}
