package allocator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"stockade/allocator/internal/container"
)

// ErrCommand is wrapped with a reason when bytes are not a command, or beyond
// the limits.
var ErrCommand = errors.New("allocator: malformed command")

// Decoder reads one command after the other into the same memory, so that this allocates nothing.
type Decoder struct {
	coder
	old [len(commands)]Command
}

// Read decodes a command, which is valid until the next one and as long as b does not change.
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

// DecodeCommand decodes a command. It is strict: it rejects everything that
// AppendTo would not write, values beyond the limits, and unsorted lines. It
// fails with ErrCommand. Safe for concurrent use; the command shares no memory
// with b.
func DecodeCommand(b []byte) (Command, error) {
	r := Decoder{coder: coder{copies: true}}
	return r.Read(b)
}

// start begins to write a command behind b.
func start(b []byte, kind Kind) coder { return coder{writes: true, out: append(b, byte(kind))} }

// coder writes or reads the fields of a command, which lists them once for both. What is read is checked, what is written
// is not. Fields may also be set when they are written: so AppendTo has a copy of its command.
type coder struct {
	cursor          // what it reads
	out      []byte // what it has written
	writes   bool
	copies   bool   // what it reads shares no memory with the encoded command
	room     []Line // for the lists that it reads
	spare    []Line // for a second one
	messages []Message
}

// more begins an optional last part, which must not be empty. Without it nothing is written: so commands from before it was
// added can be read, and those that don't use it keep their bytes.
func (x *coder) more(there bool) bool {
	if x.writes {
		return there
	}
	return x.at < len(x.b)
}

// has codes which optional parts there are, up to eight, as bits.
func (x *coder) has(there ...bool) byte {
	if !x.writes {
		return x.bits(len(there))
	}
	x.out = appendBits(x.out, there...)
	return x.out[len(x.out)-1]
}

func (x *coder) flags(all ...*bool) {
	var there [8]bool
	for i, f := range all {
		there[i] = *f
	}
	for i, bits := 0, x.has(there[:len(all)]...); i < len(all) && !x.writes; i++ {
		*all[i] = bits>>i&1 != 0
	}
}

// number codes a number from low to high.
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

// optional codes a number that is left out when it is zero, as has says.
func optional[T ~int64 | ~uint64 | ~uint32](x *coder, has byte, v *T, high T) {
	if has != 0 {
		number(x, v, 1, high)
	}
}

// difference codes a count that may be negative.
func (x *coder) difference(v *Quantity) {
	if x.writes {
		x.out = binary.AppendVarint(x.out, int64(*v))
		return
	}
	*v = x.signed()
}

// bytes codes up to 16 bytes.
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

// text codes a text of least to most bytes.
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

// lend gives a text that was read.
func (x *coder) lend(b []byte) string {
	if x.copies {
		return string(b)
	}
	return container.Shared(b)
}
