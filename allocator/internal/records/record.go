package records

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// Record is one reservation or one finished keyed operation, with its key. It is
// 64 bytes without pointers; variable-length data is in its page, and so is its
// expiry, in a column.
type Record struct {
	Key     allocator.Key
	Body    allocator.Fingerprint
	Ended   allocator.Millis // 0 while reserved
	created uint32           // ms after the page's base
	TTL     uint32           // ms, as first granted, for repeats of the first answer
	text    uint32           // start of its texts in the page's text
	First   Held             // the first line
	more    uint16           // start of its further lines in the page's lines
	Lines   uint8
	Status  allocator.Status // 0 for a keyed operation
	buyer   uint8            // bytes of the buyer id
	ref     uint8            // bytes of the reference
	Kind    allocator.Kind   // the command that made it
	Flags   uint8
}

// The flags of a reservation.
const (
	FlagHasBuyer = 1 << iota // the text begins with the 16 bytes of the Buyer
	FlagRefused              // a late Confirm was refused, and so are all later ones
	FlagChanged              // behind its lines in the page stands one whose bucket is the revision
	FlagAway                 // a change gave it another buyer, whose limits count at another shard
	FlagChosen               // its request allowed other lines too
	FlagWaited               // it began on a waiting list
	FlagPart                 // only a part of what it held was sold
)

// Held is one line of a reservation.
type Held struct {
	Bucket   uint32
	Units    uint32 // held or sold; after cancel or expiry: what was held
	Purchase uint32 // the counter of the buyer's limit, plus one; 0: not counted
}

// reset makes an empty record. Fields are set one by one, here and wherever a
// record is created: copying a struct just after its fields were written stalls
// the processor.
func (r *Record) reset() {
	r.Key, r.Body, r.Ended = allocator.Key{}, 0, 0
	r.created, r.TTL, r.text = 0, 0, 0
	r.First.Bucket, r.First.Units, r.First.Purchase = 0, 0, 0
	r.more, r.Lines, r.Status, r.buyer, r.ref, r.Kind, r.Flags = 0, 0, 0, 0, 0, 0, 0
}

// Sold reports whether the record is of a reservation that was sold.
func (r *Record) Sold() bool {
	return r.Kind == allocator.KindReserve && r.Status == allocator.StatusConfirmed
}

// textLen is how many bytes of the page's text belong to the record. For a keyed
// operation they are its answer, see Closed.
func (r *Record) textLen() int {
	if r.Kind != allocator.KindReserve {
		return int(r.TTL)
	}
	n := int(r.buyer) + int(r.ref)
	if r.Flags&FlagHasBuyer != 0 {
		n += len(allocator.Buyer{})
	}
	return n
}

// PerPage is how many records share a page. A page is dropped as a whole,
// after the retention of its last record.
const PerPage = 256

// endedBit marks finished records in the expiry column. It makes their values
// larger than all open ones, so that the minimum is the next expiry.
const endedBit = 1 << 63

const never = ^uint64(0)

// Page holds records in order of creation. Its records, column, lines and text
// are separate allocations without pointers.
type Page struct {
	Number    uint64 // of its first record, divided by PerPage
	epoch     uint64
	Base      allocator.Millis // creation times are relative to this
	LastEnded allocator.Millis
	Count     int // records in it
	Open      int // reservations that are not finished
	Records   *[PerPage]Record
	expires   *[PerPage]uint64 // Millis, with endedBit for finished records
	lines     []Held
	text      []byte
	Moves     Moves // of what was sold
}

func newPage(number, epoch uint64, base allocator.Millis) *Page {
	p := &Page{Records: new([PerPage]Record), expires: new([PerPage]uint64)}
	p.reset(number, epoch, base)
	return p
}

// reset makes an empty page from one whose records, column and lines are in no
// view. Its text may still be shared with a view (see copy).
func (p *Page) reset(number, epoch uint64, base allocator.Millis) {
	*p = Page{Number: number, epoch: epoch, Base: base, Records: p.Records, expires: p.expires, lines: p.lines[:0]}
	for i := range p.expires {
		p.expires[i] = never
	}
}

// copy makes a writable copy while the old page stays frozen. They share the
// text, which is only appended to.
func (p *Page) copy(epoch uint64) *Page {
	fresh := *p
	fresh.epoch = epoch
	fresh.Records, fresh.expires = new([PerPage]Record), new([PerPage]uint64)
	*fresh.Records, *fresh.expires = *p.Records, *p.expires
	fresh.lines = append([]Held(nil), p.lines...)
	fresh.Moves = slices.Clone(p.Moves)
	return &fresh
}

// Line is the i-th of a reservation.
func (p *Page) Line(r *Record, i int) *Held {
	if i == 0 {
		return &r.First
	}
	return &p.lines[int(r.more)+i-1]
}

// textOf returns all texts of a record.
func (p *Page) textOf(r *Record) []byte {
	return p.text[r.text : int(r.text)+r.textLen()]
}

// AnswerOf returns the answer of a keyed operation.
func (p *Page) AnswerOf(r *Record) allocator.Kept {
	return allocator.Kept{Code: r.ref, Flags: r.Flags, Parts: p.textOf(r)}
}

// BuyerOf returns the buyer of a reservation; zero: there was none.
func (p *Page) BuyerOf(r *Record) (b allocator.Buyer) {
	if r.Flags&FlagHasBuyer != 0 {
		copy(b[:], p.text[r.text:])
	}
	return b
}

// TextsOf returns the buyer id and the reference of a reservation.
func (p *Page) TextsOf(r *Record) (buyerID, reference string) {
	text := container.Shared(p.textOf(r))
	text = text[len(text)-int(r.buyer)-int(r.ref):]
	return text[:r.buyer], text[r.buyer:]
}

// behind is how many of the page's lines belong to a record.
func (r *Record) behind() int {
	if r.Flags&FlagChanged != 0 {
		return int(r.Lines)
	}
	return int(r.Lines) - 1
}

// Revision is the number of a reservation that was changed, from 2 on; 0: it was not, or only since its sale.
func (p *Page) Revision(r *Record) uint64 {
	if r.Flags&FlagChanged == 0 {
		return 0
	}
	return uint64(p.lines[int(r.more)+int(r.Lines)-1].Bucket)
}

// Expires is when the reservation at a place expires, or would have.
func (p *Page) Expires(at int) allocator.Millis { return allocator.Millis(p.expires[at] &^ endedBit) }

// Seq is the sequence number of the record at a place.
func (p *Page) Seq(i int) uint64 { return p.Number*PerPage + uint64(i) + 1 }

// Created is when a record was made.
func (p *Page) Created(r *Record) allocator.Millis { return p.Base + allocator.Millis(r.created) }

// nextExpiry finds the open record that expires first, the oldest of several.
// The time has endedBit set if none is open.
func (p *Page) nextExpiry() (moment uint64, at int) {
	moment = p.expires[0]
	for i := 1; i < PerPage; i++ {
		if e := p.expires[i]; e < moment {
			moment, at = e, i
		}
	}
	return moment, at
}
