package wal

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
)

// load reads and verifies the votes and all live segments, and returns the last frame. It does not modify any file.
func (w *writer) load() (last []byte, err error) {
	wal := w.wal
	if err := wal.loadVotes(); err != nil {
		return nil, err
	}
	if err := w.findSegments(); err != nil {
		return nil, err
	}
	l := loader{writer: w, locationsByShard: make([]locationTable, len(wal.logs))}
	for i := range l.locationsByShard {
		l.locationsByShard[i] = make(locationTable)
	}
	for _, s := range append(slices.Clone(w.sealed), w.active) {
		if err := l.loadSegment(s); err != nil {
			return nil, err
		}
	}
	if err := w.checkNoFramesAfterEnd(); err != nil {
		return nil, err
	}
	return l.lastFrame, l.buildLogs()
}

// findSegments opens all segment files, and sorts them into active, sealed and spare. The segment whose first frame
// has the highest position is the active one, and that frame lists the live segments.
func (w *writer) findSegments() error {
	wal := w.wal
	names, err := wal.cfg.Files.List(wal.cfg.Dir)
	if err != nil {
		return err
	}
	wal.segments = make(map[uint32]*segment)
	var liveSegments []segmentRange
	for _, name := range names {
		file, ok := parseSegmentName(name)
		if !ok {
			continue
		}
		s, err := w.openSegment(file)
		if err != nil {
			return err
		}
		wal.segments[file] = s
		w.lastFileNumber = max(w.lastFileNumber, file)
		all, begin, err := w.readSegmentList(s)
		if err != nil {
			return err
		}
		if all != nil && (w.active == nil || begin > w.active.begin) {
			s.begin = begin
			w.active = s
			liveSegments = all
		}
	}
	if w.active == nil {
		return wal.damageError(wal.cfg.Dir, -1, "no readable segment found")
	}
	for _, n := range liveSegments[:len(liveSegments)-1] {
		s := wal.segments[n.fileNumber]
		if s == nil {
			return wal.damageError(segmentPath(wal.cfg.Dir, n.fileNumber), -1, "the segment is missing")
		}
		s.segmentRange = n
		w.sealed = append(w.sealed, s)
	}
	for _, file := range slices.Sorted(maps.Keys(wal.segments)) {
		if s := wal.segments[file]; s != w.active && !slices.Contains(w.sealed, s) {
			w.spare = append(w.spare, s)
		}
	}
	return nil
}

// readSegmentList returns the live segments that the first frame of s lists, and the position of that frame. It
// returns nil if the frame is not valid.
func (w *writer) readSegmentList(s *segment) (liveSegments []segmentRange, begin uint64, err error) {
	wal := w.wal
	size, err := s.Size()
	if err != nil {
		return nil, 0, err
	}
	head := make([]byte, min(size, frameHeaderLen))
	if _, err := s.ReadAt(head, 0); err != nil {
		return nil, 0, err
	}
	if len(head) < frameHeaderLen {
		return nil, 0, nil
	}
	frame := make([]byte, min(size, frameHeaderLen+frameAlign+int64(binary.LittleEndian.Uint32(head[4:]))))
	if _, err := s.ReadAt(frame, 0); err != nil {
		return nil, 0, err
	}
	frame, begin, ok := decodeFrame(frame, wal.votes.walID)
	if !ok {
		return nil, 0, nil
	}
	var first segmentListVisitor
	_ = readRecords(frameRecords(frame), &first) // loadSegment reports invalid records.
	return first.liveSegments, begin, nil
}

// segmentListVisitor is a recordVisitor that extracts the list of live segments from a frame.
type segmentListVisitor struct{ liveSegments []segmentRange }

func (*segmentListVisitor) entry(uint16, uint64, uint32, uint32) {}
func (*segmentListVisitor) bounds(uint16, bounds)                {}
func (r *segmentListVisitor) segments(all []segmentRange)        { r.liveSegments = all }

func (s *segment) readAll() ([]byte, error) {
	size, err := s.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	_, err = s.ReadAt(b, 0)
	return b, err
}

// locationTable maps log indexes to locations. It stores them in pages, because a log can have millions of entries with
// consecutive indexes.
type locationTable map[uint64]*[locationsPerPage]entryLocation

const locationsPerPage = 256

// slot returns the place for the location of an entry. The location is zero if it has not been set.
func (t locationTable) slot(index uint64) *entryLocation {
	page := t[index/locationsPerPage]
	if page == nil {
		page = new([locationsPerPage]entryLocation)
		t[index/locationsPerPage] = page
	}
	return &page[index%locationsPerPage]
}

// loader is a recordVisitor that replays the frames in order. For each index, the last entry wins.
type loader struct {
	writer           *writer
	locationsByShard []locationTable
	lastFrame        []byte

	// The following fields describe the current frame.
	segment         *segment
	recordsOffset   uint32 // offset of the frame's records in the segment
	sawUnknownShard bool   // A record names a shard that does not exist.
}

func (l *loader) entry(shard uint16, index uint64, offset, size uint32) {
	if int(shard) >= len(l.locationsByShard) {
		l.sawUnknownShard = true
		return
	}
	*l.locationsByShard[shard].slot(index) = entryLocation{l.segment.fileNumber, l.recordsOffset + offset, size}
}

func (l *loader) bounds(shard uint16, b bounds) {
	if int(shard) >= len(l.locationsByShard) {
		l.sawUnknownShard = true
		return
	}
	l.writer.wal.logs[shard].durableBounds = b
}

func (l *loader) segments([]segmentRange) {}

// loadSegment replays the frames of s up to the first invalid one. A sealed segment must be complete. For the
// active segment, checkNoFramesAfterEnd later verifies that the invalid frame is really the end of the WAL.
func (l *loader) loadSegment(s *segment) error {
	w, wal := l.writer, l.writer.wal
	content, err := s.readAll()
	if err != nil {
		return err
	}
	l.segment, w.position = s, s.begin
	for {
		frame, position, ok := decodeFrame(content[s.usedBytes:], wal.votes.walID)
		if !ok || position != w.position {
			break
		}
		l.recordsOffset = uint32(s.usedBytes) + frameHeaderLen
		if err := readRecords(frameRecords(frame), l); err != nil || l.sawUnknownShard {
			return wal.damageError(s.path, s.usedBytes, "a frame contains invalid records")
		}
		l.lastFrame = frame
		s.addFrame(frame)
		w.position += uint64(len(frame))
	}
	if s != w.active && w.position != s.end {
		return wal.damageError(s.path, s.usedBytes, "a frame is unreadable")
	}
	if s == w.active && bytes.HasPrefix(content[s.usedBytes:], endMark(w.position)) {
		return wal.damageError(s.path, -1, "the segment that follows this one is missing or unreadable")
	}
	if s == w.active && len(content) < wal.cfg.SegmentSize && isTruncated(s.fileNumber, content[s.usedBytes:], w.position) {
		return wal.damageError(s.path, s.usedBytes, "the file was truncated, so acknowledged writes may be missing")
	}
	w.expectLastFrame(s)
	return nil
}

// isTruncated reports whether a short segment has lost frames, given the bytes and the position after its last valid frame.
//
// The size alone is no proof. Releases up to da2cdd2e reused a segment whose creation was interrupted, and that file then grew
// with each frame. Only the first file was always created atomically.
func isTruncated(file uint32, rest []byte, position uint64) bool {
	if len(rest) < frameHeaderLen {
		return file == firstFileNumber || slices.ContainsFunc(rest, func(b byte) bool { return b != 0 })
	}
	return binary.LittleEndian.Uint64(rest[8:]) == position && frameSizeAt(rest, 0) == 0
}

// warnOfPossibleTruncation reports a short active segment for which isTruncated cannot rule out a loss.
func (w *writer) warnOfPossibleTruncation() error {
	size, err := w.active.Size()
	if err == nil && size < int64(w.wal.cfg.SegmentSize) && size-w.active.usedBytes < frameHeaderLen {
		w.wal.cfg.Logger.Warn("the active segment of the write-ahead log is too short; unless an early release created it, "+
			"it was truncated and acknowledged writes may be missing, so check the disk and the latest orders", "path", w.active.path)
	}
	return err
}

// checkNoFramesAfterEnd searches for a valid frame after the apparent end of the WAL, which would prove that an
// earlier frame is damaged. It also searches the spare segments. If the first frame of the true active segment is
// damaged, that segment looks like a spare one, and starts at the apparent end.
func (w *writer) checkNoFramesAfterEnd() error {
	wal := w.wal
	for _, s := range append(slices.Clone(w.spare), w.active) {
		content, err := s.readAll()
		if err != nil {
			return err
		}
		begin := w.position
		if s == w.active {
			begin = s.begin
		}
		if at := findValidFrame(content, s.usedBytes, begin, wal.votes.walID); at >= 0 {
			return wal.damageError(w.active.path, w.active.usedBytes, "an unreadable frame is followed by a valid one (%s at offset %d)", s.path, at)
		}
	}
	return nil
}

// findValidFrame returns the offset of the first valid frame at or after from, or -1 if there is none. The argument
// begin is the WAL position of the segment's start, which determines the position that a frame must have at each
// offset.
//
// No other goroutine has the content, and the race detector would spend seconds on it whenever a test starts a node.
//
//go:norace
func findValidFrame(content []byte, from int64, begin uint64, id []byte) int64 {
	for at := from; at+frameHeaderLen <= int64(len(content)); at += frameAlign {
		if binary.LittleEndian.Uint64(content[at+8:]) != begin+uint64(at) {
			continue
		}
		if _, _, ok := decodeFrame(content[at:], id); ok {
			return at
		}
	}
	return -1
}

// buildLogs initializes each Log from the replayed records. It fails if an entry within a log's bounds is missing.
func (l *loader) buildLogs() error {
	wal := l.writer.wal
	for shard, log := range wal.logs {
		log.currentBounds = log.durableBounds
		log.entryLocations = make([]entryLocation, log.currentBounds.len())
		for i := range log.entryLocations {
			index := log.currentBounds.first + uint64(i)
			at := *l.locationsByShard[shard].slot(index)
			if at == (entryLocation{}) {
				return wal.damageError(wal.cfg.Dir, -1, "entry %d of shard %d is missing (the log covers entries %d to %d)", index, shard, log.currentBounds.first, log.currentBounds.last)
			}
			log.entryLocations[i] = at
			wal.segments[at.fileNumber].liveBytes += int64(at.size)
		}
	}
	return nil
}

// rewriteLastFrame writes and fsyncs the last frame again. If the process was killed before the frame's fsync, or
// after a failed one, the frame may exist only in the kernel's page cache. No later fsync would be certain to write
// it.
func (w *writer) rewriteLastFrame(frame []byte) error {
	if _, err := w.active.WriteAt(frame, w.active.usedBytes-int64(len(frame))); err != nil {
		return err
	}
	return w.active.Sync()
}
