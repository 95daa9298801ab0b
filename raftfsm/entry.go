package raftfsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"stockade/allocator"
	"stockade/raftfsm/format"
)

// Each log entry begins with a head. All integers are little-endian.
//
//	0   kind      1 byte
//	1   format    1 byte, see package format
//	2   checksum  4 bytes, CRC-32C of all other bytes
//
// It has the same meaning in every format. So the checksum is verified before the format is used, and
// a damaged one is not reported as a newer one.
const (
	kindCommands = 0xE5
	kindOpening  = 0xE6 // commands too, the first of a leader's term
	kindRecord   = 0xEC // see Record
	kindRestore  = 0xED // see Restore

	entryChecksumAt = 2
	entryHeadLen    = 6
)

// An entry of commands is a batch under one stamp. After the head:
//
//	6   stamp     8 bytes, allocator.Millis
//	14  count     4 bytes
//	18  commands  count times: length (4 bytes, not 0), command
//
// The first one of a term has a kind of its own since format 4. There the ids of reservations leave out
// all that an earlier leader may have given: if a majority of the replicas came back from old copies of
// their disks, it gave some that the log does not know.
const (
	entryCountAt    = 14
	entryCommandsAt = 18
	entryPrefixLen  = 4 // length of one command

	openingFormat format.Version = 4
)

// ErrEntryDamaged: the bytes are not what was written. After this error, or format.ErrUnknown, the
// replica can't continue.
var ErrEntryDamaged = errors.New("log entry is corrupt")

// castagnoli has hardware support on common processors.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// EntryEncoder encodes log entries in a buffer that it reuses. Not safe for
// concurrent use. The zero value is ready for Begin.
type EntryEncoder struct {
	buf   []byte
	count uint32
}

// Begin starts an entry, and discards an unfinished one.
func (e *EntryEncoder) Begin(f format.Version, stamp allocator.Millis) {
	e.count = 0
	e.buf = appendHead(e.buf[:0], kindCommands, f)
	e.buf = binary.LittleEndian.AppendUint64(e.buf, uint64(stamp))
	e.buf = append(e.buf, 0, 0, 0, 0) // the count, set by Finish
}

// opening marks the entry as the first one of a term, if its format knows that.
func (e *EntryEncoder) opening() {
	if format.Version(e.buf[1]) >= openingFormat {
		e.buf[0] = kindOpening
	}
}

// Add appends a copy of a command of 1 to allocator.MaxCommandLen bytes.
func (e *EntryEncoder) Add(command []byte) {
	e.count++
	e.buf = binary.LittleEndian.AppendUint32(e.buf, uint32(len(command)))
	e.buf = append(e.buf, command...)
}

// Finish returns the entry in memory of its own, because Raft caches it and
// hands it to other goroutines.
func (e *EntryEncoder) Finish() []byte {
	entry := make([]byte, len(e.buf))
	copy(entry, e.buf)
	binary.LittleEndian.PutUint32(entry[entryCountAt:], e.count)
	return sealEntry(entry)
}

// appendHead begins an entry, which sealEntry ends.
func appendHead(b []byte, kind byte, f format.Version) []byte {
	return append(b, kind, byte(f), 0, 0, 0, 0)
}

// sealEntry sets the checksum.
func sealEntry(b []byte) []byte {
	binary.LittleEndian.PutUint32(b[entryChecksumAt:], entryChecksum(b))
	return b
}

// checkEntry verifies an entry's head, and with it all bytes. Errors wrap ErrEntryDamaged, or
// format.ErrUnknown if the format is newer than newest.
func checkEntry(b []byte, newest format.Version) error {
	if len(b) < entryHeadLen {
		return fmt.Errorf("%w: %d bytes is shorter than the %d-byte header", ErrEntryDamaged, len(b), entryHeadLen)
	}
	if want, got := binary.LittleEndian.Uint32(b[entryChecksumAt:]), entryChecksum(b); want != got {
		return fmt.Errorf("%w: checksum is %08x, computed %08x", ErrEntryDamaged, want, got)
	}
	return format.Version(b[1]).Check(newest)
}

// Entry is a decoded log entry. It points into the bytes it was decoded from.
type Entry struct {
	Stamp allocator.Millis
	Count int    // commands in the entry
	rest  []byte // commands not yet returned by Next
}

// EntryKind names what the data of a log entry are: the commands that DecodeEntry reads, or else.
func EntryKind(data []byte) string {
	switch {
	case isCommands(data):
		return "commands"
	case isRecord(data):
		return "record"
	}
	return "unknown"
}

func isCommands(entry []byte) bool {
	return len(entry) > 0 && (entry[0] == kindCommands || entry[0] == kindOpening)
}

// DecodeEntry verifies all of b first, so that a damaged entry is never applied
// in part. It allocates nothing, and the entry points into b. Errors wrap
// ErrEntryDamaged or format.ErrUnknown.
func DecodeEntry(b []byte) (Entry, error) {
	if err := checkEntry(b, format.Newest); err != nil {
		return Entry{}, err
	}
	return decodeCommands(b)
}

// decodeCommands decodes an entry that checkEntry has verified.
func decodeCommands(b []byte) (Entry, error) {
	if !isCommands(b) || len(b) < entryCommandsAt {
		return Entry{}, fmt.Errorf("%w: expected commands, found %d bytes of kind %#02x", ErrEntryDamaged, len(b), b[0])
	}
	e := Entry{
		Stamp: allocator.Millis(binary.LittleEndian.Uint64(b[entryHeadLen:])),
		rest:  b[entryCommandsAt:],
	}
	count := binary.LittleEndian.Uint32(b[entryCountAt:])
	if err := checkCommands(e.rest, count); err != nil {
		return Entry{}, err
	}
	e.Count = int(count)
	return e, nil
}

// Next returns the next command, and false after the last.
func (e *Entry) Next() ([]byte, bool) {
	if len(e.rest) == 0 {
		return nil, false
	}
	n := entryPrefixLen + int(binary.LittleEndian.Uint32(e.rest))
	command := e.rest[entryPrefixLen:n:n]
	e.rest = e.rest[n:]
	return command, true
}

// chunk appends the next commands to an empty list until it is full.
func (e *Entry) chunk(commands [][]byte) [][]byte {
	for len(commands) < cap(commands) {
		command, ok := e.Next()
		if !ok {
			break
		}
		commands = append(commands, command)
	}
	return commands
}

// checkCommands checks that there are exactly count commands of valid length,
// and nothing after them.
func checkCommands(b []byte, count uint32) error {
	for i := range count {
		if len(b) < entryPrefixLen {
			return fmt.Errorf("%w: truncated before command %d of %d", ErrEntryDamaged, i, count)
		}
		n := binary.LittleEndian.Uint32(b)
		b = b[entryPrefixLen:]
		if n == 0 || n > allocator.MaxCommandLen || int(n) > len(b) {
			return fmt.Errorf("%w: command %d of %d declares %d bytes, but only %d remain", ErrEntryDamaged, i, count, n, len(b))
		}
		b = b[n:]
	}
	if len(b) != 0 {
		return fmt.Errorf("%w: %d trailing bytes after %d commands", ErrEntryDamaged, len(b), count)
	}
	return nil
}

// entryChecksum covers everything but the checksum itself.
func entryChecksum(b []byte) uint32 {
	sum := crc32.Update(0, castagnoli, b[:entryChecksumAt])
	return crc32.Update(sum, castagnoli, b[entryHeadLen:])
}
