package raftfsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
)

// A snapshot is a header, frames with the allocator's own format inside, and an end frame. All
// integers are little-endian.
//
// Header:
//
//	0   magic       8 bytes, "STKDSNAP"
//	8   format      2 bytes, see package format
//	10  length      2 bytes, of the whole header
//	12  checksum    4 bytes, CRC-32C of the header without these four bytes
//	16  shard       2 bytes
//	18  index       8 bytes, of the last entry that is included
//	26  term        8 bytes, of that entry
//	34  stamp       8 bytes, the highest stamp applied
//	42  cluster id  1 byte length, then the id
//
// The first 16 bytes have the same meaning in every format; entry.go says why.
//
// Frame:
//
//	0   kind        1 byte: 1 data, 2 end, 3 the record: its revision (8 bytes) and content,
//	                4 the terms (since format 4), see Span
//	1   length      4 bytes, of the payload, at most maxFrame
//	5   checksum    4 bytes, CRC-32C of the frame's number (8 bytes, from 0),
//	                kind, length and payload
//	9   payload
//
// The number is not written: it makes a frame that is missing, doubled or out
// of order fail its checksum. The record comes first, if there is one, then the terms. The end frame's payload is the
// number of frames before it (8 bytes) and of bytes in them (8 bytes). Nothing follows it.
const (
	snapshotMagic       = "STKDSNAP"
	snapshotFixedLen    = 16
	snapshotChecksumAt  = 12
	snapshotClusterIDAt = 42

	// maxHeader limits the header of any format, whose length must be used before its checksum can
	// be verified.
	maxHeader = 512

	// MaxClusterIDLen bounds the cluster id in a snapshot; a UUID takes 36 bytes.
	MaxClusterIDLen = 64

	// maxFrame limits the memory for reading, and how much is read before damage is detected.
	maxFrame       = 1 << 20
	frameHeaderLen = 9
	frameData      = 1
	frameEnd       = 2
	frameRecord    = 3
	frameTerms     = 4
	endPayloadLen  = 16

	// writeFrame is the payload of frames written: large enough for few writes, small enough to
	// keep one in memory per replica.
	writeFrame = 256 << 10
)

// ErrSnapshotDamaged: a snapshot is corrupt or incomplete. It is wrapped with the position and the
// reason.
var ErrSnapshotDamaged = errors.New("snapshot is corrupt")

// SnapshotHeader identifies a snapshot.
type SnapshotHeader struct {
	Format    format.Version
	ClusterID string // 1 to MaxClusterIDLen bytes
	Shard     allocator.ShardID
	Index     uint64 // of the last entry included
	Term      uint64 // of that entry
	Stamp     allocator.Millis
	Record    Record // not in the header itself, nor is what follows
	Terms     Terms  // up to the last entry
}

// WriteSnapshot writes a snapshot of view and returns its size. It does not
// close w.
func WriteSnapshot(w io.Writer, h SnapshotHeader, view *ledger.View) (int64, error) {
	header, err := encodeHeader(h)
	if err != nil {
		return 0, err
	}
	if _, err := w.Write(header); err != nil {
		return 0, fmt.Errorf("write snapshot header: %w", err)
	}
	fw := newFrameWriter(w)
	if h.Record.Revision > 0 {
		if err := fw.record(h.Record); err != nil {
			return 0, fmt.Errorf("write snapshot: %w", err)
		}
	}
	if len(h.Terms) > 0 && h.Format >= termsFormat {
		if err := fw.terms(h.Terms); err != nil {
			return 0, fmt.Errorf("write snapshot: %w", err)
		}
	}
	if _, err := view.WriteTo(fw); err != nil {
		return 0, fmt.Errorf("write snapshot: %w", err)
	}
	if err := fw.finish(); err != nil {
		return 0, fmt.Errorf("write snapshot: %w", err)
	}
	return int64(len(header)) + fw.written, nil
}

// ReadSnapshot reads a whole snapshot and restores its state. It returns a state only if every byte
// and all invariants of the state are valid, and nothing follows the end. Its errors wrap
// ErrSnapshotDamaged or format.ErrUnknown; others come from r.
func ReadSnapshot(r io.Reader) (SnapshotHeader, *ledger.State, error) {
	return readSnapshot(r, format.Newest)
}

// readSnapshot is ReadSnapshot of a program that knows the formats up to newest.
func readSnapshot(r io.Reader, newest format.Version) (SnapshotHeader, *ledger.State, error) {
	src := &source{r: r}
	h, err := readHeader(src, newest)
	if err != nil {
		return SnapshotHeader{}, nil, err
	}
	frames := &frameReader{src: src}
	state, err := ledger.Restore(frames)
	if frames.err != nil {
		return SnapshotHeader{}, nil, frames.err // the cause of err
	}
	if err != nil {
		return SnapshotHeader{}, nil, fmt.Errorf("%w: at byte %d: restore state: %w", ErrSnapshotDamaged, src.offset, err)
	}
	if err := frames.expectEnd(); err != nil {
		return SnapshotHeader{}, nil, err
	}
	if state.Now() != h.Stamp {
		return SnapshotHeader{}, nil, fmt.Errorf("%w: the header has timestamp %d, but the state has %d", ErrSnapshotDamaged, h.Stamp, state.Now())
	}
	h.Record, h.Terms = frames.record, frames.terms
	return h, state, nil
}

// PeekSnapshot reads what comes before the state. The reader that it returns gives the whole snapshot,
// also after an error.
func PeekSnapshot(r io.Reader) (SnapshotHeader, io.Reader, error) {
	var read bytes.Buffer
	src := &source{r: io.TeeReader(r, &read)}
	h, err := readHeader(src, format.Newest)
	if err == nil {
		frames := &frameReader{src: src}
		err = frames.fill()
		h.Record, h.Terms = frames.record, frames.terms
	}
	return h, io.MultiReader(&read, r), err
}

// VerifySnapshot reads a whole snapshot and verifies its checksums. Unlike ReadSnapshot it takes no
// memory for a state, and does not look at what that has in it. Errors are those of ReadSnapshot.
func VerifySnapshot(r io.Reader) (SnapshotHeader, error) {
	src := &source{r: r}
	h, err := readHeader(src, format.Newest)
	if err == nil {
		_, err = io.Copy(io.Discard, &frameReader{src: src})
	}
	return h, err
}

func encodeHeader(h SnapshotHeader) ([]byte, error) {
	if h.ClusterID == "" || len(h.ClusterID) > MaxClusterIDLen {
		return nil, fmt.Errorf("write snapshot header: cluster ID has %d bytes, must have 1 to %d", len(h.ClusterID), MaxClusterIDLen)
	}
	size := snapshotClusterIDAt + 1 + len(h.ClusterID)
	b := make([]byte, 0, size)
	b = append(b, snapshotMagic...)
	b = binary.LittleEndian.AppendUint16(b, uint16(h.Format))
	b = binary.LittleEndian.AppendUint16(b, uint16(size))
	b = append(b, 0, 0, 0, 0) // the checksum
	b = binary.LittleEndian.AppendUint16(b, uint16(h.Shard))
	b = binary.LittleEndian.AppendUint64(b, h.Index)
	b = binary.LittleEndian.AppendUint64(b, h.Term)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.Stamp))
	b = append(b, byte(len(h.ClusterID)))
	b = append(b, h.ClusterID...)
	binary.LittleEndian.PutUint32(b[snapshotChecksumAt:], headerChecksum(b))
	return b, nil
}

func headerChecksum(b []byte) uint32 {
	sum := crc32.Update(0, castagnoli, b[:snapshotChecksumAt])
	return crc32.Update(sum, castagnoli, b[snapshotFixedLen:])
}

// readHeader reads and verifies the header.
func readHeader(src *source, newest format.Version) (SnapshotHeader, error) {
	var buf [maxHeader]byte
	fixed := buf[:snapshotFixedLen]
	if err := src.full(fixed, "header"); err != nil {
		return SnapshotHeader{}, err
	}
	if string(fixed[:len(snapshotMagic)]) != snapshotMagic {
		return SnapshotHeader{}, fmt.Errorf("%w: at byte 0: found %q, expected %q", ErrSnapshotDamaged, fixed[:len(snapshotMagic)], snapshotMagic)
	}
	size := int(binary.LittleEndian.Uint16(fixed[10:]))
	if size < snapshotFixedLen || size > maxHeader {
		return SnapshotHeader{}, fmt.Errorf("%w: at byte 10: invalid header length %d", ErrSnapshotDamaged, size)
	}
	if err := src.full(buf[snapshotFixedLen:size], "header"); err != nil {
		return SnapshotHeader{}, err
	}
	b := buf[:size]
	if want, got := binary.LittleEndian.Uint32(b[snapshotChecksumAt:]), headerChecksum(b); want != got {
		return SnapshotHeader{}, fmt.Errorf("%w: at byte %d: header checksum is %08x, computed %08x", ErrSnapshotDamaged, snapshotChecksumAt, want, got)
	}
	if err := snapshotFormat(b).Check(newest); err != nil {
		return SnapshotHeader{}, err
	}
	return decodeHeader(b)
}

// snapshotFormat is the format that a header names.
func snapshotFormat(header []byte) format.Version {
	return format.Version(min(binary.LittleEndian.Uint16(header[8:]), math.MaxUint8))
}

// decodeHeader decodes a header of a known format with a valid checksum.
func decodeHeader(b []byte) (SnapshotHeader, error) {
	if len(b) <= snapshotClusterIDAt {
		return SnapshotHeader{}, fmt.Errorf("%w: at byte 10: invalid header length %d", ErrSnapshotDamaged, len(b))
	}
	id := b[snapshotClusterIDAt+1:]
	if n := int(b[snapshotClusterIDAt]); n != len(id) || n == 0 || n > MaxClusterIDLen {
		return SnapshotHeader{}, fmt.Errorf("%w: at byte %d: cluster ID declares %d bytes, but the header has %d", ErrSnapshotDamaged, snapshotClusterIDAt, n, len(id))
	}
	return SnapshotHeader{
		Format:    snapshotFormat(b),
		ClusterID: string(id),
		Shard:     allocator.ShardID(binary.LittleEndian.Uint16(b[16:])),
		Index:     binary.LittleEndian.Uint64(b[18:]),
		Term:      binary.LittleEndian.Uint64(b[26:]),
		Stamp:     allocator.Millis(binary.LittleEndian.Uint64(b[34:])),
	}, nil
}
