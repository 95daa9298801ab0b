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
type byteReader struct {
	buf     []byte
	offset  int    // The offset of the next unread byte.
	failure string // The reason for the first failure, or empty if there is none.
}

func (c *byteReader) fail(reason string) {
	if c.failure == "" {
		c.failure = reason
	}
	c.buf = nil
	c.offset = 0
}

// check records a failure with the given reason unless ok is true.
func (c *byteReader) check(ok bool, reason string) {
	if !ok {
		c.fail(reason)
	}
}

// finalFailure returns the reason for the first failure, or an empty string on success. Unread bytes count as a
// failure.
func (c *byteReader) finalFailure() string {
	if c.failure == "" && c.offset != len(c.buf) {
		c.failure = "trailing bytes"
	}
	return c.failure
}

var zeroBytes [16]byte

// next returns the next n bytes. The maximum for n is 16.
func (c *byteReader) next(n int) []byte {
	if len(c.buf)-c.offset < n {
		c.fail("too short")
		return zeroBytes[:n]
	}
	c.offset += n
	return c.buf[c.offset-n : c.offset]
}

func (c *byteReader) u8() byte {
	if c.offset >= len(c.buf) {
		c.fail("too short")
		return 0
	}
	c.offset++
	return c.buf[c.offset-1]
}

func (c *byteReader) u64() uint64 { return binary.LittleEndian.Uint64(c.next(8)) }

func (c *byteReader) bytes16() [16]byte { return [16]byte(c.next(16)) }

func (c *byteReader) uvarint() uint64 {
	if c.offset < len(c.buf) && c.buf[c.offset] < 0x80 {
		c.offset++
		return uint64(c.buf[c.offset-1])
	}
	return c.multiByteUvarint()
}

// multiByteUvarint reads a multi-byte varint and rejects encodings that are not minimal.
func (c *byteReader) multiByteUvarint() uint64 {
	v, n := binary.Uvarint(c.buf[c.offset:])
	if n <= 0 || c.buf[c.offset+n-1] == 0 {
		c.fail("bad number")
		return 0
	}
	c.offset += n
	return v
}

// uvarintAtMost reads a varint, and fails with the given reason if it exceeds limit.
func (c *byteReader) uvarintAtMost(limit uint64, reason string) uint64 {
	v := c.uvarint()
	if v > limit {
		c.fail(reason)
		return 0
	}
	return v
}

// minLineLen is a lower bound for the encoded length of a line or a shortage.
const minLineLen = 2

// lineCount reads the length of a list of lines or shortages. It fails if the remaining input is too short for the
// list, so that a short input cannot cause a large allocation.
func (c *byteReader) lineCount(tooMany string) int {
	n := int(c.uvarintAtMost(MaxLines, tooMany))
	if n*minLineLen > len(c.buf)-c.offset {
		c.fail("too short")
		return 0
	}
	return n
}

// signedQuantity reads a zigzag-encoded quantity that may be negative.
func (c *byteReader) signedQuantity() Quantity {
	u := c.uvarint()
	d := Quantity(u>>1) ^ -Quantity(u&1)
	c.check(d >= -maxQuantityDelta && d <= maxQuantityDelta, "quantity out of range")
	return d
}

// text reads a length-prefixed text of at most limit bytes. The result shares memory with the input.
func (c *byteReader) text(limit int, reason string) []byte {
	n := int(c.uvarintAtMost(uint64(limit), reason))
	if n > len(c.buf)-c.offset {
		c.fail("too short")
		return nil
	}
	c.offset += n
	return c.buf[c.offset-n : c.offset : c.offset]
}

// sku reads and validates a SKU. The result shares memory with the input. A fast path handles the common one-byte
// length prefix.
func (c *byteReader) sku() []byte {
	var v []byte
	if c.offset < len(c.buf) && c.buf[c.offset] < 0x80 && int(c.buf[c.offset]) < len(c.buf)-c.offset {
		n := int(c.buf[c.offset])
		v = c.buf[c.offset+1 : c.offset+1+n : c.offset+1+n]
		c.offset += 1 + n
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
func (c *byteReader) bits(n int) byte {
	v := c.u8()
	c.check(v>>n == 0, "unknown flag")
	return v
}
