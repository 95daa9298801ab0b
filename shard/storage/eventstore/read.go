package eventstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"stockade/raftfsm/events"
	"stockade/shard/storage/wal"
)

// Page contains the events from a position up to Next.
type Page struct {
	Entries []byte // Pass the entries to events.Decode, and do not modify them.
	Next    events.Position
	// Time is when the newest of the events was first stored. For events from the buffer, it is the current time.
	Time time.Time
}

// MissingError means that a replica does not have the events at a position. It wraps events.ErrNotRetained.
type MissingError struct {
	// Expired is true if the replica has given up the events. It is false for a hole, which may still be filled.
	Expired bool
	// Next is the first later position that the replica can read. After expired events, it can also be the start of a hole.
	Next events.Position
}

func (e *MissingError) Error() string {
	if e.Expired {
		return fmt.Sprintf("the events before log entry %d have expired", e.Next.Index)
	}
	return fmt.Sprintf("the event history has a hole before log entry %d", e.Next.Index)
}

func (e *MissingError) Unwrap() error { return events.ErrNotRetained }

// errNotStored means that no segment has an entry.
var errNotStored = errors.New("the entry is not stored")

// Read returns a page of events from a position, like events.Log.EntriesFrom, but also reads the files. A page of less
// than events.FullPageBytes ends with the newest event or at a hole.
//
// The error is a *MissingError if the events have expired or are in a hole. Any other error is temporary.
func (h *History) Read(at events.Position) (Page, error) {
	page := Page{Next: at}
	for len(page.Entries) < events.FullPageBytes {
		more, err := h.readBuffer(page.Next)
		if err == nil {
			return page.followedBy(more), nil
		}
		more, err = h.readFiles(page.Next.Index)
		if errors.Is(err, errNotStored) && page.Next != at {
			break // The next call reports the hole.
		}
		if err != nil {
			return Page{}, h.explainMissing(at, err)
		}
		page = page.followedBy(more)
	}
	return page, nil
}

// ReadForBackfill is like Read, but its page never spans segments, so that Time is accurate for all its events. The
// size of the page does not show whether more events follow. It does not return expired events from the buffer,
// because the receiver would keep them for another retention period.
func (h *History) ReadForBackfill(at events.Position) (Page, error) {
	if first := h.firstUnexpired(); at.Index < first {
		return Page{}, &MissingError{Expired: true, Next: events.Position{Index: h.nextAvailable(first)}}
	}
	page, err := h.readFiles(at.Index)
	if err == nil {
		return page, nil
	}
	if page, err := h.readBuffer(at); err == nil {
		return page, nil
	}
	return Page{}, h.explainMissing(at, err)
}

// followedBy returns the events of both pages.
func (p Page) followedBy(more Page) Page {
	if len(p.Entries) > 0 {
		more.Entries = append(p.Entries, more.Entries...)
	}
	return more
}

// explainMissing converts errNotStored to a *MissingError, and returns other errors unchanged.
func (h *History) explainMissing(at events.Position, err error) error {
	if !errors.Is(err, errNotStored) {
		return err
	}
	missing := &MissingError{Next: events.Position{Index: h.nextAvailable(at.Index)}}
	keepsHistory := h.store.isTurnedOn() && h.cfg.Enabled()
	switch first := h.firstUnexpired(); {
	case !keepsHistory && h.usage().bytes == 0:
		missing.Expired = true
	case at.Index < first:
		missing.Expired = true
		missing.Next.Index = min(missing.Next.Index, first) // A hole may follow, which the reader must not skip.
	}
	return missing
}

func (h *History) readBuffer(at events.Position) (Page, error) {
	entries, next, err := h.cfg.Buffer.EntriesFrom(at)
	return Page{Entries: entries, Next: next, Time: h.store.cfg.Now()}, err
}

// readFiles returns a page from one segment, or errNotStored.
func (h *History) readFiles(index uint64) (Page, error) {
	if index < h.firstUnexpired() {
		return Page{}, errNotStored
	}
	for _, s := range h.segmentsWith(index) {
		page, err := h.readSegment(s, index)
		if err != nil {
			page, err = h.verifyAndRead(s, index)
		}
		if !errors.Is(err, errNotStored) {
			return page, err
		}
	}
	return Page{}, errNotStored
}

// verifyAndRead is like readSegment, but verifies the segment if necessary. Decoding every block is slow, so it is
// reserved for a segment that fails a read although its checksums were verified.
func (h *History) verifyAndRead(s *segment, index uint64) (Page, error) {
	_ = h.store.verifying.acquire(context.Background()) // It cannot fail without a deadline.
	defer h.store.verifying.release()
	page, err := h.readSegment(s, index) // Another reader may have verified the segment in the meantime.
	for _, isIntact := range []func(block) bool{block.matchesChecksum, block.isDecodable} {
		if err == nil || !h.current(s).has(index) {
			break
		}
		if err := h.verify(s, isIntact); err != nil {
			return Page{}, err
		}
		page, err = h.readSegment(s, index)
	}
	return page, err
}

// segmentsWith returns the segments that store an entry, as far as is known.
func (h *History) segmentsWith(index uint64) (found []*segment) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.segments {
		if s.has(index) {
			found = append(found, s)
		}
	}
	return found
}

// current returns a copy of a segment that can be used without a lock.
func (h *History) current(s *segment) *segment {
	h.mu.Lock()
	defer h.mu.Unlock()
	return s.clone()
}

// readSegment returns a page from a segment. It returns errNotStored if the segment has not been verified, if its file
// is missing, or if the block of the entry is corrupt.
func (h *History) readSegment(s *segment, index uint64) (Page, error) {
	h.names.RLock()
	defer h.names.RUnlock()
	s = h.current(s)
	if s.marks == nil || !s.has(index) {
		return Page{}, errNotStored
	}
	offset, length := s.locate(index)
	data := make([]byte, min(length, maxFileBytes))
	err := h.withFile(s.name, func(f wal.File) error {
		_, _ = f.ReadAt(data, offset) // The checksums reveal the parts that could not be read.
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return Page{}, errNotStored
	}
	if err != nil {
		return Page{}, err
	}
	return decodePage(data, index)
}

// decodePage returns a page from the blocks in data that starts with the entry at an index, or errNotStored.
func decodePage(data []byte, index uint64) (Page, error) {
	page := Page{Next: events.Position{Index: index}}
	for b := range parseBlocks(data) {
		if b.Next <= index {
			continue
		}
		if !b.Contains(page.Next.Index) || len(page.Entries) >= events.FullPageBytes {
			break
		}
		entries, ok := b.decode()
		if !ok {
			break
		}
		page = page.followedBy(Page{
			Entries: events.Range{First: index, Next: b.Next}.Select(entries),
			Next:    events.Position{Index: b.Next},
			Time:    time.UnixMilli(b.unixMillis),
		})
	}
	if page.Next.Index == index {
		return Page{}, errNotStored
	}
	return page, nil
}

// verify reads a whole segment to locate its blocks. The blocks that are not intact become holes.
func (h *History) verify(s *segment, isIntact func(block) bool) error {
	h.names.RLock()
	defer h.names.RUnlock()
	before := h.current(s)
	data, err := h.readFile(before.name)
	if err != nil {
		return err
	}
	verified := before.withContent(data, isIntact)
	h.mu.Lock()
	// The result is obsolete if a block was appended or the segment was deleted.
	unchanged := s.size == before.size && slices.Contains(h.segments, s)
	if unchanged {
		s.stored = verified.stored
		s.marks = verified.marks
	}
	h.mu.Unlock()
	if unchanged && !slices.Equal(verified.stored, before.stored) {
		h.cfg.Log.Warn("a segment of the event history is corrupt; its missing events are copied from other replicas",
			"file", h.path(before.name))
	}
	return nil
}
