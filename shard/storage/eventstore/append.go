package eventstore

import (
	"errors"
	"fmt"

	"stockade/internal/platform"
	"stockade/raftfsm/events"
	"stockade/shard/storage/wal"
)

// This file appends blocks to open segments. The callers of its functions hold History.writing.

// appender writes one open segment at a time. New events and backfilled events have separate appenders, because a
// segment covers consecutive entries.
type appender struct {
	segment *segment // nil if no segment is open.
	file    wal.File
	synced  *segment // The state of the segment at its last fsync.
}

func (a *appender) close() error {
	file := a.file
	*a = appender{}
	return file.Close()
}

// appendEntries writes the entries of a range as one block.
func (h *History) appendEntries(a *appender, r events.Range, unixMillis int64, entries []byte) error {
	if len(entries) > maxBlockEntriesBytes {
		return fmt.Errorf("the events of log entries %d to %d exceed %d bytes", r.First, r.Next-1, maxBlockEntriesBytes)
	}
	if s := a.segment; s != nil && (s.Next != r.First || h.store.isSegmentComplete(s, unixMillis)) {
		if err := h.seal(a); err != nil {
			return err
		}
	}
	if a.segment == nil {
		if err := h.createSegment(a); err != nil {
			return err
		}
	}
	s := a.segment
	encoded := appendBlock(nil, r, unixMillis, entries)
	if _, err := a.file.WriteAt(encoded, s.size); err != nil {
		return errors.Join(err, h.seal(a))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.size == 0 {
		h.segments = append(h.segments, s)
	}
	s.extend(r, unixMillis, len(encoded))
	return nil
}

// createSegment opens a new segment. The segment joins History.segments with its first block.
func (h *History) createSegment(a *appender) error {
	s := newOpenSegment(h.lastNumber + 1)
	if err := h.createFile(s.name); err != nil {
		return err
	}
	file, err := h.store.cfg.Files.Open(h.path(s.name))
	if err != nil {
		return err
	}
	h.lastNumber = s.number
	*a = appender{segment: s, file: file, synced: s.clone()}
	return nil
}

// syncFullPiece makes the open segment durable if at least platform.PieceBytes are not. A later fsync of the whole
// segment would delay those of the log.
//
// Call it once after all pending events are written. An fsync per piece would limit the rate on a slow disk, and events that
// leave the buffer before they are written are lost on every replica.
func (h *History) syncFullPiece(a *appender) error {
	if a.segment == nil || a.segment.size-a.synced.size < platform.PieceBytes {
		return nil
	}
	return h.syncSegment(a)
}

// syncSegment makes the open segment durable. A failed fsync can lose its data without a later error, so the segment
// is then cut back to the previous fsync and closed. The lost entries are written again if the buffer still has them.
func (h *History) syncSegment(a *appender) error {
	s := a.segment
	if s == nil || s.size == a.synced.size {
		return nil
	}
	err := a.file.Sync()
	if err == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		a.synced = s.clone()
		return nil
	}
	h.names.Lock() // No reader may use the blocks that are cut.
	h.mu.Lock()
	*s = *a.synced
	h.mu.Unlock()
	h.names.Unlock()
	return errors.Join(err, h.seal(a))
}

// seal makes the open segment durable, and closes it. It cuts the remains of a failed write.
func (h *History) seal(a *appender) error {
	if err := h.syncSegment(a); err != nil || a.segment == nil {
		return err
	}
	s := a.segment
	err := errors.Join(a.file.Truncate(s.size), a.close())
	if s.size == 0 {
		h.obsoleteFiles = append(h.obsoleteFiles, s.name)
		return errors.Join(err, h.deleteSegments(func(other *segment) bool { return other == s }))
	}
	notify(h.store.wake)
	return errors.Join(err, h.renameToSealed(s))
}
