// Package events keeps what has changed in a shard lately, for readers who come back with the position
// where they were.
package events

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
	"sync"

	"stockade/allocator"
)

// Position is where a reader of a shard's events is: the next event that it gets. It follows from the
// log, so that it means the same on all replicas, and after their restarts. The zero Position is before
// everything: there a reader first gets the present state.
type Position struct {
	Index  uint64 `json:"Index"`  // of the log entry
	Number uint32 `json:"Number"` // of the event in the entry
}

// Now is where the next event will be.
var Now = Position{Index: math.MaxUint64}

// Before reports whether p is earlier than o, so that a reader there gets more events.
func (p Position) Before(o Position) bool {
	return p.Index < o.Index || p.Index == o.Index && p.Number < o.Number
}

// ErrGone: some events from the position on are not kept any more.
var ErrGone = errors.New("the requested events are no longer retained")

// chunkSize is about what one answer to a reader has, and how much is forgotten at once.
const chunkSize = 64 << 10

// FullPage is the size in bytes from which a result of Log.From may be followed by more events. A smaller result ends
// with the newest event.
const FullPage = 16 << 10

// Log has the newest events of a replica. One goroutine calls Add and Reset, which do nothing to a nil
// Log; readers may be many.
type Log struct {
	chunks int // how many are kept

	mu    sync.Mutex
	first uint64 // the events of all entries from this one on are here
	next  uint64 // the entry after the last one applied
	kept  []chunk
}

// chunk has the events of some entries, one after the other. It only grows, so that readers can have
// what is in it without a copy.
type chunk struct {
	first   uint64 // its first entry
	entries []byte
}

// NewLog makes the log of a replica that has applied nothing. It keeps about size bytes.
func NewLog(size int) *Log { return &Log{chunks: max(2, size/chunkSize), first: 1, next: 1} }

// Add notes that an entry was applied, and its encoded events, which it copies.
func (l *Log) Add(index uint64, events []byte) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next = index + 1
	if len(events) == 0 {
		return
	}
	size := entryHeader + len(events)
	if n := len(l.kept); n == 0 || cap(l.kept[n-1].entries)-len(l.kept[n-1].entries) < size {
		if n == l.chunks {
			l.first = l.kept[1].first
			l.kept = slices.Delete(l.kept, 0, 1)
		}
		l.kept = append(l.kept, chunk{index, make([]byte, 0, max(size, chunkSize))})
	}
	last := &l.kept[len(l.kept)-1]
	last.entries = AppendEntry(last.entries, Position{Index: index}, events)
	for buyer := range allocator.ErasedBuyers(events) {
		l.forget(buyer)
	}
}

// forget takes the id of a buyer out of all events, so that who reads them later does not hear of him. The caller holds mu.
func (l *Log) forget(buyer string) {
	for i, c := range l.kept {
		if !bytes.Contains(c.entries, []byte(buyer)) {
			continue
		}
		entries := make([]byte, 0, cap(c.entries)) // readers may have the old ones
		for rest := c.entries; len(rest) > 0; {
			end := entryHeader + binary.LittleEndian.Uint32(rest[12:])
			start := len(entries) + entryHeader
			entries = allocator.EventsWithout(append(entries, rest[:entryHeader]...), rest[entryHeader:end], buyer)
			binary.LittleEndian.PutUint32(entries[start-4:], uint32(len(entries)-start))
			rest = rest[end:]
		}
		l.kept[i].entries = entries
	}
}

// Reset forgets all events, because the state was replaced by one that has the entries before next.
func (l *Log) Reset(next uint64) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first, l.next, l.kept = next, next, nil
}

// From gives some events from a position on: entries for Read, which must not be changed, and the
// position behind them. Without entries there are none yet. A position that this replica has not reached
// stays as it is. If the events are no longer retained, it returns ErrGone and the oldest position that is.
func (l *Log) From(at Position) (entries []byte, next Position, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case at == Now:
		return nil, Position{Index: l.next}, nil
	case at.Index < l.first:
		return nil, Position{Index: l.first}, ErrGone
	case at.Index >= l.next:
		return nil, at, nil
	}
	later := sort.Search(len(l.kept), func(i int) bool { return l.kept[i].first > at.Index })
	for i := max(0, later-1); i < len(l.kept); i++ {
		if len(entries) >= FullPage {
			return entries, Position{Index: l.kept[i].first}, nil
		}
		more := skip(l.kept[i].entries, at.Index)
		if len(entries) == 0 {
			entries = more
		} else {
			entries = slices.Concat(entries, more)
		}
	}
	return entries, Position{Index: l.next}, nil
}

// Reached reports whether the replica has applied all entries before a position.
func (l *Log) Reached(at Position) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return at == Now || at.Index <= l.next
}

// The events of an entry follow the position of the first of them (8 and 4 bytes) and their length
// (4 bytes). All integers are little-endian.
const entryHeader = 8 + 4 + 4

// AppendEntry appends some events of an entry, the first of them at a position.
func AppendEntry(b []byte, at Position, events []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, at.Index)
	b = binary.LittleEndian.AppendUint32(b, at.Number)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(events)))
	return append(b, events...)
}

// skip leaves out the entries before one.
func skip(entries []byte, index uint64) []byte {
	for len(entries) > 0 && binary.LittleEndian.Uint64(entries) < index {
		entries = entries[entryHeader+binary.LittleEndian.Uint32(entries[12:]):]
	}
	return entries
}

// UnitChanges gives what has become of units in entries, and nothing else: see allocator.UnitChanges.
func UnitChanges(entries []byte) iter.Seq[allocator.UnitChange] {
	return func(yield func(allocator.UnitChange) bool) {
		for len(entries) >= entryHeader {
			end := entryHeader + uint64(binary.LittleEndian.Uint32(entries[12:]))
			if end > uint64(len(entries)) {
				return
			}
			for m := range allocator.UnitChanges(entries[entryHeader:end]) {
				if !yield(m) {
					return
				}
			}
			entries = entries[end:]
		}
	}
}

// Event is an event with its position.
type Event struct {
	At Position
	allocator.Event
}

// Read gives the events in entries, from a position on. It ends after an error: then the bytes are
// damaged.
func Read(entries []byte, from Position) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for len(entries) > 0 {
			if len(entries) < entryHeader || uint64(binary.LittleEndian.Uint32(entries[12:])) > uint64(len(entries)-entryHeader) {
				yield(Event{}, fmt.Errorf("%w: an entry is too short", allocator.ErrEvent))
				return
			}
			at := Position{binary.LittleEndian.Uint64(entries), binary.LittleEndian.Uint32(entries[8:])}
			end := entryHeader + int(binary.LittleEndian.Uint32(entries[12:]))
			for e, err := range allocator.DecodeEvents(entries[entryHeader:end]) {
				if !at.Before(from) && (e.Kind != 0 || err != nil) && !yield(Event{at, e}, err) || err != nil {
					return
				}
				at.Number++
			}
			entries = entries[end:]
		}
	}
}
