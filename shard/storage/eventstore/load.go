package eventstore

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"stockade/raftfsm/events"
	"stockade/shard/storage/wal"
)

// load reads the directory, and seals the segments that a crash has left open. The caller holds writing.
func (h *History) load() error {
	names, err := h.store.cfg.Files.List(h.cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var segments []*segment
	for _, name := range names {
		if s := parseSegmentName(name); s != nil {
			if err := h.loadSegment(s); err != nil {
				return err
			}
			h.lastNumber = max(h.lastNumber, s.number)
			segments = append(segments, s)
		}
	}
	for _, name := range names {
		var index uint64
		if _, err := fmt.Sscanf(name, expiredNameFormat, &index); err == nil {
			h.noteSavedExpiry(index)
		} else if name == rewriteName {
			h.obsoleteFiles = append(h.obsoleteFiles, name)
		}
	}
	h.mu.Lock()
	h.segments = slices.Clone(segments) // The loop below can delete from h.segments.
	h.expiredBefore = h.savedExpiry
	h.mu.Unlock()
	for _, s := range segments {
		if s.name != s.sealedName() {
			h.reportWrite(h.sealAfterCrash(s))
		}
	}
	h.reportWrite(h.expireBefore(h.savedExpiry))
	h.inferEviction()
	return nil
}

// loadSegment reads the size of a sealed segment, or the blocks of an open segment up to the first torn one. It omits
// the blocks that reach past the end of the Raft log, because other entries may take their indexes.
func (h *History) loadSegment(s *segment) error {
	isInLog := func(r events.Range) bool { return r.Next-1 <= h.cfg.ReplayUntil }
	if s.isSealed() && isInLog(s.Range) {
		return h.withFile(s.name, func(f wal.File) (err error) {
			s.size, err = f.Size()
			return err
		})
	}
	*s = segment{number: s.number, name: s.name}
	data, err := h.readFile(s.name)
	for b := range parseBlocks(data) {
		follows := int64(b.offset) == s.size && (s.size == 0 || b.First == s.Next)
		if !follows || !isInLog(b.Range) || !b.matchesChecksum() {
			break
		}
		s.extend(b.Range, b.unixMillis, len(b.encoded))
	}
	return err
}

// sealAfterCrash cuts the blocks that loadSegment has omitted, and seals the segment. The fsync is necessary because a
// killed process leaves its writes in the page cache.
func (h *History) sealAfterCrash(s *segment) error {
	if s.size == 0 {
		return h.deleteSegments(func(other *segment) bool { return other == s })
	}
	err := h.withFile(s.name, func(f wal.File) error { return errors.Join(f.Truncate(s.size), f.Sync()) })
	if err != nil {
		return err
	}
	return h.renameToSealed(s)
}
