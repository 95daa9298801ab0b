// Package events keeps the most recent events of a shard's replica in memory. A reader fetches them by position,
// and can resume from the position where it stopped.
package events

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
	"sync"
	"time"

	"stockade/allocator"
)

// Position identifies the next event that a reader of a shard's events will receive. It is derived from the Raft
// log, so it has the same meaning on all replicas and after restarts. The zero Position precedes all events. A
// reader that starts there first receives the current state.
type Position struct {
	Index         uint64 `json:"Index"`  // The index of the log entry.
	NumberInEntry uint32 `json:"Number"` // The number of the event within that entry, from zero.
}

// EndOfLog is a special position that stands for the next event that will be emitted.
var EndOfLog = Position{Index: math.MaxUint64}

// Before reports whether p is earlier than o.
func (p Position) Before(o Position) bool {
	return p.Index < o.Index || p.Index == o.Index && p.NumberInEntry < o.NumberInEntry
}

// ErrNotRetained means that some events at or after the requested position have been evicted.
var ErrNotRetained = errors.New("the requested events are no longer retained")

// chunkSize is the unit in which events are evicted. It is also the approximate size of one response to a reader.
// An entry with more events than that gets a larger chunk.
const chunkSize = 64 << 10

// FullPageBytes is the size from which a result of Log.EntriesFrom may be followed by more events. A smaller result
// ends with the newest event.
const FullPageBytes = 16 << 10

// Log is a bounded buffer of a replica's most recent events. Only one goroutine may call Add and Reset, which do
// nothing on a nil Log. Any number of goroutines may read concurrently.
type Log struct {
	// Erasures contains the erasures among the added events. EntriesFrom applies them.
	Erasures Erasures

	maxBytes   int                // The capacity of the chunks to retain.
	onNewChunk func(index uint64) // See OnNewChunk.

	mu         sync.Mutex
	startIndex uint64 // See StartOver.
	firstIndex uint64 // The events of all entries from this index on are retained.
	nextIndex  uint64 // The index after the last applied entry.
	chunks     []chunk
	bytes      int // The total capacity of the chunks.

	newestIndex uint64        // The index of the last entry that had events.
	changed     chan struct{} // It is closed when events are added or discarded. It is nil until a reader waits.
}

// chunk contains the encoded events of consecutive log entries. It is append-only, so that readers can use its
// contents without copying them.
type chunk struct {
	firstIndex uint64 // The index of the chunk's first entry.
	entries    []byte
}

// minChunks is the number of chunks that are retained regardless of their size. A reader then has some time to fetch
// even an entry that is larger than the whole log.
const minChunks = 2

// NewLog returns the event log for a replica that has applied nothing. It retains about size bytes of events.
func NewLog(size int) *Log {
	return &Log{maxBytes: size, firstIndex: 1, nextIndex: 1}
}

// OnNewChunk makes Add call f after it has started a chunk with the entry at an index. The previous chunk is retained
// at least until f returns. Call OnNewChunk before the first Add.
func (l *Log) OnNewChunk(f func(index uint64)) { l.onNewChunk = f }

// Add records that the entry at an index was applied, and stores a copy of its encoded events.
func (l *Log) Add(index uint64, events []byte) {
	if l == nil {
		return
	}
	l.Erasures.record(index, events)
	if startedChunk := l.add(index, events); startedChunk && l.onNewChunk != nil {
		l.onNewChunk(index)
	}
}

func (l *Log) add(index uint64, events []byte) (startedChunk bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nextIndex = index + 1
	if len(events) == 0 {
		return false
	}
	l.newestIndex = index
	l.wakeReaders()
	size := entryHeaderLen + len(events)
	if n := len(l.chunks); n == 0 || cap(l.chunks[n-1].entries)-len(l.chunks[n-1].entries) < size {
		l.addChunk(index, max(size, chunkSize))
		startedChunk = true
	}
	last := &l.chunks[len(l.chunks)-1]
	last.entries = AppendEntry(last.entries, Position{Index: index}, events)
	return startedChunk
}

// addChunk appends an empty chunk, and evicts the oldest chunks that no longer fit. The caller holds mu.
func (l *Log) addChunk(firstIndex uint64, capacity int) {
	l.chunks = append(l.chunks, chunk{firstIndex, make([]byte, 0, capacity)})
	l.bytes += capacity
	for l.bytes > l.maxBytes && len(l.chunks) > minChunks {
		l.bytes -= cap(l.chunks[0].entries)
		l.firstIndex = l.chunks[1].firstIndex
		l.chunks = slices.Delete(l.chunks, 0, 1)
	}
}

// MemoryBytes returns the memory that the retained events use.
func (l *Log) MemoryBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(l.bytes)
}

// Reset discards all events. Call it when the state is replaced by one that includes all entries before the index
// next.
func (l *Log) Reset(next uint64) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.firstIndex = next
	l.nextIndex = next
	l.chunks = nil
	l.bytes = 0
	l.newestIndex = 0
	l.wakeReaders()
}

// Install is like Reset, but also replaces the erasures with those of a snapshot. It discards the events first, so that
// they are never read without their erasures. It advances last, so that the new erasures apply from then on.
func (l *Log) Install(next uint64, erasures ErasureList) {
	l.Reset(l.Retained().Next)
	l.Erasures.Replace(erasures)
	l.Reset(next)
}

// StartOver is like Reset, but also declares that the events before the index next do not lead to the new state. The
// event history then discards them too. Call it when the state is replaced by a backup.
func (l *Log) StartOver(next uint64) {
	if l == nil {
		return
	}
	l.mu.Lock()
	l.startIndex = next
	l.mu.Unlock()
	l.Reset(next)
}

// StartIndex returns the argument of the last call of StartOver, or zero.
func (l *Log) StartIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.startIndex
}

// Retained returns the range of entries whose events are retained.
func (l *Log) Retained() Range {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Range{First: l.firstIndex, Next: l.nextIndex}
}

// EntriesFrom returns a page of encoded entries starting at a position, and the position after them. Pass the
// entries to Decode, and do not modify them.
//
// The page is empty if there are no new events. A position that this replica has not reached is returned unchanged.
// If the events have been evicted, EntriesFrom returns ErrNotRetained and the oldest retained position.
func (l *Log) EntriesFrom(at Position) (entries []byte, next Position, err error) {
	entries, next, err = l.unfilteredEntriesFrom(at)
	return l.Erasures.Filter(entries), next, err
}

func (l *Log) unfilteredEntriesFrom(at Position) (entries []byte, next Position, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case at == EndOfLog:
		return nil, Position{Index: l.nextIndex}, nil
	case at.Index < l.firstIndex:
		return nil, Position{Index: l.firstIndex}, ErrNotRetained
	case at.Index >= l.nextIndex:
		return nil, at, nil
	}
	later := sort.Search(len(l.chunks), func(i int) bool { return l.chunks[i].firstIndex > at.Index })
	for i := max(0, later-1); i < len(l.chunks); i++ {
		if len(entries) >= FullPageBytes {
			return entries, Position{Index: l.chunks[i].firstIndex}, nil
		}
		more := skipEntriesBefore(l.chunks[i].entries, at.Index)
		if len(entries) == 0 {
			entries = more
		} else {
			entries = slices.Concat(entries, more)
		}
	}
	return entries, Position{Index: l.nextIndex}, nil
}

// AwaitEvents waits up to limit for an entry with events at or after a position. It also returns if such events may have
// been discarded, or if ctx ends.
func (l *Log) AwaitEvents(ctx context.Context, at Position, limit time.Duration) {
	l.mu.Lock()
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	changed := l.changed
	mayHaveEvents := at.Index <= l.newestIndex || at.Index < l.firstIndex
	l.mu.Unlock()
	if mayHaveEvents {
		return
	}
	select {
	case <-changed:
	case <-time.After(limit):
	case <-ctx.Done():
	}
}

// wakeReaders ends the calls of AwaitEvents. The caller holds mu.
func (l *Log) wakeReaders() {
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// HasReached reports whether the replica has applied all entries before a position.
func (l *Log) HasReached(at Position) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return at == EndOfLog || at.Index <= l.nextIndex
}

// entryHeaderLen is the length of the header that precedes the events of one log entry. The header contains the
// position of the first event (8 and 4 bytes) and the length of the events (4 bytes). All integers are
// little-endian.
const entryHeaderLen = 8 + 4 + 4

// AppendEntry appends encoded events of one log entry to b, with a header. The argument at is the position of the
// first event.
func AppendEntry(b []byte, at Position, events []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, at.Index)
	b = binary.LittleEndian.AppendUint32(b, at.NumberInEntry)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(events)))
	return append(b, events...)
}

// skipEntriesBefore returns the encoded entries without those whose index is lower than index.
func skipEntriesBefore(entries []byte, index uint64) []byte {
	for len(entries) > 0 && binary.LittleEndian.Uint64(entries) < index {
		entries = entries[entryHeaderLen+binary.LittleEndian.Uint32(entries[12:]):]
	}
	return entries
}

// UnitChanges iterates over the unit changes in encoded entries, without decoding the events. See
// allocator.UnitChanges.
func UnitChanges(entries []byte) iter.Seq[allocator.UnitChange] {
	return func(yield func(allocator.UnitChange) bool) {
		for len(entries) >= entryHeaderLen {
			end := entryHeaderLen + uint64(binary.LittleEndian.Uint32(entries[12:]))
			if end > uint64(len(entries)) {
				return
			}
			for m := range allocator.UnitChanges(entries[entryHeaderLen:end]) {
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
	Position Position
	allocator.Event
}

// Decode iterates over the events in encoded entries, starting at the position from. It skips events of unknown
// kinds. The iteration ends after the first error, which means that the data is corrupt.
func Decode(entries []byte, from Position) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for len(entries) > 0 {
			if len(entries) < entryHeaderLen ||
				uint64(binary.LittleEndian.Uint32(entries[12:])) > uint64(len(entries)-entryHeaderLen) {
				yield(Event{}, fmt.Errorf("%w: an entry is too short", allocator.ErrMalformedEvent))
				return
			}
			at := Position{binary.LittleEndian.Uint64(entries), binary.LittleEndian.Uint32(entries[8:])}
			end := entryHeaderLen + int(binary.LittleEndian.Uint32(entries[12:]))
			for e, err := range allocator.DecodeEvents(entries[entryHeaderLen:end]) {
				wanted := !at.Before(from) && (e.Kind != 0 || err != nil)
				if wanted && !yield(Event{at, e}, err) {
					return
				}
				if err != nil {
					return
				}
				at.NumberInEntry++
			}
			entries = entries[end:]
		}
	}
}
