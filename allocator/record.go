package allocator

import "slices"

// record is one reservation or one finished keyed operation, with its key. It is
// 64 bytes without pointers; variable-length data is in its page, and so is its
// expiry, in a column.
type record struct {
	key     Key
	body    Fingerprint
	ended   Millis // 0 while reserved
	created uint32 // ms after the page's base
	ttl     uint32 // ms, as first granted, for repeats of the first answer
	text    uint32 // start of its texts in the page's text
	first   held   // the first line
	more    uint16 // start of its further lines in the page's lines
	lines   uint8
	status  Status // 0 for a keyed operation
	buyer   uint8  // bytes of the buyer id
	ref     uint8  // bytes of the reference
	kind    Kind   // the command that made it
	flags   uint8
}

const (
	recordHasBuyer = 1 << iota // the text begins with the 16 bytes of the Buyer
	recordRefused              // a late Confirm was refused, and so are all later ones
	recordChanged              // behind its lines in the page stands one whose bucket is the revision
	recordAway                 // a change gave it another buyer, whose limits count at another shard
	recordChosen               // its request allowed other lines too
	recordWaited               // it began on a waiting list
	recordPart                 // only a part of what it held was sold
)

// held is one line of a reservation.
type held struct {
	bucket   uint32
	units    uint32 // held or sold; after cancel or expiry: what was held
	purchase uint32 // the counter of the buyer's limit, plus one; 0: not counted
}

// reset makes an empty record. Fields are set one by one, here and wherever a
// record is created: copying a struct just after its fields were written stalls
// the processor.
func (r *record) reset() {
	r.key, r.body, r.ended = Key{}, 0, 0
	r.created, r.ttl, r.text = 0, 0, 0
	r.first.bucket, r.first.units, r.first.purchase = 0, 0, 0
	r.more, r.lines, r.status, r.buyer, r.ref, r.kind, r.flags = 0, 0, 0, 0, 0, 0, 0
}

// sold reports whether the record is of a reservation that was sold.
func (r *record) sold() bool { return r.kind == KindReserve && r.status == StatusConfirmed }

// textLen is how many bytes of the page's text belong to the record. For a keyed
// operation they are its answer, see closed.
func (r *record) textLen() int {
	if r.kind != KindReserve {
		return int(r.ttl)
	}
	n := int(r.buyer) + int(r.ref)
	if r.flags&recordHasBuyer != 0 {
		n += len(Buyer{})
	}
	return n
}

// pageRecords is how many records share a page. A page is dropped as a whole,
// after the retention of its last record.
const pageRecords = 256

// endedBit marks finished records in the expiry column. It makes their values
// larger than all open ones, so that the minimum is the next expiry.
const endedBit = 1 << 63

const never = ^uint64(0)

// page holds records in order of creation. Its records, column, lines and text
// are separate allocations without pointers.
type page struct {
	number    uint64 // of its first record, divided by pageRecords
	epoch     uint64
	base      Millis // creation times are relative to this
	lastEnded Millis
	count     int // records in it
	open      int // reservations that are not finished
	records   *[pageRecords]record
	expires   *[pageRecords]uint64 // Millis, with endedBit for finished records
	lines     []held
	text      []byte
	moves     moves // of what was sold
}

func newPage(number, epoch uint64, base Millis) *page {
	p := &page{records: new([pageRecords]record), expires: new([pageRecords]uint64)}
	p.reset(number, epoch, base)
	return p
}

// reset makes an empty page from one whose records, column and lines are in no
// view. Its text may still be shared with a view (see copy).
func (p *page) reset(number, epoch uint64, base Millis) {
	*p = page{number: number, epoch: epoch, base: base, records: p.records, expires: p.expires, lines: p.lines[:0]}
	for i := range p.expires {
		p.expires[i] = never
	}
}

// copy makes a writable copy while the old page stays frozen. They share the
// text, which is only appended to.
func (p *page) copy(epoch uint64) *page {
	fresh := *p
	fresh.epoch = epoch
	fresh.records, fresh.expires = new([pageRecords]record), new([pageRecords]uint64)
	*fresh.records, *fresh.expires = *p.records, *p.expires
	fresh.lines = append([]held(nil), p.lines...)
	fresh.moves = slices.Clone(p.moves)
	return &fresh
}

func (p *page) line(r *record, i int) *held {
	if i == 0 {
		return &r.first
	}
	return &p.lines[int(r.more)+i-1]
}

// textOf returns all texts of a record.
func (p *page) textOf(r *record) []byte {
	return p.text[r.text : int(r.text)+r.textLen()]
}

// answerOf returns the answer of a keyed operation.
func (p *page) answerOf(r *record) Kept { return Kept{Code: r.ref, Flags: r.flags, Parts: p.textOf(r)} }

// buyerOf returns the buyer of a reservation; zero: there was none.
func (p *page) buyerOf(r *record) (b Buyer) {
	if r.flags&recordHasBuyer != 0 {
		copy(b[:], p.text[r.text:])
	}
	return b
}

// textsOf returns the buyer id and the reference of a reservation.
func (p *page) textsOf(r *record) (buyerID, reference string) {
	text := shared(p.textOf(r))
	text = text[len(text)-int(r.buyer)-int(r.ref):]
	return text[:r.buyer], text[r.buyer:]
}

// behind is how many of the page's lines belong to a record.
func (r *record) behind() int {
	if r.flags&recordChanged != 0 {
		return int(r.lines)
	}
	return int(r.lines) - 1
}

// revision is the number of a reservation that was changed, from 2 on; 0: it was not, or only since its sale.
func (p *page) revision(r *record) uint64 {
	if r.flags&recordChanged == 0 {
		return 0
	}
	return uint64(p.lines[int(r.more)+int(r.lines)-1].bucket)
}

func (p *page) seq(i int) uint64 { return p.number*pageRecords + uint64(i) + 1 }

func (p *page) created(r *record) Millis { return p.base + Millis(r.created) }

// nextExpiry finds the open record that expires first, the oldest of several.
// The time has endedBit set if none is open.
func (p *page) nextExpiry() (moment uint64, at int) {
	moment = p.expires[0]
	for i := 1; i < pageRecords; i++ {
		if e := p.expires[i]; e < moment {
			moment, at = e, i
		}
	}
	return moment, at
}

// soundRecord checks all references of a record.
func (s *data) soundRecord(p *page, r *record) bool {
	if r.key == (Key{}) || int64(r.text)+int64(r.textLen()) > int64(len(p.text)) {
		return false
	}
	switch r.kind {
	case KindReserve:
	case KindChange, KindExchange, KindReturn, KindPutSKU, KindRestock, KindAdjust, KindShip, KindCount, KindMoveStock:
		return r.status == 0 && p.answerOf(r).Valid() && int(r.first.bucket) <= s.stock.buckets.n
	default:
		return false
	}
	if r.status < StatusReserved || r.status > StatusWaiting || r.lines == 0 || r.lines > MaxLines ||
		int(r.more)+r.behind() > len(p.lines) {
		return false
	}
	for i := range int(r.lines) {
		l := p.line(r, i)
		if int(l.bucket) >= s.stock.buckets.n || int(l.purchase) > s.purchases.entries.n {
			return false
		}
	}
	return true
}
