package allocator

import "encoding/binary"

// Commands and results share these primitive encodings: little-endian integers, minimal varints, and
// length-prefixed texts. Every value has exactly one encoding, so equal values have equal bytes and decoders can
// reject all others.

// appendText appends a text with a length prefix.
func appendText[T ~string | ~[]byte](b []byte, text T) []byte {
	b = binary.AppendUvarint(b, uint64(len(text)))
	return append(b, text...)
}

// appendQuantity appends a quantity as an unsigned varint. A negative quantity takes ten bytes, and decoders reject
// it where it is invalid.
func appendQuantity(b []byte, q Quantity) []byte {
	return binary.AppendUvarint(b, uint64(q))
}

// appendMillis appends a time or a duration.
func appendMillis(b []byte, m Millis) []byte {
	return binary.AppendUvarint(b, uint64(m))
}

// appendBits packs up to eight booleans, the first in the lowest bit.
func appendBits(b []byte, bits ...bool) []byte {
	var v byte
	for i, bit := range bits {
		if bit {
			v |= 1 << i
		}
	}
	return append(b, v)
}

// byteReader decodes values from a byte slice. After the first failure it returns zeros and keeps the reason, so
// that a decoder needs to check for errors only once, at the end.
type cursor struct {
	b   []byte
	at  int    // The offset of the next unread byte.
	why string // The reason for the first failure, or empty if there is none.
}

func (c *cursor) fail(why string) {
	if c.why == "" {
		c.why = why
	}
	c.b = nil
	c.at = 0
}

// check records a failure with the given reason unless ok is true.
func (c *cursor) check(ok bool, why string) {
	if !ok {
		c.fail(why)
	}
}

// finish returns the reason for the first failure, or an empty string on success. Unread bytes count as a failure.
func (c *cursor) done() string {
	if c.why == "" && c.at != len(c.b) {
		c.why = "trailing bytes"
	}
	return c.why
}

var noBytes [16]byte

// next returns the next n bytes. The maximum for n is 16.
func (c *cursor) next(n int) []byte {
	if len(c.b)-c.at < n {
		c.fail("too short")
		return noBytes[:n]
	}
	c.at += n
	return c.b[c.at-n : c.at]
}

func (c *cursor) u8() byte {
	if c.at >= len(c.b) {
		c.fail("too short")
		return 0
	}
	c.at++
	return c.b[c.at-1]
}

func (c *cursor) u64() uint64 { return binary.LittleEndian.Uint64(c.next(8)) }

func (c *cursor) bytes16() [16]byte { return [16]byte(c.next(16)) }

func (c *cursor) uvarint() uint64 {
	if c.at < len(c.b) && c.b[c.at] < 0x80 {
		c.at++
		return uint64(c.b[c.at-1])
	}
	return c.longUvarint()
}

// longUvarint reads a multi-byte varint and rejects encodings that are not minimal.
func (c *cursor) longUvarint() uint64 {
	v, n := binary.Uvarint(c.b[c.at:])
	if n <= 0 || c.b[c.at+n-1] == 0 {
		c.fail("bad number")
		return 0
	}
	c.at += n
	return v
}

// uvarintAtMost reads a varint, and fails with the given reason if it exceeds limit.
func (c *cursor) upTo(limit uint64, why string) uint64 {
	v := c.uvarint()
	if v > limit {
		c.fail(why)
		return 0
	}
	return v
}

// signedQuantity reads a zigzag-encoded quantity that may be negative.
func (c *cursor) signed() Quantity {
	u := c.uvarint()
	d := Quantity(u>>1) ^ -Quantity(u&1)
	c.check(d >= -maxChange && d <= maxChange, "quantity out of range")
	return d
}

// text reads a length-prefixed text of at most limit bytes. The result shares memory with the input.
func (c *cursor) text(limit int, why string) []byte {
	n := int(c.upTo(uint64(limit), why))
	if n > len(c.b)-c.at {
		c.fail("too short")
		return nil
	}
	c.at += n
	return c.b[c.at-n : c.at : c.at]
}

// sku reads and validates a SKU. The result shares memory with the input. A fast path handles the common one-byte
// length prefix.
func (c *cursor) sku() []byte {
	var v []byte
	if c.at < len(c.b) && c.b[c.at] < 0x80 && int(c.b[c.at]) < len(c.b)-c.at {
		n := int(c.b[c.at])
		v = c.b[c.at+1 : c.at+1+n : c.at+1+n]
		c.at += 1 + n
	} else {
		v = c.text(MaxSKULen, "malformed SKU")
	}
	if !validSKU(v) {
		c.fail("malformed SKU")
		return nil
	}
	return v
}

// bits reads n booleans written by appendBits.
func (c *cursor) bits(n int) byte {
	v := c.u8()
	c.check(v>>n == 0, "unknown flag")
	return v
}
