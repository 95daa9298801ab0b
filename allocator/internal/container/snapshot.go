package container

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ErrInvalidSnapshot is wrapped with a reason when a snapshot is corrupt, is incomplete, or has an unsupported
// version.
var ErrInvalidSnapshot = errors.New("allocator: invalid snapshot")

// snapshotBufferSize is the number of bytes that are written or read at a time.
const snapshotBufferSize = 64 * 1024

// SnapshotWriter encodes a snapshot into a buffer and writes it to an io.Writer. After the first error, which it
// stores in Err, it discards all output.
type SnapshotWriter struct {
	Version      uint64
	w            io.Writer
	Buf          []byte
	BytesWritten int64
	Err          error
}

// NewSnapshotWriter returns a SnapshotWriter that writes to w.
func NewSnapshotWriter(w io.Writer) *SnapshotWriter {
	return &SnapshotWriter{w: w, Buf: make([]byte, 0, snapshotBufferSize)}
}

// EnsureRoom flushes the buffer if n more bytes would not fit. The value n must not exceed snapshotBufferSize.
func (w *SnapshotWriter) EnsureRoom(n int) {
	if len(w.Buf)+n > snapshotBufferSize {
		w.Flush()
	}
}

// Flush writes the buffered bytes to the underlying writer.
func (w *SnapshotWriter) Flush() {
	if w.Err == nil {
		var n int
		n, w.Err = w.w.Write(w.Buf)
		w.BytesWritten += int64(n)
	}
	w.Buf = w.Buf[:0]
}

// Uint64s appends up to a thousand little-endian 64-bit numbers.
func (w *SnapshotWriter) Uint64s(values ...uint64) {
	w.EnsureRoom(8 * len(values))
	for _, v := range values {
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, v)
	}
}

// Bytes appends b without a length prefix.
func (w *SnapshotWriter) Bytes(b []byte) {
	for len(b) > 0 {
		w.EnsureRoom(1)
		n := min(len(b), snapshotBufferSize-len(w.Buf))
		w.Buf = append(w.Buf, b[:n]...)
		b = b[n:]
	}
}

// SnapshotReader decodes a snapshot from an io.Reader. After the first error, which it stores in Err, its methods
// return zeros.
type SnapshotReader struct {
	Version         uint64
	r               io.Reader
	buf             []byte
	unread          []byte // The part of buf that has been read but not consumed.
	Err             error
	zerosAfterError [512]byte
}

// NewSnapshotReader returns a SnapshotReader that reads from r.
func NewSnapshotReader(r io.Reader) *SnapshotReader {
	return &SnapshotReader{r: r, buf: make([]byte, snapshotBufferSize)}
}

// Fail sets Err to an error that wraps ErrInvalidSnapshot, unless Err is already set.
func (r *SnapshotReader) Fail(format string, args ...any) {
	if r.Err == nil {
		r.Err = fmt.Errorf("%w: %s", ErrInvalidSnapshot, fmt.Sprintf(format, args...))
	}
}

// Check calls Fail with the given reason unless ok is true.
func (r *SnapshotReader) Check(ok bool, reason string) {
	if !ok {
		r.failWith(reason)
	}
}

// failWith is separate from Check, so that the compiler inlines Check.
//
//go:noinline
func (r *SnapshotReader) failWith(reason string) { r.Fail("%s", reason) }

// Take consumes and returns the next n bytes, at most 512. They are valid until the next read.
func (r *SnapshotReader) Take(n int) []byte {
	if len(r.unread) < n {
		r.fill(n)
	}
	if r.Err != nil {
		return r.zerosAfterError[:n]
	}
	b := r.unread[:n]
	r.unread = r.unread[n:]
	return b
}

// fill reads until n bytes are buffered.
func (r *SnapshotReader) fill(n int) {
	have := copy(r.buf, r.unread)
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
	r.unread = r.buf[:have]
}

// U64 reads a little-endian 64-bit number.
func (r *SnapshotReader) U64() uint64 { return binary.LittleEndian.Uint64(r.Take(8)) }

// U64AtMost reads a 64-bit number and fails if it exceeds limit. The error message uses name to describe the
// number.
func (r *SnapshotReader) U64AtMost(limit uint64, name string) uint64 {
	v := r.U64()
	if v > limit {
		r.Fail("%s: %d exceeds the limit of %d", name, v, limit)
		return 0
	}
	return v
}

// Bytes reads n bytes into new memory. It grows the result gradually, so that a corrupt length fails before it uses
// much memory.
func (r *SnapshotReader) Bytes(n int) []byte {
	if n == 0 {
		return nil
	}
	all := make([]byte, 0, min(n, snapshotBufferSize))
	for len(all) < n && r.Err == nil {
		piece := r.Take(min(n-len(all), len(r.zerosAfterError)))
		all = append(all, piece...)
	}
	return all
}

// ExpectEOF fails if any input remains.
func (r *SnapshotReader) ExpectEOF() {
	if r.Err != nil {
		return
	}
	r.Check(len(r.unread) == 0, "trailing data")
	switch n, err := io.ReadFull(r.r, r.buf[:1]); {
	case n > 0:
		r.Fail("trailing data")
	case err != io.EOF:
		r.Err = fmt.Errorf("allocator: read snapshot: %w", err)
	}
}

// Uint64Bool writes a boolean as a 64-bit number that is 0 or 1.
func (w *SnapshotWriter) Uint64Bool(set bool) {
	if set {
		w.Uint64s(1)
	} else {
		w.Uint64s(0)
	}
}

// Uint64Bool reads a boolean that SnapshotWriter.Uint64Bool wrote.
func (r *SnapshotReader) Uint64Bool() bool { return r.U64AtMost(1, "flag") != 0 }

// U8 reads one byte.
func (r *SnapshotReader) U8() uint8 { return r.Take(1)[0] }

// U16 reads a little-endian 16-bit number.
func (r *SnapshotReader) U16() uint16 { return binary.LittleEndian.Uint16(r.Take(2)) }

// U32 reads a little-endian 32-bit number.
func (r *SnapshotReader) U32() uint32 { return binary.LittleEndian.Uint32(r.Take(4)) }

// Bytes16 reads 16 bytes, such as a key or a buyer hash.
func (r *SnapshotReader) Bytes16() [16]byte { return [16]byte(r.Take(16)) }

// Bits reads a byte of n booleans that SnapshotWriter.Bits wrote. It fails if a higher bit is set.
func (r *SnapshotReader) Bits(n int) byte {
	v := r.U8()
	r.Check(v>>n == 0, "unknown flag")
	return v
}

// Bits writes up to eight booleans as a byte, the first in the lowest bit.
func (w *SnapshotWriter) Bits(bits ...bool) {
	var v byte
	for i, bit := range bits {
		if bit {
			v |= 1 << i
		}
	}
	w.EnsureRoom(1)
	w.Buf = append(w.Buf, v)
}
