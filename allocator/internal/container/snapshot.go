package container

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ErrSnapshot is wrapped with a reason when a snapshot is damaged, incomplete,
// or of another version.
var ErrSnapshot = errors.New("allocator: invalid snapshot")

// snapshotBuffer is how many bytes are written or read at a time.
const snapshotBuffer = 64 * 1024

// Writer buffers its output. After the first error it discards
// everything.
type Writer struct {
	Version uint64
	w       io.Writer
	Buf     []byte
	N       int64
	Err     error
}

// NewWriter writes to w.
func NewWriter(w io.Writer) *Writer {
	return &Writer{w: w, Buf: make([]byte, 0, snapshotBuffer)}
}

// Room makes room for n more bytes in buf, at most snapshotBuffer.
func (w *Writer) Room(n int) {
	if len(w.Buf)+n > snapshotBuffer {
		w.Flush()
	}
}

// Flush writes what is buffered.
func (w *Writer) Flush() {
	if w.Err == nil {
		var n int
		n, w.Err = w.w.Write(w.Buf)
		w.N += int64(n)
	}
	w.Buf = w.Buf[:0]
}

// Words appends up to a thousand numbers of eight bytes.
func (w *Writer) Words(values ...uint64) {
	w.Room(8 * len(values))
	for _, v := range values {
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, v)
	}
}

// Bytes appends bytes without their length.
func (w *Writer) Bytes(b []byte) {
	for len(b) > 0 {
		w.Room(1)
		n := min(len(b), snapshotBuffer-len(w.Buf))
		w.Buf = append(w.Buf, b[:n]...)
		b = b[n:]
	}
}

// Reader decodes buffered input. After the first error, which it keeps,
// it returns zeros.
type Reader struct {
	Version uint64
	r       io.Reader
	buf     []byte
	rest    []byte // of buf: read and not handed out
	Err     error
	zero    [512]byte
}

// NewReader reads from r.
func NewReader(r io.Reader) *Reader {
	return &Reader{r: r, buf: make([]byte, snapshotBuffer)}
}

// Fail keeps the first error.
func (r *Reader) Fail(format string, args ...any) {
	if r.Err == nil {
		r.Err = fmt.Errorf("%w: %s", ErrSnapshot, fmt.Sprintf(format, args...))
	}
}

// Check fails unless ok holds.
func (r *Reader) Check(ok bool, what string) {
	if !ok {
		r.Fail("%s", what)
	}
}

// Take returns the next n bytes, at most the size of zero. They are valid until
// the next call.
func (r *Reader) Take(n int) []byte {
	if len(r.rest) < n {
		r.fill(n)
	}
	if r.Err != nil {
		return r.zero[:n]
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// fill reads until n bytes are buffered.
func (r *Reader) fill(n int) {
	have := copy(r.buf, r.rest)
	if r.Err == nil {
		got, err := io.ReadAtLeast(r.r, r.buf[have:], n-have)
		have += got
		switch {
		case err == io.EOF || err == io.ErrUnexpectedEOF:
			r.Fail("unexpected end of data")
		case err != nil:
			r.Err = fmt.Errorf("allocator: read snapshot: %w", err)
		}
	}
	r.rest = r.buf[:have]
}

// U64 reads a word.
func (r *Reader) U64() uint64 { return binary.LittleEndian.Uint64(r.Take(8)) }

// UpTo reads a number that is at most limit.
func (r *Reader) UpTo(limit uint64, what string) uint64 {
	v := r.U64()
	if v > limit {
		r.Fail("%s: %d exceeds the limit of %d", what, v, limit)
		return 0
	}
	return v
}

// Bytes reads n bytes, one buffer at a time, so that a wrong length fails before
// it takes much memory.
func (r *Reader) Bytes(n int) []byte {
	if n == 0 {
		return nil
	}
	all := make([]byte, 0, min(n, snapshotBuffer))
	for len(all) < n && r.Err == nil {
		piece := r.Take(min(n-len(all), len(r.zero)))
		all = append(all, piece...)
	}
	return all
}

// End checks that no bytes follow.
func (r *Reader) End() {
	if r.Err != nil {
		return
	}
	r.Check(len(r.rest) == 0, "trailing data")
	switch n, err := io.ReadFull(r.r, r.buf[:1]); {
	case n > 0:
		r.Fail("trailing data")
	case err != io.EOF:
		r.Err = fmt.Errorf("allocator: read snapshot: %w", err)
	}
}

// Flag writes a word that is 0 or 1.
func (w *Writer) Flag(set bool) {
	if set {
		w.Words(1)
	} else {
		w.Words(0)
	}
}

// Flag reads what Writer.Flag wrote.
func (r *Reader) Flag() bool { return r.UpTo(1, "flag") != 0 }

// U8 reads a byte. It and those below read little-endian numbers of a fixed size.
func (r *Reader) U8() uint8 { return r.Take(1)[0] }

// U16 reads two bytes.
func (r *Reader) U16() uint16 { return binary.LittleEndian.Uint16(r.Take(2)) }

// U32 reads four bytes.
func (r *Reader) U32() uint32 { return binary.LittleEndian.Uint32(r.Take(4)) }

// Bytes16 reads a key or a buyer.
func (r *Reader) Bytes16() [16]byte { return [16]byte(r.Take(16)) }

// Bits reads n booleans that Writer.Bits wrote.
func (r *Reader) Bits(n int) byte {
	v := r.U8()
	r.Check(v>>n == 0, "unknown flag")
	return v
}

// Bits writes up to eight booleans as a byte, the first in the lowest bit.
func (w *Writer) Bits(bits ...bool) {
	var v byte
	for i, bit := range bits {
		if bit {
			v |= 1 << i
		}
	}
	w.Room(1)
	w.Buf = append(w.Buf, v)
}
