package wal

import (
	"errors"
	"fmt"
	"slices"
)

// This file provides the unused segments to which the log switches.

const (
	// maxSpareSegments is the number of unused segments that are kept for reuse. Further ones are deleted.
	maxSpareSegments = 2

	// The creation of the next segment starts when the active one is 1/prepareDivisor full, so a node that has written
	// little has only one segment. The creation stops waiting for its pieces when the active segment is 1/hurryDivisor
	// full. A busy log would otherwise overtake it on a slow disk.
	prepareDivisor = 16
	hurryDivisor   = 2
)

// prepareNextSegment starts to create a segment in the background if the next rotation will need one. The result arrives
// on w.pendingSegment.
func (w *writer) prepareNextSegment() {
	wal := w.wal
	used, size := w.active.usedBytes, int64(wal.cfg.SegmentSize)
	wal.needsSegmentSoon.Store(used >= size/hurryDivisor)
	if len(w.spare) > 0 || w.pendingSegment != nil || used < size/prepareDivisor {
		return
	}
	w.lastFileNumber++
	file, created := w.lastFileNumber, make(chan *segment, 1)
	w.pendingSegment = created
	wal.done.Go(func() {
		s, err := w.createSegment(file)
		if err != nil { // awaitNewSegment tries again.
			wal.cfg.Logger.Error("cannot prepare the next segment of the write-ahead log; the node stops if the error recurs when it needs "+
				"that segment, so check the disk", "error", err)
		}
		created <- s
	})
}

// createSegment creates and opens a segment. It may run on any goroutine.
func (w *writer) createSegment(file uint32) (*segment, error) {
	wal := w.wal
	path := segmentPath(wal.cfg.Dir, file)
	hasTime := func() bool { return !wal.needsSegmentSoon.Load() && !wal.isClosing.Load() }
	if err := wal.cfg.Files.Create(path, int64(wal.cfg.SegmentSize), hasTime); err != nil {
		_ = wal.cfg.Files.Remove(path) // The remains would take the last space of a full disk. See also adoptSpares.
		return nil, fmt.Errorf("create %s: %w", path, err)
	}
	return w.openSegment(file)
}

// takeSpareSegment returns an unused segment. If there is none, it waits until one has been created.
func (w *writer) takeSpareSegment() (*segment, error) {
	wal := w.wal
	if n := len(w.spare); n > 0 {
		s := w.spare[n-1]
		w.spare = w.spare[:n-1]
		return s, nil
	}
	s, err := w.awaitNewSegment()
	if err != nil {
		return nil, err
	}
	wal.mu.Lock()
	defer wal.mu.Unlock()
	wal.segments[s.fileNumber] = s
	return s, nil
}

// awaitNewSegment returns the segment that prepareNextSegment has created, or else creates one. A failure in the
// background does not count, because it may be hours old, and a disk that was full then may have room now.
func (w *writer) awaitNewSegment() (*segment, error) {
	w.wal.needsSegmentSoon.Store(true)
	if w.pendingSegment != nil {
		created := <-w.pendingSegment
		w.pendingSegment = nil
		if created != nil {
			return created, nil
		}
	}
	w.lastFileNumber++
	return w.createSegment(w.lastFileNumber)
}

// recycleSegments keeps the freed segments as spares, up to maxSpareSegments, and deletes the rest. A snapshot can free
// dozens of segments at once, so they are deleted in the background. A segment that survives a crash becomes a spare.
func (w *writer) recycleSegments(free []*segment) {
	wal := w.wal
	kept := min(len(free), max(0, maxSpareSegments-len(w.spare)))
	w.spare = append(w.spare, free[:kept]...)
	if kept == len(free) {
		return
	}
	wal.done.Go(func() {
		for _, s := range free[kept:] {
			if err := wal.removeSegment(s); err != nil {
				wal.fail(fmt.Errorf("cannot delete a segment of the write-ahead log: %w. %s", err, failedWriteAdvice))
			}
		}
	})
}

// adoptSpares makes the spares of an earlier process safe to use, because that process may have been killed while it
// created one. A short segment is deleted, because it would grow with each append, which slows every fsync and fails on a
// full disk. A complete segment may still lack the fsync of its directory. The frame that lists the live segments must
// be durable.
func (w *writer) adoptSpares() error {
	wal := w.wal
	for i, s := range slices.Backward(w.spare) {
		size, err := s.Size()
		if err != nil {
			return err
		}
		if size >= int64(wal.cfg.SegmentSize) {
			continue
		}
		w.spare = slices.Delete(w.spare, i, i+1)
		if err := wal.removeSegment(s); err != nil {
			return err
		}
	}
	return wal.cfg.Files.SyncDir(wal.cfg.Dir)
}

func (wal *WAL) removeSegment(s *segment) error {
	wal.cfg.Watcher.Forget(s.path)
	return errors.Join(s.Close(), wal.cfg.Files.Remove(s.path))
}
