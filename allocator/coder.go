package allocator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"stockade/allocator/internal/container"
)

// ErrMalformedCommand is wrapped with a reason when bytes cannot be decoded as a command, or when the command
// exceeds a limit.
var ErrCommand = errors.New("allocator: malformed command")

// CommandDecoder decodes a sequence of commands without allocating, by reusing the same memory for each command.
type Decoder struct {
	coder
	old [len(commands)]Command // The last decoded command of each kind.
}

// Decode decodes the command in b. The command is valid until the next call, and only while b is unchanged.
func (r *Decoder) Read(b []byte) (Command, error) {
	r.cursor = cursor{b: b}
	kind := Kind(r.u8())
	r.check(len(b) <= MaxCommandLen, "too long")
	if int(kind) >= len(commands) || commands[kind] == nil {
		return nil, fmt.Errorf("%w: unknown kind %d", ErrCommand, kind)
	}
	c := commands[kind](r.old[kind])
	r.old[kind] = c
	c.fields(&r.coder)
	if why := r.done(); why != "" {
		return nil, fmt.Errorf("%w: kind %d: %s", ErrCommand, kind, why)
	}
	return c, nil
}

// DecodeCommand decodes a command into new memory that is not shared with b. It is safe for concurrent use.
//
// It rejects non-canonical encodings, values beyond the limits, and unsorted lines. Errors wrap
// ErrMalformedCommand.
func DecodeCommand(b []byte) (Command, error) {
	r := Decoder{coder: coder{copies: true}}
	return r.Read(b)
}

// newEncoder returns a coder that appends a command of the given kind to b.
func start(b []byte, kind Kind) coder { return coder{writes: true, out: append(b, byte(kind))} }

// coder encodes or decodes the fields of a command, so that each command lists its fields only once for both
// directions. It validates values only when decoding.
//
// A codeFields method may assign to fields even when encoding. The AppendTo methods therefore take their command by
// value.
type coder struct {
	cursor             // The input, when decoding.
	out      []byte    // The output, when encoding.
	writes   bool      // The coder encodes. Otherwise it decodes.
	copies   bool      // Decoded strings and blobs are copied instead of sharing memory with the input.
	room     []Line    // Reusable memory for a decoded list of lines.
	spare    []Line    // Reusable memory for the second list of an Exchange.
	messages []Message // Reusable memory for the messages of a TransferIn.
}

// hasTrailingPart reports whether an optional, non-empty part follows at the end of the command. When encoding, it
// returns present. When decoding, it reports whether any input remains.
//
// An absent part takes no bytes. Commands from formats without the part therefore stay readable, and commands that
// do not use the part keep their encoding.
func (x *coder) more(there bool) bool {
	if x.writes {
		return there
	}
	return x.at < len(x.b)
}

// presenceBits encodes or decodes a byte whose bits say which of up to eight optional parts are present. It returns
// that byte.
func (x *coder) has(there ...bool) byte {
	if !x.writes {
		return x.bits(len(there))
	}
	x.out = appendBits(x.out, there...)
	return x.out[len(x.out)-1]
}

// boolFlags encodes or decodes up to eight booleans as one byte.
func (x *coder) flags(all ...*bool) {
	var there [8]bool
	for i, f := range all {
		there[i] = *f
	}
	bits := x.has(there[:len(all)]...)
	if x.writes {
		return
	}
	for i := range all {
		*all[i] = bits>>i&1 != 0
	}
}

// codeNumber encodes or decodes a varint. When decoding, it requires a value from low to high, inclusive.
func number[T ~int | ~int64 | ~uint64 | ~uint32 | ~uint16 | ~uint8](x *coder, v *T, low, high T) {
	if x.writes {
		x.out = binary.AppendUvarint(x.out, uint64(*v))
		return
	}
	u := x.uvarint()
	if u < uint64(low) || u > uint64(high) {
		x.fail("number out of range")
		u = 0
	}
	*v = T(u)
}

// codeOptionalNumber encodes or decodes a number from 1 to high if presenceBit is set. Otherwise it does nothing.
func optional[T ~int64 | ~uint64 | ~uint32](x *coder, has byte, v *T, high T) {
	if has != 0 {
		number(x, v, 1, high)
	}
}

// signedDelta encodes or decodes a quantity that may be negative.
func (x *coder) difference(v *Quantity) {
	if x.writes {
		x.out = binary.AppendVarint(x.out, int64(*v))
		return
	}
	*v = x.signed()
}

// bytes encodes or decodes exactly len(p) bytes, without a length prefix. The maximum is 16 bytes.
func (x *coder) bytes(p []byte) {
	if x.writes {
		x.out = append(x.out, p...)
		return
	}
	copy(p, x.next(len(p)))
}

func (x *coder) word(v *uint64) {
	if x.writes {
		x.out = binary.LittleEndian.AppendUint64(x.out, *v)
		return
	}
	*v = x.u64()
}

// text encodes or decodes a string of minLen to maxLen bytes.
func (x *coder) text(v *string, least, most int) {
	if x.writes {
		x.out = appendText(x.out, *v)
		return
	}
	*v = x.lend(x.cursor.text(most, "text too long"))
	x.check(len(*v) >= least, "empty text")
}

func (x *coder) sku(v *SKU) {
	if x.writes {
		x.out = appendText(x.out, *v)
		return
	}
	*v = SKU(x.lend(x.cursor.sku()))
}

// toString converts decoded bytes to a string. The string shares memory with the input unless copyStrings is set.
func (x *coder) lend(b []byte) string {
	if x.copies {
		return string(b)
	}
	return container.Shared(b)
}
