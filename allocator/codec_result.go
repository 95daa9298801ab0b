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
	HasReservation
	hasRefusal
	hasShortages
	hasVersion
	hasGranted
	hasThrough
)

// resultHead is the length of the version, the code, the flags and the time.
const resultHead = 1 + 1 + 1 + 8

// AppendTo appends the encoded result to b. It encodes results beyond a
// command's limits (lines, lengths of texts) too, but they can't be decoded.
func (r Result) AppendTo(b []byte) []byte { return AppendResult(b, &r) }

// AppendResult is Result.AppendTo without a copy of the result, which is large.
func AppendResult(b []byte, r *Result) []byte {
	b = binary.LittleEndian.AppendUint64(append(b, resultVersion, codeBytes[r.Code], 0), uint64(r.At))
	at, flags := len(b)-resultHead+2, byte(0)
	if r.Replayed {
		flags |= hasReplayed
	}
	if r.Created {
		flags |= hasCreated
	}
	if r.Reservation.Status != 0 || !r.Reservation.empty() {
		b, flags = r.Reservation.appendTo(b), flags|HasReservation
	}
	if r.SKU != "" || r.Limit|r.Requested|r.Available != 0 {
		b, flags = appendText(b, r.SKU), flags|hasRefusal
		b = appendQuantity(appendQuantity(appendQuantity(b, r.Limit), r.Requested), r.Available)
	}
	if len(r.Shortages) > 0 {
		b, flags = appendShortages(b, r.Shortages), flags|hasShortages
	}
	if r.Version != 0 {
		b, flags = binary.AppendUvarint(b, r.Version), flags|hasVersion
	}
	if r.Granted != 0 {
		b, flags = appendQuantity(b, r.Granted), flags|hasGranted
	}
	if r.Through != 0 {
		b, flags = binary.AppendUvarint(b, r.Through), flags|hasThrough
	}
	if r.Stock != (SKUStock{}) || r.InternalChanges != 0 { // the flags are all in use
		b = appendQuantity(b, r.Stock.OnHand)
		b = binary.AppendVarint(b, int64(r.Stock.Booked))
		b = appendQuantity(b, r.Stock.Short)
	}
	if r.InternalChanges != 0 {
		b = binary.AppendUvarint(b, r.InternalChanges)
	}
	b[at] = flags
	return b
}

func appendShortages(b []byte, all []Shortage) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for i := range all {
		s := &all[i]
		b = appendText(b, s.SKU)
		b = appendQuantity(b, s.Requested)
		b = appendQuantity(b, s.Available)
		b = appendBits(b, s.Known)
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
func (r *Reservation) appendTo(b []byte) []byte {
	statuses := byte(r.Status | r.StatusNow<<4)
	if len(r.Shipped)+len(r.Returned)+len(r.Backordered) > 0 || r.Ready != 0 {
		statuses |= statusMoved
	}
	if r.Revision != 0 {
		statuses |= hasRevision
	}
	b = append(b, statuses)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.ID.Shard)<<48|r.ID.Seq&MaxSeq)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Created))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Expires))
	b = appendMillis(b, r.Ended)
	b = appendText(b, r.BuyerID)
	b = appendText(b, r.Reference)
	b = appendLines(b, r.Lines)
	if statuses&statusMoved != 0 {
		if b = appendLines(appendLines(b, r.Shipped), r.Returned); r.Ready != 0 {
			b = appendMillis(append(b, noLines), r.Ready)
		} else {
			b = appendLines(b, r.Backordered)
		}
	}
	if r.Revision != 0 {
		b = binary.AppendUvarint(b, r.Revision)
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

func (r *Reservation) empty() bool {
	return r.ID == ReservationID{} && r.Status == 0 && r.StatusNow == 0 && r.Created == 0 && r.Expires == 0 && r.Ended == 0 && r.Revision == 0 && r.Ready == 0 &&
		len(r.Lines)+len(r.BuyerID)+len(r.Reference)+len(r.Shipped)+len(r.Returned)+len(r.Backordered) == 0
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
	if flags&HasReservation != 0 {
		c.reservation(&r.Reservation)
	}
	if flags&hasRefusal != 0 {
		r.SKU = SKU(c.text(MaxSKULen, "SKU too long"))
		r.Limit, r.Requested, r.Available = Quantity(c.uvarint()), Quantity(c.uvarint()), Quantity(c.uvarint())
		c.check(r.SKU != "" || r.Limit != 0 || r.Requested != 0 || r.Available != 0, "empty rejection")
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
		if c.at < len(b) {
			r.InternalChanges = c.positive()
		}
		c.check(r.Stock != SKUStock{} || r.InternalChanges != 0, "empty part")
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
