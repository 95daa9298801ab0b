package events

import "slices"

// Filter returns a changed copy of encoded entries, or the entries themselves if it changes nothing. It must keep the
// position of every event, and must not modify its argument.
type Filter func(entries []byte) []byte

// ApplyBefore filters the entries whose index is lower than before, and returns all entries.
func (f Filter) ApplyBefore(entries []byte, before uint64) []byte {
	earlier := Range{Next: before}.Select(entries)
	if len(earlier) == 0 {
		return entries
	}
	if len(earlier) == len(entries) {
		return f(earlier)
	}
	return slices.Concat(f(earlier), entries[len(earlier):])
}

// Rewrite filters the retained entries whose index is lower than before. The filter runs without a lock, so it does
// not delay Add.
func (l *Log) Rewrite(before uint64, filter Filter) {
	for from := uint64(0); ; {
		old, found := l.firstChunkFrom(from)
		if !found || old.firstIndex >= before {
			return
		}
		filtered := append(make([]byte, 0, cap(old.entries)), filter.ApplyBefore(old.entries, before)...)
		if l.replaceChunk(old, filtered) {
			from = old.firstIndex + 1
		}
	}
}

// firstChunkFrom returns the first chunk that starts at or after an index.
func (l *Log) firstChunkFrom(index uint64) (c chunk, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.chunks {
		if c.firstIndex >= index {
			return c, true
		}
	}
	return chunk{}, false
}

// replaceChunk replaces the entries of old, and keeps those that were appended since. It returns false if the chunk
// was evicted or replaced in the meantime.
func (l *Log) replaceChunk(old chunk, entries []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, c := range l.chunks {
		if &c.entries[0] == &old.entries[0] {
			entries = append(entries, c.entries[len(old.entries):]...)
			l.chunks[i].entries = entries
			l.bytes += cap(entries) - cap(c.entries)
			return true
		}
	}
	return false
}
