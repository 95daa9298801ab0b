package wal

import (
	"encoding/binary"
	"maps"
	"slices"
)

// load reads the votes and all segments that count, and gives the last frame. It changes nothing.
func (w *writer) load() (last []byte, err error) {
	j := w.journal
	if err := j.loadVotes(); err != nil {
		return nil, err
	}
	if err := w.findSegments(); err != nil {
		return nil, err
	}
	l := loader{writer: w, entries: make([]map[uint64]place, len(j.logs))}
	for i := range l.entries {
		l.entries[i] = make(map[uint64]place)
	}
	for _, s := range append(slices.Clone(w.sealed), w.newest) {
		if err := l.load(s); err != nil {
			return nil, err
		}
	}
	if err := w.checkLater(); err != nil {
		return nil, err
	}
	return l.last, l.finish()
}

// findSegments opens all segments and finds the live ones: they are listed in the first frame with
// the highest position.
func (w *writer) findSegments() error {
	j := w.journal
	names, err := j.cfg.Files.List(j.cfg.Dir)
	if err != nil {
		return err
	}
	j.segments = make(map[uint32]*segment)
	var named []span
	for _, name := range names {
		file, ok := segmentFile(name)
		if !ok {
			continue
		}
		s, err := w.openSegment(file, false)
		if err != nil {
			return err
		}
		j.segments[file], w.lastFile = s, max(w.lastFile, file)
		all, begin, err := w.firstFrameOf(s)
		if err != nil {
			return err
		}
		if all != nil && (w.newest == nil || begin > w.newest.begin) {
			s.begin, w.newest, named = begin, s, all
		}
	}
	if w.newest == nil {
		return j.damage(j.cfg.Dir, -1, "no readable segment found")
	}
	for _, n := range named[:len(named)-1] {
		s := j.segments[n.file]
		if s == nil {
			return j.damage(segmentPath(j.cfg.Dir, n.file), -1, "the segment is missing")
		}
		s.span = n
		w.sealed = append(w.sealed, s)
	}
	for _, file := range slices.Sorted(maps.Keys(j.segments)) {
		if s := j.segments[file]; s != w.newest && !slices.Contains(w.sealed, s) {
			w.spare = append(w.spare, s)
		}
	}
	return nil
}

// firstFrameOf returns the segments listed in a segment's first frame; nil if that is not valid.
func (w *writer) firstFrameOf(s *segment) (named []span, begin uint64, err error) {
	j := w.journal
	size, err := s.Size()
	if err != nil {
		return nil, 0, err
	}
	head := make([]byte, min(size, frameHeader))
	if _, err := s.ReadAt(head, 0); err != nil {
		return nil, 0, err
	}
	if len(head) < frameHeader {
		return nil, 0, nil
	}
	frame := make([]byte, min(size, frameHeader+frameAlign+int64(binary.LittleEndian.Uint32(head[4:]))))
	if _, err := s.ReadAt(frame, 0); err != nil {
		return nil, 0, err
	}
	frame, begin, ok := openFrame(frame, j.votes.id)
	if !ok {
		return nil, 0, nil
	}
	var first firstRecord
	_ = readRecords(records(frame), &first) // load reports invalid records
	return first.named, begin, nil
}

// firstRecord reads the list of segments in a frame.
type firstRecord struct{ named []span }

func (*firstRecord) entry(uint16, uint64, uint32, uint32) {}
func (*firstRecord) bounds(uint16, bounds)                {}
func (r *firstRecord) segments(all []span)                { r.named = all }

func (s *segment) content() ([]byte, error) {
	size, err := s.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	_, err = s.ReadAt(b, 0)
	return b, err
}

// loader reads frames in order. For each index the last entry counts.
type loader struct {
	writer  *writer
	entries []map[uint64]place
	last    []byte // the last frame

	// The current frame:
	segment *segment
	records uint32 // start of the records in the segment
	wrong   bool   // it names a shard that does not exist
}

func (l *loader) entry(shard uint16, index uint64, offset, size uint32) {
	if int(shard) >= len(l.entries) {
		l.wrong = true
		return
	}
	l.entries[shard][index] = place{l.segment.file, l.records + offset, size}
}

func (l *loader) bounds(shard uint16, b bounds) {
	if int(shard) >= len(l.entries) {
		l.wrong = true
		return
	}
	l.writer.journal.logs[shard].durable = b
}

func (l *loader) segments([]span) {}

// load reads a segment. A sealed one must have all its frames. The newest one ends at the first
// invalid frame, if no valid one follows.
func (l *loader) load(s *segment) error {
	w, j := l.writer, l.writer.journal
	content, err := s.content()
	if err != nil {
		return err
	}
	l.segment, w.position = s, s.begin
	for {
		frame, position, ok := openFrame(content[s.used:], j.votes.id)
		if !ok || position != w.position {
			break
		}
		l.records = uint32(s.used) + frameHeader
		if err := readRecords(records(frame), l); err != nil || l.wrong {
			return j.damage(s.path, s.used, "a frame contains invalid records")
		}
		l.last = frame
		s.used += int64(len(frame))
		w.position += uint64(len(frame))
	}
	if s != w.newest && w.position != s.end {
		return j.damage(s.path, s.used, "a frame is unreadable")
	}
	return nil
}

// checkLater searches for valid frames behind the apparent end of the journal: then a frame before
// them is damaged. Positions grow with offsets within a segment. If the first frame of the newest
// segment is damaged, that segment starts at the apparent end.
func (w *writer) checkLater() error {
	j := w.journal
	for _, s := range append(slices.Clone(w.spare), w.newest) {
		content, err := s.content()
		if err != nil {
			return err
		}
		begin := w.position
		if s == w.newest {
			begin = s.begin
		}
		if at := laterFrame(content, s.used, begin, j.votes.id); at >= 0 {
			return j.damage(w.newest.path, w.newest.used, "an unreadable frame is followed by a valid one (%s at offset %d)", s.path, at)
		}
	}
	return nil
}

// laterFrame finds a frame from an offset on, in a segment that has its first one at the position
// begin; -1: there is none.
func laterFrame(content []byte, from int64, begin uint64, id []byte) int64 {
	for at := from; at+frameHeader <= int64(len(content)); at += frameAlign {
		if binary.LittleEndian.Uint64(content[at+8:]) != begin+uint64(at) {
			continue
		}
		if _, _, ok := openFrame(content[at:], id); ok {
			return at
		}
	}
	return -1
}

// finish makes the logs from what was read.
func (l *loader) finish() error {
	j := l.writer.journal
	for shard, log := range j.logs {
		log.now = log.durable
		log.places = make([]place, log.now.len())
		for i := range log.places {
			index := log.now.first + uint64(i)
			at, ok := l.entries[shard][index]
			if !ok {
				return j.damage(j.cfg.Dir, -1, "entry %d of shard %d is missing (the log covers entries %d to %d)", index, shard, log.now.first, log.now.last)
			}
			log.places[i] = at
			j.segments[at.file].live += int64(at.size)
		}
	}
	return nil
}

// settleLast writes the last frame again. If the process was killed before its sync, or after a
// failed one, the frame may be only in the kernel's page cache, and no later sync would write it.
func (w *writer) settleLast(frame []byte) error {
	if _, err := w.newest.WriteAt(frame, w.newest.used-int64(len(frame))); err != nil {
		return err
	}
	return w.newest.Sync()
}
