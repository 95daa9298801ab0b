package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

const (
	frameHeaderLen = 16
	frameAlign     = 8

	// maxFrameLen limits the records of one frame, in bytes. It is far more than 16 replicas can append at once.
	maxFrameLen = 1 << 30

	recordKindEntry       = 1
	recordKindBounds      = 2
	recordKindSegmentList = 3

	// entryHeaderLen is the size of the fixed part of an entry record, after the prefix. The package comment
	// describes the format.
	entryHeaderLen  = 25
	entryPrefixLen  = 3 // kind and shard
	boundsRecordLen = 19
	checksumLen     = 4
	segmentRangeLen = 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// bounds holds the first and the last index of a log. Both are 0 if the log is empty.
type bounds struct{ first, last uint64 }

func (b bounds) len() uint64 {
	if b.first == 0 {
		return 0
	}
	return b.last - b.first + 1
}

func (b bounds) contains(index uint64) bool { return b.first <= index && index <= b.last && index > 0 }

// segmentRange identifies a segment file and the range of WAL positions that it holds. The end is 0 for the active
// segment.
type segmentRange struct {
	fileNumber uint32
	begin, end uint64
}

// newFrame resets b to an empty frame, with space reserved for the header.
func newFrame(b []byte) []byte { return append(b[:0], make([]byte, frameHeaderLen)...) }

// sealFrame pads a frame and fills in its header.
func sealFrame(b []byte, id []byte, position uint64) []byte {
	length := len(b) - frameHeaderLen
	for len(b)%frameAlign != 0 {
		b = append(b, 0)
	}
	binary.LittleEndian.PutUint32(b[4:], uint32(length))
	binary.LittleEndian.PutUint64(b[8:], position)
	binary.LittleEndian.PutUint32(b, frameChecksum(id, b))
	return b
}

func frameChecksum(id, frame []byte) uint32 {
	return crc32.Update(crc32.Checksum(id, castagnoli), castagnoli, frame[checksumLen:])
}

// decodeFrame returns the frame at the start of b and its position in the WAL. It returns false if b does not start
// with a complete frame that has a valid checksum.
func decodeFrame(b, id []byte) (frame []byte, position uint64, ok bool) {
	if len(b) < frameHeaderLen {
		return nil, 0, false
	}
	length := int64(binary.LittleEndian.Uint32(b[4:]))
	size := paddedFrameSize(length)
	if length > maxFrameLen || size > int64(len(b)) {
		return nil, 0, false
	}
	frame = b[:size]
	if binary.LittleEndian.Uint32(frame) != frameChecksum(id, frame) {
		return nil, 0, false
	}
	return frame, binary.LittleEndian.Uint64(frame[8:]), true
}

// paddedFrameSize returns the size of a frame whose records have the given length.
func paddedFrameSize(length int64) int64 {
	return (frameHeaderLen + length + frameAlign - 1) / frameAlign * frameAlign
}

// frameRecords returns the records of a frame, without the header and the padding.
func frameRecords(frame []byte) []byte {
	return frame[frameHeaderLen : frameHeaderLen+binary.LittleEndian.Uint32(frame[4:])]
}

// appendEntry appends an entry record to b. The entry's Extensions field must hold its checksum.
func appendEntry(b []byte, shard uint16, l *raft.Log) []byte {
	b = append(b, recordKindEntry)
	b = binary.LittleEndian.AppendUint16(b, shard)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(l.Data)))
	b = append(b, l.Extensions...)
	b = binary.LittleEndian.AppendUint64(b, l.Index)
	b = binary.LittleEndian.AppendUint64(b, l.Term)
	b = append(b, byte(l.Type))
	return append(b, l.Data...)
}

// decodeEntry decodes an entry record without its prefix into l, and verifies the checksum. The entry points into
// b.
func decodeEntry(b []byte, l *raft.Log) error {
	if len(b) < entryHeaderLen || int(binary.LittleEndian.Uint32(b)) != len(b)-entryHeaderLen {
		return errors.New("invalid entry length")
	}
	*l = raft.Log{
		Extensions: b[4:8:8], Index: binary.LittleEndian.Uint64(b[8:]), Term: binary.LittleEndian.Uint64(b[16:]),
		Type: raft.LogType(b[24]),
	}
	if len(b) > entryHeaderLen {
		l.Data = b[entryHeaderLen:]
	}
	return verifyEntry(l)
}

// verifyEntry checks an entry against the checksum that its leader computed.
func verifyEntry(l *raft.Log) error {
	switch {
	case len(l.Extensions) != checksumLen:
		return fmt.Errorf("entry %d has no checksum", l.Index)
	case binary.LittleEndian.Uint32(l.Extensions) != entryChecksum(l):
		return fmt.Errorf("checksum mismatch in entry %d", l.Index)
	}
	return nil
}

// entryChecksum computes the checksum of all fields that must be equal on all replicas. The leader computes it
// once, and every replica stores it with the entry.
func entryChecksum(l *raft.Log) uint32 {
	var head [17]byte
	binary.LittleEndian.PutUint64(head[0:], l.Index)
	binary.LittleEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	return crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, l.Data)
}

func appendBounds(b []byte, shard uint16, x bounds) []byte {
	b = append(b, recordKindBounds)
	b = binary.LittleEndian.AppendUint16(b, shard)
	b = binary.LittleEndian.AppendUint64(b, x.first)
	return binary.LittleEndian.AppendUint64(b, x.last)
}

func appendSegmentList(b []byte, all []segmentRange) []byte {
	b = append(b, recordKindSegmentList)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(all)))
	for _, s := range all {
		b = binary.LittleEndian.AppendUint32(b, s.fileNumber)
		b = binary.LittleEndian.AppendUint64(b, s.begin)
		b = binary.LittleEndian.AppendUint64(b, s.end)
	}
	return b
}

// recordVisitor receives the records of a frame from readRecords.
type recordVisitor interface {
	// entry receives the location of an entry. The offset is relative to the frame's records, and points past the
	// record's prefix.
	entry(shard uint16, index uint64, offset, size uint32)
	bounds(shard uint16, b bounds)
	segments(all []segmentRange)
}

var errMalformedRecord = errors.New("malformed record")

// readRecords decodes the records of a frame and passes them to visitor. The frame's checksum has already been
// verified, so an error means that the record was malformed when it was written.
func readRecords(b []byte, visitor recordVisitor) error {
	for at := 0; at < len(b); {
		rest := b[at:]
		size := recordLen(rest)
		if size == 0 || size > len(rest) {
			return errMalformedRecord
		}
		switch rest[0] {
		case recordKindEntry:
			shard := binary.LittleEndian.Uint16(rest[1:])
			index := binary.LittleEndian.Uint64(rest[entryPrefixLen+8:])
			visitor.entry(shard, index, uint32(at+entryPrefixLen), uint32(size-entryPrefixLen))
		case recordKindBounds:
			x := bounds{binary.LittleEndian.Uint64(rest[3:]), binary.LittleEndian.Uint64(rest[11:])}
			if x.first > x.last || x.first == 0 && x.last > 0 {
				return errMalformedRecord
			}
			visitor.bounds(binary.LittleEndian.Uint16(rest[1:]), x)
		case recordKindSegmentList:
			visitor.segments(decodeSegmentList(rest[3:size]))
		}
		at += size
	}
	return nil
}

// recordLen returns the length of the record at the start of b, or 0 if the record is invalid.
func recordLen(b []byte) int {
	switch {
	case b[0] == recordKindEntry && len(b) >= entryPrefixLen+entryHeaderLen:
		return entryPrefixLen + entryHeaderLen + int(binary.LittleEndian.Uint32(b[entryPrefixLen:]))
	case b[0] == recordKindBounds:
		return boundsRecordLen
	case b[0] == recordKindSegmentList && len(b) >= 3:
		return 3 + segmentRangeLen*int(binary.LittleEndian.Uint16(b[1:]))
	}
	return 0
}

func decodeSegmentList(b []byte) []segmentRange {
	all := make([]segmentRange, 0, len(b)/segmentRangeLen)
	for ; len(b) >= segmentRangeLen; b = b[segmentRangeLen:] {
		all = append(all, segmentRange{
			fileNumber: binary.LittleEndian.Uint32(b),
			begin:      binary.LittleEndian.Uint64(b[4:]),
			end:        binary.LittleEndian.Uint64(b[12:]),
		})
	}
	return all
}
