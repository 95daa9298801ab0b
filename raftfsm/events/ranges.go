package events

import "encoding/binary"

// Range identifies consecutive log entries, including those without events.
type Range struct {
	First uint64 // The index of the first entry.
	Next  uint64 // The index after the last entry.
}

// IsEmpty reports whether the range has no entries.
func (r Range) IsEmpty() bool { return r.First >= r.Next }

// Contains reports whether the range includes the entry at an index.
func (r Range) Contains(index uint64) bool { return r.First <= index && index < r.Next }

// Select returns the part of the encoded entries that lies in the range. The entries must be well-formed.
func (r Range) Select(entries []byte) []byte {
	entries = skipEntriesBefore(entries, r.First)
	end := len(entries) - len(skipEntriesBefore(entries, r.Next))
	return entries[:end:end]
}

// Covers reports whether the encoded entries are well-formed, in order and within the range. It does not decode their
// events.
func (r Range) Covers(entries []byte) bool {
	for len(entries) >= entryHeaderLen {
		index := binary.LittleEndian.Uint64(entries)
		end := entryHeaderLen + uint64(binary.LittleEndian.Uint32(entries[12:]))
		if !r.Contains(index) || end > uint64(len(entries)) {
			return false
		}
		r.First = index + 1
		entries = entries[end:]
	}
	return len(entries) == 0
}
