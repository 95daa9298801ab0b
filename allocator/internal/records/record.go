package records

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// Record stores one reservation or one completed idempotent operation, together with its idempotency key. It takes
// 64 bytes and contains no pointers. Its page stores its variable-length data, the position of its lines, and its
// expiry time.
//
// The record of an operation reuses some fields for the stored result (see Table.StoreResult). Its FirstLine.Bucket
// is the changed SKU's bucket plus one, or zero if there is none.
type Record struct {
	Key                 allocator.Key
	Fingerprint         allocator.Fingerprint
	Ended               allocator.Millis // Zero while the reservation is open.
	createdOffsetMillis uint32           // Milliseconds after the page's BaseTime.
	TTL                 uint32           // The originally granted TTL in milliseconds, for replays.
	textOffset          uint32           // The offset of the record's texts in the page's text.
	FirstLine           RecordLine
	LineCount           uint16
	index               uint8            // The index of the record in its page.
	Status              allocator.Status // Zero for an operation.
	buyerIDLen          uint8            // The length of the buyer ID.
	referenceLen        uint8            // The length of the reference.
	Kind                allocator.Kind   // The command that created the record.
	Flags               uint8
}

// The bits of Record.Flags for a reservation.
const (
	FlagHasBuyer = 1 << iota // The record's text starts with the 16-byte buyer hash.
	// A late confirmation was rejected, so all further ones are rejected too.
	FlagLateConfirmRejected
	FlagChanged           // An extra line follows the record's lines. Its Bucket is the revision.
	FlagBuyerOnOtherShard // A change assigned a buyer whose limits another shard counts.
	FlagHadAlternatives   // The request allowed alternative lines.
	FlagWaitlisted        // The reservation started as a waitlist entry.
	FlagPartiallySold     // The confirmation sold only some of the reserved units.
	FlagGroupToken        // The reservation was created with the purchase token of a limit group.
)

// RecordLine is one line of a reservation.
type RecordLine struct {
	Bucket uint32
	// The reserved or sold units. A cancellation or an expiry does not reset them.
	Units uint32
	// BuyerCounterPlusOne is the index of the per-buyer counter plus one, or zero if there is none.
	BuyerCounterPlusOne uint32
}

// reset zeroes the record. Fields are set one by one, here and wherever a record is created, because copying a
// struct just after its fields were written stalls the CPU.
func (r *Record) reset() {
	r.Key = allocator.Key{}
	r.Fingerprint = 0
	r.Ended = 0
	r.createdOffsetMillis = 0
	r.TTL = 0
	r.textOffset = 0
	r.FirstLine.Bucket = 0
	r.FirstLine.Units = 0
	r.FirstLine.BuyerCounterPlusOne = 0
	r.LineCount = 0
	r.index = 0
	r.Status = 0
	r.buyerIDLen = 0
	r.referenceLen = 0
	r.Kind = 0
	r.Flags = 0
}

// IsSold reports whether the record is a confirmed reservation.
func (r *Record) IsSold() bool {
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
		n += len(allocator.BuyerHash{})
	}
	return n
}

// RecordsPerPage is the capacity of a page. A page is purged as a whole, when the retention period of its last
// record has ended.
const RecordsPerPage = 256

// endedBit marks ended records in Page.expires. It makes their values larger than those of all open records, so
// that the minimum is the next expiry.
const endedBit = 1 << 63

// noExpiry fills the entries of Page.expires that have no record.
const noExpiry = ^uint64(0)

// Page stores records in the order of their creation. Its records, expiry times, lines and text are separate
// allocations that contain no pointers.
type Page struct {
	// The page contains the sequence numbers from Number*RecordsPerPage+1 on.
	Number     uint64
	epoch      uint64
	BaseTime   allocator.Millis // The records' creation times are relative to this time.
	LastEnded  allocator.Millis
	Count      int // The number of records.
	OpenCount  int // The number of open reservations.
	Records    *[RecordsPerPage]Record
	expires    *[RecordsPerPage]uint64 // The log time of each expiry, with endedBit set for ended records.
	extraLines []RecordLine
	// extraLinesOffsets has the index of each record's second line in extraLines. It stays nil until an index is not
	// zero, so a page of one-line reservations does not need it.
	extraLinesOffsets *[RecordsPerPage]uint32
	// waitMillis has the time from each record's creation to its waitlist offer. It stays nil until the page has an
	// offer. Since format 10.
	waitMillis *[RecordsPerPage]uint32
	text       []byte
	Progress   ProgressList
}

func newPage(number, epoch uint64, base allocator.Millis) *Page {
	p := &Page{Records: new([RecordsPerPage]Record), expires: new([RecordsPerPage]uint64)}
	p.reset(number, epoch, base)
	return p
}

// reset empties a page for reuse. No frozen copy may share the page's records, expiry times or lines. The text is
// not reused, because a frozen copy may still share it (see clone).
func (p *Page) reset(number, epoch uint64, base allocator.Millis) {
	*p = Page{Number: number, epoch: epoch, BaseTime: base, Records: p.Records, expires: p.expires, extraLines: p.extraLines[:0]}
	for i := range p.expires {
		p.expires[i] = noExpiry
	}
}

// clone returns a writable copy of a frozen page. The two pages share their text, which is append-only.
func (p *Page) clone(epoch uint64) *Page {
	fresh := *p
	fresh.epoch = epoch
	fresh.Records = new([RecordsPerPage]Record)
	fresh.expires = new([RecordsPerPage]uint64)
	*fresh.Records = *p.Records
	*fresh.expires = *p.expires
	fresh.extraLines = append([]RecordLine(nil), p.extraLines...)
	if p.extraLinesOffsets != nil {
		fresh.extraLinesOffsets = new(*p.extraLinesOffsets)
	}
	if p.waitMillis != nil {
		fresh.waitMillis = new(*p.waitMillis)
	}
	fresh.Progress = slices.Clone(p.Progress)
	return &fresh
}

// Line returns line i of a reservation.
func (p *Page) Line(r *Record, i int) *RecordLine {
	if i == 0 {
		return &r.FirstLine
	}
	return &p.extraLines[p.extraLinesOffset(r)+i-1]
}

// extraLinesOffset returns the index of a record's second line in extraLines.
func (p *Page) extraLinesOffset(r *Record) int {
	if p.extraLinesOffsets == nil {
		return 0
	}
	return int(p.extraLinesOffsets[r.index])
}

func (p *Page) setExtraLinesOffset(r *Record, offset int) {
	if p.extraLinesOffsets == nil {
		if offset == 0 {
			return
		}
		p.extraLinesOffsets = new([RecordsPerPage]uint32)
	}
	p.extraLinesOffsets[r.index] = uint32(offset)
}

// textOf returns all texts of a record.
func (p *Page) textOf(r *Record) []byte {
	return p.text[r.textOffset : int(r.textOffset)+r.textLen()]
}

// StoredResultOf returns the stored result of an idempotent operation.
func (p *Page) StoredResultOf(r *Record) allocator.StoredResult {
	return allocator.StoredResult{Code: r.referenceLen, Flags: r.Flags, Payload: p.textOf(r)}
}

// BuyerOf returns the buyer hash of a reservation, or zero if it has no buyer.
func (p *Page) BuyerOf(r *Record) (b allocator.BuyerHash) {
	if r.Flags&FlagHasBuyer != 0 {
		copy(b[:], p.text[r.textOffset:])
	}
	return b
}

// BuyerIDAndReference returns the buyer ID and the reference of a reservation. The strings share memory with the
// page.
func (p *Page) BuyerIDAndReference(r *Record) (buyerID, reference string) {
	text := container.UnsafeString(p.textOf(r))
	text = text[len(text)-int(r.buyerIDLen)-int(r.referenceLen):]
	return text[:r.buyerIDLen], text[r.buyerIDLen:]
}

// extraLineCount returns how many of the page's lines belong to the record, including the line that stores its
// revision.
func (r *Record) extraLineCount() int {
	if r.Flags&FlagChanged != 0 {
		return int(r.LineCount)
	}
	return max(0, int(r.LineCount)-1)
}

// usedExtraLineCount returns how many of the page's extra lines belong to a record.
func (p *Page) usedExtraLineCount() (n int) {
	for i := range p.Count {
		n += p.Records[i].extraLineCount()
	}
	return n
}

// Revision returns the revision of a changed reservation, which is at least 2. It returns zero if the reservation
// was not changed before it was confirmed.
func (p *Page) Revision(r *Record) uint64 {
	if r.Flags&FlagChanged == 0 {
		return 0
	}
	return uint64(p.extraLines[p.extraLinesOffset(r)+int(r.LineCount)-1].Bucket)
}

// Expires returns the time at which the reservation at an index expires, or would have expired if it had not ended.
func (p *Page) Expires(at int) allocator.Millis { return allocator.Millis(p.expires[at] &^ endedBit) }

// Seq returns the sequence number of the record at index i.
func (p *Page) Seq(i int) uint64 { return p.Number*RecordsPerPage + uint64(i) + 1 }

// Created returns the time at which a record was created.
func (p *Page) Created(r *Record) allocator.Millis {
	return p.BaseTime + allocator.Millis(r.createdOffsetMillis)
}

// ReservedAt returns the time at which a reservation got its units. That is the time of the offer for a waitlist entry,
// if Table.SetWaitForOffer was called, and otherwise the time of its creation.
func (p *Page) ReservedAt(r *Record) allocator.Millis {
	return p.Created(r) + allocator.Millis(p.waitForOffer(r))
}

func (p *Page) waitForOffer(r *Record) (millis uint32) {
	if p.waitMillis == nil {
		return 0
	}
	return p.waitMillis[r.index]
}

// waitsBytes returns the memory that the page uses for waitMillis.
func (p *Page) waitsBytes() int64 {
	if p.waitMillis == nil {
		return 0
	}
	return RecordsPerPage * waitBytes
}

func (p *Page) setWaitForOffer(r *Record, millis uint32) {
	if p.waitMillis == nil {
		if millis == 0 {
			return
		}
		p.waitMillis = new([RecordsPerPage]uint32)
	}
	p.waitMillis[r.index] = millis
}

// nextExpiry returns the expiry time and the index of the open record that expires first. On a tie it chooses the
// oldest record. The time has endedBit set if no record is open.
func (p *Page) nextExpiry() (expires uint64, at int) {
	expires = p.expires[0]
	for i := 1; i < RecordsPerPage; i++ {
		if e := p.expires[i]; e < expires {
			expires, at = e, i
		}
	}
	return expires, at
}
