package wal

import (
	"encoding/binary"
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

	// sparseDivisor defines when a segment is sparse. If at most 1/sparseDivisor of a segment is live, its entries
	// are copied so that the segment can be reused. This limits both the wasted space (to four times the live data)
	// and the amount of copying.
	sparseDivisor = 4

	// maxSpareSegments is the number of unused segments that are kept for reuse. Further ones are deleted.
	maxSpareSegments = 2

	// endMarkLen is the space that a segment keeps for its end mark. A segment that grew would fail on a full disk.
	endMarkLen = 16
)

func segmentPath(dir string, file uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%06d%s", file, segmentSuffix))
}

// parseSegmentName returns the file number in a segment's file name. It returns false for other files.
func parseSegmentName(name string) (file uint32, ok bool) {
	digits, ok := strings.CutSuffix(name, segmentSuffix)
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil
}

// segmentResult is the result of creating a segment in the background.
type segmentResult struct {
	*segment
	err error
}

// createSegmentAsync starts to create a segment in the background. The result arrives on w.pendingSegment.
func (w *writer) createSegmentAsync() {
	wal := w.wal
	w.lastFileNumber++
	file, created := w.lastFileNumber, make(chan segmentResult, 1)
	w.pendingSegment = created
	wal.done.Go(func() {
		s, err := w.openSegment(file, true)
		created <- segmentResult{s, err}
	})
}

func (w *writer) openSegment(file uint32, create bool) (*segment, error) {
	wal := w.wal
	path := segmentPath(wal.cfg.Dir, file)
	if create {
		if err := wal.cfg.Files.Create(path, int64(wal.cfg.SegmentSize)); err != nil {
			return nil, fmt.Errorf("create %s: %w", path, err)
		}
	}
	f, err := wal.cfg.Files.Open(path)
	if err != nil {
		return nil, err
	}
	if err := wal.cfg.Watcher.Watch(path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &segment{segmentRange: segmentRange{fileNumber: file}, File: f, path: path}, nil
}

// rotate seals the active segment and switches to a spare one. The first frame of the new segment omits the
// segments without live entries, which can be reused from the next rotation on.
func (w *writer) rotate() error {
	next, err := w.takeSpareSegment()
	if err != nil {
		return err
	}
	previous := w.active
	previous.end = w.position
	w.expectLastFrame(previous)
	w.wal.cfg.Watcher.ForgetContent(next.path)
	frame, free := w.buildFirstFrameAndFreeSegments(next)
	next.begin = w.position
	next.end = 0
	next.usedBytes = 0
	w.sealed = append(w.sealed, previous)
	w.active = next
	if err := w.writeFrame(frame); err != nil {
		return err
	}
	// The mark needs no fsync, because only a later loss of the new segment makes it matter.
	if _, err := previous.WriteAt(endMark(previous.end), previous.usedBytes); err != nil {
		return err
	}
	w.recycleSegments(free)
	if len(w.spare) == 0 && w.pendingSegment == nil {
		w.createSegmentAsync()
	}
	return w.compactSparsestSegment()
}

// endMark returns the bytes that follow the last frame of a sealed segment, which ends at the given position. Without
// them, a WAL that has lost its active segment would look like a complete older one. They are not a valid frame.
func endMark(position uint64) []byte {
	return binary.LittleEndian.AppendUint64([]byte("end mark"), position)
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
			wal.cfg.Watcher.Forget(s.path)
			if err := errors.Join(s.Close(), wal.cfg.Files.Remove(s.path)); err != nil {
				wal.fail(fmt.Errorf("cannot delete a segment of the write-ahead log: %w. %s", err, failedWriteAdvice))
			}
		}
	})
}

// compactSparsestSegment adds copies of the live entries of the sparsest segment to the next batch, if any segment
// is sparse. That segment has no live entries once the batch is durable.
func (w *writer) compactSparsestSegment() error {
	wal := w.wal
	from, copies := w.sparsestSegment()
	for i := range copies {
		c := &copies[i]
		if err := readEntry(from, c.copiedFrom, c.entry); err != nil {
			return wal.damageError(from.path, int64(c.copiedFrom.offset), "cannot read entry %d of shard %d: %v", c.index, c.log.shard, err)
		}
	}
	wal.mu.Lock()
	defer wal.mu.Unlock()
	b := wal.nextBatch
	for _, c := range copies {
		if !c.log.currentBounds.contains(c.index) || c.log.entryLocations[c.index-c.log.currentBounds.first] != c.copiedFrom {
			continue // The entry was deleted in the meantime.
		}
		c.offset = uint32(len(b.frame)) + entryPrefixLen
		b.frame = appendEntry(b.frame, c.log.shard, c.entry)
		c.entry = nil
		b.entries = append(b.entries, c)
	}
	return nil
}

// sparsestSegment returns the sealed segment with the least live data, and a batchEntry for each of its live
// entries. It returns nil if no segment is sparse.
func (w *writer) sparsestSegment() (from *segment, copies []batchEntry) {
	wal := w.wal
	wal.mu.Lock()
	defer wal.mu.Unlock()
	for _, s := range w.sealed {
		if s.liveBytes > 0 && (from == nil || s.liveBytes < from.liveBytes) {
			from = s
		}
	}
	if from == nil || from.liveBytes > int64(wal.cfg.SegmentSize)/sparseDivisor {
		return nil, nil
	}
	for _, l := range wal.logs {
		for i, p := range l.entryLocations {
			if p.fileNumber == from.fileNumber {
				copies = append(copies, batchEntry{
					log:        l,
					index:      l.currentBounds.first + uint64(i),
					entry:      new(raft.Log),
					copiedFrom: p,
					size:       p.size,
				})
			}
		}
	}
	return from, copies
}

// takeSpareSegment returns an unused segment. If there is none, it waits until one has been created.
func (w *writer) takeSpareSegment() (*segment, error) {
	wal := w.wal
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
	wal.mu.Lock()
	defer wal.mu.Unlock()
	wal.segments[created.fileNumber] = created.segment
	return created.segment, nil
}

// buildFirstFrameAndFreeSegments returns the first frame for the segment next. It also removes the segments without
// live entries from w.sealed, and returns them. The previously active segment always stays live until the next
// rotation, because the deletion of its entries may not be durable yet.
func (w *writer) buildFirstFrameAndFreeSegments(next *segment) (frame []byte, free []*segment) {
	wal := w.wal
	wal.mu.Lock()
	defer wal.mu.Unlock()
	var liveSegments []segmentRange
	w.sealed = slices.DeleteFunc(w.sealed, func(s *segment) bool {
		if s.liveBytes == 0 {
			free = append(free, s)
			return true
		}
		liveSegments = append(liveSegments, s.segmentRange)
		return false
	})
	liveSegments = append(liveSegments, w.active.segmentRange, segmentRange{fileNumber: next.fileNumber, begin: w.position})
	frame = appendSegmentList(newFrame(nil), liveSegments)
	for _, l := range wal.logs {
		frame = appendBounds(frame, l.shard, l.durableBounds)
	}
	return frame, free
}
