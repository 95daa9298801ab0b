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

	// sparseShare: if less than this part of a segment is live, it is copied to free the segment.
	// This limits both wasted space (to four times the live data) and copying.
	sparseShare = 4

	// maxSpare is how many unused segments are kept; more are removed after a peak.
	maxSpare = 2
)

func segmentPath(dir string, file uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%06d%s", file, segmentSuffix))
}

// segmentFile is the number in a segment's name.
func segmentFile(name string) (file uint32, ok bool) {
	digits, ok := strings.CutSuffix(name, segmentSuffix)
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil
}

type madeSegment struct {
	*segment
	err error
}

// makeSegment creates a segment in the background.
func (w *writer) makeSegment() {
	j := w.journal
	w.lastFile++
	file, made := w.lastFile, make(chan madeSegment, 1)
	w.made = made
	j.done.Go(func() {
		s, err := w.openSegment(file, true)
		made <- madeSegment{s, err}
	})
}

func (w *writer) openSegment(file uint32, create bool) (*segment, error) {
	j := w.journal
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
	return &segment{span: span{file: file}, File: f, path: path}, nil
}

// rotate continues in another segment. Segments without live data are left out of its list, and can
// be reused from the next rotation on.
func (w *writer) rotate() error {
	next, err := w.takeSpare()
	if err != nil {
		return err
	}
	w.newest.end = w.position
	frame, free := w.firstFrame(next)
	next.begin, next.end, next.used = w.position, 0, 0
	w.sealed = append(w.sealed, w.newest)
	w.newest = next
	if err := w.writeFrame(frame); err != nil {
		return err
	}
	if err := w.retire(free); err != nil {
		return err
	}
	if len(w.spare) == 0 && w.made == nil {
		w.makeSegment()
	}
	return w.copySparse()
}

func (w *writer) retire(free []*segment) error {
	j := w.journal
	for _, s := range free {
		if len(w.spare) < maxSpare {
			w.spare = append(w.spare, s)
			continue
		}
		if err := errors.Join(s.Close(), j.cfg.Files.Remove(s.path)); err != nil {
			return err
		}
	}
	return nil
}

// copySparse copies the live entries of the segment with the least live data, if that is little.
func (w *writer) copySparse() error {
	j := w.journal
	from, copies := w.sparsest()
	for i := range copies {
		c := &copies[i]
		if err := read(from, c.was, c.entry); err != nil {
			return j.damage(from.path, int64(c.was.offset), "cannot read entry %d of shard %d: %v", c.index, c.log.shard, err)
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	b := j.next
	for _, c := range copies {
		if !c.log.now.has(c.index) || c.log.places[c.index-c.log.now.first] != c.was {
			continue // deleted meanwhile
		}
		c.offset = uint32(len(b.frame)) + entryPrefix
		b.frame = appendEntry(b.frame, c.log.shard, c.entry)
		c.entry = nil
		b.entries = append(b.entries, c)
	}
	return nil
}

// sparsest returns the segment with the least live data, and its live entries; none if that is too
// much to copy.
func (w *writer) sparsest() (from *segment, copies []placed) {
	j := w.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range w.sealed {
		if s.live > 0 && (from == nil || s.live < from.live) {
			from = s
		}
	}
	if from == nil || from.live > int64(j.cfg.SegmentSize)/sparseShare {
		return nil, nil
	}
	for _, l := range j.logs {
		for i, p := range l.places {
			if p.file == from.file {
				copies = append(copies, placed{log: l, index: l.now.first + uint64(i), entry: new(raft.Log), was: p, size: p.size})
			}
		}
	}
	return from, copies
}

// takeSpare returns an unused segment.
func (w *writer) takeSpare() (*segment, error) {
	j := w.journal
	if n := len(w.spare); n > 0 {
		s := w.spare[n-1]
		w.spare = w.spare[:n-1]
		return s, nil
	}
	if w.made == nil {
		w.makeSegment()
	}
	made := <-w.made
	w.made = nil
	if made.err != nil {
		return nil, made.err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.segments[made.file] = made.segment
	return made.segment, nil
}

// firstFrame is the first frame of the segment next. It also returns the segments left out of the
// list. The previous newest segment stays until the next rotation, because the deletion of its
// entries may not be on disk yet.
func (w *writer) firstFrame(next *segment) (frame []byte, free []*segment) {
	j := w.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	var named []span
	w.sealed = slices.DeleteFunc(w.sealed, func(s *segment) bool {
		if s.live == 0 {
			free = append(free, s)
			return true
		}
		named = append(named, s.span)
		return false
	})
	named = append(named, w.newest.span, span{file: next.file, begin: w.position})
	frame = appendSegments(newFrame(nil), named)
	for _, l := range j.logs {
		frame = appendBounds(frame, l.shard, l.durable)
	}
	return frame, free
}
