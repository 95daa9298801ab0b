package allocator

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrResult is wrapped with a reason when bytes are not an encoded result.
var ErrResult = errors.New("allocator: malformed result")

// resultVersion is the first byte of an encoded result. The code, the flags and
// the log time follow, then the parts that the flags name, in their order.
const resultVersion = 1

// Parts of a result, and its booleans, as bits of the flags. A part is present
// exactly when it is not zero.
const (
	hasReplayed = 1 << iota
	hasCreated
	hasReservation
	hasRefusal
	hasShortages
	hasVersion
	hasGranted
	hasThrough
)

// answer is a result whose texts point into other memory, so that applying a
// command allocates nothing. Parts whose flag is not set are undefined.
type answer struct {
	code        Code
	flags       uint8
	at          Millis
	reservation reservationView
	encoded     []byte // all parts, encoded earlier; replaces the fields below
	refusal     refusalView
	shortages   []shortageView
	version     uint64
	granted     Quantity
	through     uint64
	stock       SKUStock
}

// reservationView is a Reservation.
type reservationView struct {
	id        ReservationID
	status    Status
	lines     []Line
	buyerID   string
	reference string
	created   Millis
	expires   Millis
	ended     Millis
	now       Status // only set in a repeated answer to a Reserve
	shipped   []Line
	returned  []Line
	revision  uint64

	backordered []Line
	ready       Millis
}

// refusalView is the part of a result that explains a refusal.
type refusalView struct {
	sku       SKU
	limit     Quantity
	requested Quantity
	available Quantity
}

// shortageView is a Shortage.
type shortageView struct {
	sku       SKU
	requested Quantity
	available Quantity
	known     bool
}

// reset makes a the OK answer without parts.
func (a *answer) reset(at Millis) {
	a.code, a.flags, a.at, a.encoded, a.shortages, a.stock = CodeOK, 0, at, nil, a.shortages[:0], SKUStock{}
}

func (a *answer) explain(why refusalView) {
	a.flags |= hasRefusal
	a.refusal = why
}

func (a *answer) short(s shortageView) {
	a.flags |= hasShortages
	a.shortages = append(a.shortages, s)
}

// The setters below set a part and its flag.
func (a *answer) setVersion(v uint64) {
	a.flags &^= hasVersion
	if a.version = v; v != 0 {
		a.flags |= hasVersion
	}
}

func (a *answer) setGranted(q Quantity) {
	if a.granted = q; q != 0 {
		a.flags |= hasGranted
	}
}

func (a *answer) setThrough(seq uint64) {
	a.flags &^= hasThrough
	if a.through = seq; seq != 0 {
		a.flags |= hasThrough
	}
}

// appendTo appends the encoded answer to b.
func (a *answer) appendTo(b []byte) []byte {
	b = append(b, resultVersion, codeBytes[a.code], a.flags)
	b = binary.LittleEndian.AppendUint64(b, uint64(a.at))
	if len(a.encoded) != 0 {
		return append(b, a.encoded...)
	}
	return a.appendParts(b)
}

func (a *answer) appendParts(b []byte) []byte {
	if a.flags&hasReservation != 0 {
		b = a.reservation.appendTo(b)
	}
	if a.flags&(hasRefusal|hasShortages) != 0 {
		b = a.appendRefusal(b)
	}
	if a.flags&hasVersion != 0 {
		b = binary.AppendUvarint(b, a.version)
	}
	if a.flags&hasGranted != 0 {
		b = appendQuantity(b, a.granted)
	}
	if a.flags&hasThrough != 0 {
		b = binary.AppendUvarint(b, a.through)
	}
	if a.stock != (SKUStock{}) { // the flags are all in use
		b = appendQuantity(b, a.stock.OnHand)
		b = binary.AppendVarint(b, int64(a.stock.Booked))
		b = appendQuantity(b, a.stock.Short)
	}
	return b
}

func (a *answer) appendRefusal(b []byte) []byte {
	if a.flags&hasRefusal != 0 {
		b = appendText(b, a.refusal.sku)
		b = appendQuantity(b, a.refusal.limit)
		b = appendQuantity(b, a.refusal.requested)
		b = appendQuantity(b, a.refusal.available)
	}
	if a.flags&hasShortages == 0 {
		return b
	}
	b = binary.AppendUvarint(b, uint64(len(a.shortages)))
	for i := range a.shortages {
		s := &a.shortages[i]
		b = appendText(b, s.sku)
		b = appendQuantity(b, s.requested)
		b = appendQuantity(b, s.available)
		b = appendBits(b, s.known)
	}
	return b
}

// statusMoved is a bit of the statuses of a reservation of which something was shipped, returned or not there.
const statusMoved = 0x80

// noLines stands where the number of lines would, when a time follows instead: what is ready lacks nothing.
const noLines = 0x7f

// hasRevision is a bit of the statuses: a revision follows the lines.
const hasRevision = 8

// appendTo appends a reservation. Large numbers have a fixed size, which is
// faster to encode and hardly longer. Both statuses share a byte.
func (v *reservationView) appendTo(b []byte) []byte {
	statuses := byte(v.status | v.now<<4)
	if len(v.shipped)+len(v.returned)+len(v.backordered) > 0 || v.ready != 0 {
		statuses |= statusMoved
	}
	if v.revision != 0 {
		statuses |= hasRevision
	}
	b = append(b, statuses)
	b = binary.LittleEndian.AppendUint64(b, uint64(v.id.Shard)<<48|v.id.Seq&MaxSeq)
	b = binary.LittleEndian.AppendUint64(b, uint64(v.created))
	b = binary.LittleEndian.AppendUint64(b, uint64(v.expires))
	b = appendMillis(b, v.ended)
	b = appendText(b, v.buyerID)
	b = appendText(b, v.reference)
	b = appendLines(b, v.lines)
	if statuses&statusMoved != 0 {
		if b = appendLines(appendLines(b, v.shipped), v.returned); v.ready != 0 {
			b = appendMillis(append(b, noLines), v.ready)
		} else {
			b = appendLines(b, v.backordered)
		}
	}
	if v.revision != 0 {
		b = binary.AppendUvarint(b, v.revision)
	}
	return b
}

func appendLines(b []byte, lines []Line) []byte {
	b = binary.AppendUvarint(b, uint64(len(lines)))
	for i := range lines {
		b = appendText(b, lines[i].SKU)
		b = appendQuantity(b, lines[i].Quantity)
	}
	return b
}

// AppendTo appends the encoded result to b. It encodes results beyond a
// command's limits (lines, lengths of texts) too, but they can't be decoded.
func (r Result) AppendTo(b []byte) []byte {
	a := answer{code: r.Code, at: r.At}
	if r.Replayed {
		a.flags |= hasReplayed
	}
	if r.Created {
		a.flags |= hasCreated
	}
	if !r.Reservation.empty() {
		a.flags |= hasReservation
		a.reservation = r.Reservation.view()
	}
	if r.SKU != "" || r.Limit != 0 || r.Requested != 0 || r.Available != 0 {
		a.explain(refusalView{sku: r.SKU, limit: r.Limit, requested: r.Requested, available: r.Available})
	}
	for _, s := range r.Shortages {
		a.short(shortageView{s.SKU, s.Requested, s.Available, s.Known})
	}
	a.setVersion(r.Version)
	a.setGranted(r.Granted)
	a.setThrough(r.Through)
	a.stock = r.Stock
	return a.appendTo(b)
}

func (r *Reservation) empty() bool {
	return r.ID == ReservationID{} && r.Status == 0 && r.StatusNow == 0 && r.Created == 0 && r.Expires == 0 && r.Ended == 0 && r.Revision == 0 && r.Ready == 0 &&
		len(r.Lines)+len(r.BuyerID)+len(r.Reference)+len(r.Shipped)+len(r.Returned)+len(r.Backordered) == 0
}

func (r *Reservation) view() reservationView {
	v := reservationView{
		id: r.ID, status: r.Status, buyerID: r.BuyerID, reference: r.Reference,
		created: r.Created, expires: r.Expires, ended: r.Ended, now: r.StatusNow, revision: r.Revision,
		lines: r.Lines, shipped: r.Shipped, returned: r.Returned, backordered: r.Backordered, ready: r.Ready,
	}
	return v
}

// DecodeResult decodes b into r, and overwrites all of r. It is strict, and
// checks every length before it allocates. It fails with ErrResult, and then r
// is undefined. r shares no memory with b.
func DecodeResult(b []byte, r *Result) error {
	c := cursor{b: b}
	*r = Result{}
	c.check(c.u8() == resultVersion, "unknown version")
	r.Code = decodeCode(c.u8())
	c.check(r.Code < codeEnd, "unknown code")
	flags := c.u8()
	r.Replayed, r.Created = flags&hasReplayed != 0, flags&hasCreated != 0
	r.At = Millis(c.u64())
	if flags&hasReservation != 0 {
		c.reservation(&r.Reservation)
	}
	if flags&hasRefusal != 0 {
		r.SKU = SKU(c.text(MaxSKULen, "SKU too long"))
		r.Limit, r.Requested, r.Available = Quantity(c.uvarint()), Quantity(c.uvarint()), Quantity(c.uvarint())
		c.check(r.SKU != "" || r.Limit != 0 || r.Requested != 0 || r.Available != 0, "empty refusal")
	}
	if flags&hasShortages != 0 {
		r.Shortages = c.shortages()
	}
	if flags&hasVersion != 0 {
		r.Version = c.positive()
	}
	if flags&hasGranted != 0 {
		r.Granted = Quantity(c.positive())
	}
	if flags&hasThrough != 0 {
		r.Through = c.positive()
	}
	if c.at < len(b) && c.why == "" {
		r.Stock = SKUStock{OnHand: Quantity(c.uvarint()), Booked: c.signed(), Short: Quantity(c.uvarint())}
		c.check(r.Stock != SKUStock{}, "empty part")
	}
	if why := c.done(); why != "" {
		return fmt.Errorf("%w: %s", ErrResult, why)
	}
	return nil
}

// positive reads a number that must not be zero, since its part is left out
// then.
func (c *cursor) positive() uint64 {
	v := c.uvarint()
	c.check(v != 0, "empty part")
	return v
}

func (c *cursor) reservation(r *Reservation) {
	statuses := c.u8()
	r.Status, r.StatusNow = Status(statuses&(hasRevision-1)), Status(statuses&^statusMoved>>4)
	id := c.u64()
	r.ID = ReservationID{Shard: ShardID(id >> 48), Seq: id & MaxSeq}
	r.Created, r.Expires = Millis(c.u64()), Millis(c.u64())
	r.Ended = Millis(c.uvarint())
	r.BuyerID = string(c.text(MaxBuyerLen, "buyer too long"))
	r.Reference = string(c.text(MaxReferenceLen, "reference too long"))
	r.Lines = c.shownLines()
	if statuses&statusMoved != 0 {
		if r.Shipped, r.Returned = c.shownLines(), c.shownLines(); c.at < len(c.b) && c.b[c.at] == noLines {
			c.u8()
			r.Ready = Millis(c.positive())
		} else {
			r.Backordered = c.shownLines()
		}
		c.check(len(r.Shipped)+len(r.Returned)+len(r.Backordered) > 0 || r.Ready != 0, "empty part")
	}
	if statuses&hasRevision != 0 {
		r.Revision = c.positive()
	}
	c.check(!r.empty(), "empty reservation")
}

// shownLines reads the lines of a result.
func (c *cursor) shownLines() (lines []Line) {
	n := int(c.upTo(MaxLines, "too many lines"))
	if n > 0 {
		lines = make([]Line, n)
	}
	for i := 0; i < n && c.why == ""; i++ {
		lines[i].SKU = SKU(c.text(MaxSKULen, "SKU too long"))
		lines[i].Quantity = Quantity(c.uvarint())
	}
	return lines
}

func (c *cursor) shortages() []Shortage {
	n := int(c.upTo(MaxLines, "too many shortages"))
	c.check(n > 0, "empty part")
	all := make([]Shortage, n)
	for i := 0; i < n && c.why == ""; i++ {
		s := &all[i]
		s.SKU = SKU(c.text(MaxSKULen, "SKU too long"))
		s.Requested, s.Available = Quantity(c.uvarint()), Quantity(c.uvarint())
		s.Known = c.bits(1) != 0
	}
	return all
}

// ResultCode reads only the code of an encoded result. For invalid bytes it
// returns a code whose text is "invalid".
func ResultCode(encoded []byte) Code {
	if len(encoded) < 3 || encoded[0] != resultVersion {
		return codeEnd
	}
	return decodeCode(encoded[1])
}

// ResultHasShortages reports whether an encoded result has Shortages.
func ResultHasShortages(encoded []byte) bool {
	return len(encoded) >= 3 && encoded[0] == resultVersion && encoded[2]&hasShortages != 0
}
