package records

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// Record stores one reservation or one completed idempotent operation, together with its idempotency key. It takes
// 64 bytes and contains no pointers. Its page stores its variable-length data and its expiry time.
//
// The record of an operation reuses some fields for the stored result. See Table.StoreResult.
type Record struct {
	Key              allocator.Key
	Body             allocator.Fingerprint
	Ended            allocator.Millis // Zero while the reservation is open.
	createdMillis    uint32           // Milliseconds after the page's BaseTime.
	TTL              uint32           // The originally granted TTL in milliseconds, for replays.
	textOffset       uint32           // The offset of the record's texts in the page's text.
	First            Held
	extraLinesOffset uint16 // The index of the second line in the page's lines.
	Lines            uint8
	Status           allocator.Status // Zero for an operation.
	buyerIDLen       uint8            // The length of the buyer ID.
	referenceLen     uint8            // The length of the reference.
	Kind             allocator.Kind   // The command that created the record.
	Flags            uint8
}

// The bits of Record.Flags for a reservation.
const (
	FlagHasBuyer = 1 << iota // The record's text starts with the 16-byte buyer hash.
	// A late confirmation was rejected, so all further ones are rejected too.
	FlagRefused
	FlagChanged // An extra line follows the record's lines. Its Bucket is the revision.
	FlagAway    // A change assigned a buyer whose limits another shard counts.
	FlagChosen  // The request allowed alternative lines.
	FlagWaited  // The reservation started as a waitlist entry.
	FlagPart    // The confirmation sold only some of the reserved units.
)

// RecordLine is one line of a reservation.
type Held struct {
	Bucket uint32
	// The reserved or sold units. A cancellation or an expiry does not reset them.
	Units uint32
	// BuyerCounter is the number of the per-buyer counter plus one, or zero if there is none.
	Purchase uint32
}

// reset zeroes the record. Fields are set one by one, here and wherever a record is created, because copying a
// struct just after its fields were written stalls the CPU.
func (r *Record) reset() {
	r.Key = allocator.Key{}
	r.Body = 0
	r.Ended = 0
	r.createdMillis = 0
	r.TTL = 0
	r.textOffset = 0
	r.First.Bucket = 0
	r.First.Units = 0
	r.First.Purchase = 0
	r.extraLinesOffset = 0
	r.Lines = 0
	r.Status = 0
	r.buyerIDLen = 0
	r.referenceLen = 0
	r.Kind = 0
	r.Flags = 0
}

// IsSold reports whether the record is a confirmed reservation.
func (r *Record) Sold() bool {
	return r.Kind == allocator.KindReserve && r.Status == allocator.StatusConfirmed
}

// textLen returns how many bytes of the page's text belong to the record. For an operation, those bytes are the
// payload of its stored result.
func (r *Record) textLen() int {
	if r.Kind != allocator.KindReserve {
		return int(r.TTL)
	}
	n := int(r.buyerIDLen) + int(r.referenceLen)
	if r.Flags&FlagHasBuyer != 0 {
		n += len(allocator.Buyer{})
	}
	return n
}

// RecordsPerPage is the capacity of a page. A page is purged as a whole, when the retention period of its last
// record has ended.
const PerPage = 256

// endedBit marks ended records in Page.expires. It makes their values larger than those of all open records, so
// that the minimum is the next expiry.
const endedBit = 1 << 63

// noExpiry fills the entries of Page.expires that have no record.
const noExpiry = ^uint64(0)

// Page stores records in the order of their creation. Its records, expiry times, lines and text are separate
// allocations that contain no pointers.
type Page struct {
	// The page contains the sequence numbers from Number*RecordsPerPage+1 on.
	Number    uint64
	epoch     uint64
	Base      allocator.Millis // The records' creation times are relative to this time.
	LastEnded allocator.Millis
	Count     int // The number of records.
	Open      int // The number of open reservations.
	Records   *[PerPage]Record
	expires   *[PerPage]uint64 // The log time of each expiry, with endedBit set for ended records.
	lines     []Held
	text      []byte
	Moves     Moves
}

func newPage(number, epoch uint64, base allocator.Millis) *Page {
	p := &Page{Records: new([PerPage]Record), expires: new([PerPage]uint64)}
	p.reset(number, epoch, base)
	return p
}

// reset empties a page for reuse. No frozen copy may share the page's records, expiry times or lines. The text is
// not reused, because a frozen copy may still share it (see clone).
func (p *Page) reset(number, epoch uint64, base allocator.Millis) {
	*p = Page{Number: number, epoch: epoch, Base: base, Records: p.Records, expires: p.expires, lines: p.lines[:0]}
	for i := range p.expires {
		p.expires[i] = noExpiry
	}
}

// clone returns a writable copy of a frozen page. The two pages share their text, which is append-only.
func (p *Page) clone(epoch uint64) *Page {
	fresh := *p
	fresh.epoch = epoch
	fresh.Records = new([PerPage]Record)
	fresh.expires = new([PerPage]uint64)
	*fresh.Records = *p.Records
	*fresh.expires = *p.expires
	fresh.lines = append([]Held(nil), p.lines...)
	fresh.Moves = slices.Clone(p.Moves)
	return &fresh
}

// Line returns line i of a reservation.
func (p *Page) Line(r *Record, i int) *Held {
	if i == 0 {
		return &r.First
	}
	return &p.lines[int(r.extraLinesOffset)+i-1]
}

// textOf returns all texts of a record.
func (p *Page) textOf(r *Record) []byte {
	return p.text[r.textOffset : int(r.textOffset)+r.textLen()]
}

// StoredResultOf returns the stored result of an idempotent operation.
func (p *Page) AnswerOf(r *Record) allocator.Kept {
	return allocator.Kept{Code: r.referenceLen, Flags: r.Flags, Parts: p.textOf(r)}
}

// BuyerOf returns the buyer hash of a reservation, or zero if it has no buyer.
func (p *Page) BuyerOf(r *Record) (b allocator.Buyer) {
	if r.Flags&FlagHasBuyer != 0 {
		copy(b[:], p.text[r.textOffset:])
	}
	return b
}

// BuyerIDAndReference returns the buyer ID and the reference of a reservation. The strings share memory with the
// page.
func (p *Page) TextsOf(r *Record) (buyerID, reference string) {
	text := container.Shared(p.textOf(r))
	text = text[len(text)-int(r.buyerIDLen)-int(r.referenceLen):]
	return text[:r.buyerIDLen], text[r.buyerIDLen:]
}

// extraLineCount returns how many of the page's lines belong to the record, including the line that stores its
// revision.
func (r *Record) extraLineCount() int {
	if r.Flags&FlagChanged != 0 {
		return int(r.Lines)
	}
	return int(r.Lines) - 1
}

// Revision returns the revision of a changed reservation, which is at least 2. It returns zero if the reservation
// was not changed before it was confirmed.
func (p *Page) Revision(r *Record) uint64 {
	if r.Flags&FlagChanged == 0 {
		return 0
	}
	return uint64(p.lines[int(r.extraLinesOffset)+int(r.Lines)-1].Bucket)
}

// Expires returns the time at which the reservation at an index expires, or would have expired if it had not ended.
func (p *Page) Expires(at int) allocator.Millis { return allocator.Millis(p.expires[at] &^ endedBit) }

// Seq returns the sequence number of the record at index i.
func (p *Page) Seq(i int) uint64 { return p.Number*PerPage + uint64(i) + 1 }

// Created returns the time at which a record was created.
func (p *Page) Created(r *Record) allocator.Millis { return p.Base + allocator.Millis(r.createdMillis) }

// nextExpiry returns the expiry time and the index of the open record that expires first. On a tie it chooses the
// oldest record. The time has endedBit set if no record is open.
func (p *Page) nextExpiry() (expires uint64, at int) {
	expires = p.expires[0]
	for i := 1; i < PerPage; i++ {
		if e := p.expires[i]; e < expires {
			expires, at = e, i
		}
	}
	return expires, at
}
