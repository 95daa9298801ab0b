package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	segmentSuffix = ".log"

	// The next segment is created once 1/prepareDivisor of the active one is full. That is early enough for a sale at full
	// speed, and a node that has written little needs only one segment.
	prepareDivisor = 4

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

// prepareNextSegment starts to create a segment in the background if the next rotation will need one. The result arrives
// on w.pendingSegment.
func (w *writer) prepareNextSegment() {
	wal := w.wal
	if len(w.spare) > 0 || w.pendingSegment != nil || w.active.usedBytes < int64(wal.cfg.SegmentSize)/prepareDivisor {
		return
	}
	w.lastFileNumber++
	file, created := w.lastFileNumber, make(chan *segment, 1)
	w.pendingSegment = created
	wal.done.Go(func() {
		s, _ := w.openSegment(file, true) // After a failure, awaitNewSegment tries again and reports the error.
		created <- s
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
	w.compaction = w.planCompaction()
	return nil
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
	if w.pendingSegment == nil {
		w.lastFileNumber++
		return w.openSegment(w.lastFileNumber, true)
	}
	created := <-w.pendingSegment
	w.pendingSegment = nil
	if created == nil {
		return w.openSegment(w.lastFileNumber, true) // This replaces the remains of the failed attempt.
	}
	return created, nil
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
