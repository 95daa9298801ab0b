package wal

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

const (
	segmentSuffix = ".log"

	// sparseDivisor: if less than this part of a segment is live, it is copied to free the segment.
	// This limits both wasted space (to four times the live data) and copying.
	sparseDivisor = 4

	// maxSpareSegments is how many unused segments are kept; more are removed after a peak.
	maxSpareSegments = 2
)

func segmentPath(dir string, file uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%06d%s", file, segmentSuffix))
}

// parseSegmentName is the number in a segment's name.
func parseSegmentName(name string) (file uint32, ok bool) {
	digits, ok := strings.CutSuffix(name, segmentSuffix)
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil
}

type segmentResult struct {
	*segment
	err error
}

// createSegmentAsync creates a segment in the background.
func (w *writer) createSegmentAsync() {
	j := w.wal
	w.lastFile++
	file, created := w.lastFile, make(chan segmentResult, 1)
	w.pendingSegment = created
	j.done.Go(func() {
		s, err := w.openSegment(file, true)
		created <- segmentResult{s, err}
	})
}

func (w *writer) openSegment(file uint32, create bool) (*segment, error) {
	j := w.wal
	path := segmentPath(j.cfg.Dir, file)
	if create {
		if err := j.cfg.Files.Create(path, int64(j.cfg.SegmentSize)); err != nil {
			return nil, fmt.Errorf("create %s: %w", path, err)
		}
	}
	f, err := j.cfg.Files.Open(path)
	if err != nil {
		return nil, err
	}
	return &segment{segmentRange: segmentRange{file: file}, File: f, path: path}, nil
}

// rotate continues in another segment. Segments without live data are left out of its list, and can
// be reused from the next rotation on.
func (w *writer) rotate() error {
	next, err := w.takeSpareSegment()
	if err != nil {
		return err
	}
	w.active.end = w.position
	frame, free := w.buildFirstFrame(next)
	next.begin, next.end, next.usedBytes = w.position, 0, 0
	w.sealed = append(w.sealed, w.active)
	w.active = next
	if err := w.writeFrame(frame); err != nil {
		return err
	}
	if err := w.recycleSegments(free); err != nil {
		return err
	}
	if len(w.spare) == 0 && w.pendingSegment == nil {
		w.createSegmentAsync()
	}
	return w.compactSparsestSegment()
}

func (w *writer) recycleSegments(free []*segment) error {
	j := w.wal
	for _, s := range free {
		if len(w.spare) < maxSpareSegments {
			w.spare = append(w.spare, s)
			continue
		}
		if err := errors.Join(s.Close(), j.cfg.Files.Remove(s.path)); err != nil {
			return err
		}
	}
	return nil
}

// compactSparsestSegment copies the live entries of the segment with the least live data, if that is little.
func (w *writer) compactSparsestSegment() error {
	j := w.wal
	from, copies := w.sparsestSegment()
	for i := range copies {
		c := &copies[i]
		if err := readEntry(from, c.copiedFrom, c.entry); err != nil {
			return j.damageError(from.path, int64(c.copiedFrom.offset), "cannot read entry %d of shard %d: %v", c.index, c.log.shard, err)
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	b := j.nextBatch
	for _, c := range copies {
		if !c.log.current.contains(c.index) || c.log.extents[c.index-c.log.current.first] != c.copiedFrom {
			continue // deleted meanwhile
		}
		c.offset = uint32(len(b.frame)) + entryPrefixLen
		b.frame = appendEntry(b.frame, c.log.shard, c.entry)
		c.entry = nil
		b.entries = append(b.entries, c)
	}
	return nil
}

// sparsestSegment returns the segment with the least live data, and its live entries; none if that is too
// much to copy.
func (w *writer) sparsestSegment() (from *segment, copies []batchEntry) {
	j := w.wal
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range w.sealed {
		if s.liveBytes > 0 && (from == nil || s.liveBytes < from.liveBytes) {
			from = s
		}
	}
	if from == nil || from.liveBytes > int64(j.cfg.SegmentSize)/sparseDivisor {
		return nil, nil
	}
	for _, l := range j.logs {
		for i, p := range l.extents {
			if p.file == from.file {
				copies = append(copies, batchEntry{log: l, index: l.current.first + uint64(i), entry: new(raft.Log), copiedFrom: p, size: p.size})
			}
		}
	}
	return from, copies
}

// takeSpareSegment returns an unused segment.
func (w *writer) takeSpareSegment() (*segment, error) {
	j := w.wal
	if n := len(w.spare); n > 0 {
		s := w.spare[n-1]
		w.spare = w.spare[:n-1]
		return s, nil
	}
	if w.pendingSegment == nil {
		w.createSegmentAsync()
	}
	created := <-w.pendingSegment
	w.pendingSegment = nil
	if created.err != nil {
		return nil, created.err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.segments[created.file] = created.segment
	return created.segment, nil
}

// buildFirstFrame is the first frame of the segment next. It also returns the segments left out of the
// list. The previous newest segment stays until the next rotation, because the deletion of its
// entries may not be on disk yet.
func (w *writer) buildFirstFrame(next *segment) (frame []byte, free []*segment) {
	j := w.wal
	j.mu.Lock()
	defer j.mu.Unlock()
	var liveSegments []segmentRange
	w.sealed = slices.DeleteFunc(w.sealed, func(s *segment) bool {
		if s.liveBytes == 0 {
			free = append(free, s)
			return true
		}
		liveSegments = append(liveSegments, s.segmentRange)
		return false
	})
	liveSegments = append(liveSegments, w.active.segmentRange, segmentRange{file: next.file, begin: w.position})
	frame = appendSegments(newFrame(nil), liveSegments)
	for _, l := range j.logs {
		frame = appendBounds(frame, l.shard, l.durable)
	}
	return frame, free
}
