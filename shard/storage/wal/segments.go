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
	// DefaultSegmentSize is the size of a node's segments, in bytes. Only tests use another one.
	DefaultSegmentSize = 16 << 20

	segmentSuffix = ".log"

	// firstFileNumber is the number of the segment that is created together with the WAL.
	firstFileNumber = 1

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

func (w *writer) openSegment(file uint32) (*segment, error) {
	wal := w.wal
	path := segmentPath(wal.cfg.Dir, file)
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
