package wal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"stockade/internal/crcrepair"
)

// A lost frame can have replaced or deleted any earlier entry, so the frames before and after it do not form one log. Each
// stretch of consecutive frames is therefore read on its own. The entries that a stretch has written, and that are
// within the bounds at its end, were part of the replica's log at that moment.

// sectorSize is the unit in which a disk fails to read.
const sectorSize = 4096

// Salvaged is the readable content of a WAL.
type Salvaged struct {
	// Runs has the runs of each shard. An intact WAL has one run for each log that is not empty.
	Runs [][]*Run
	// Damage is nil if a node could open the WAL. Otherwise, the WAL may have had newer entries than the runs.
	Damage error

	close func() error
}

// Run is a sequence of consecutive entries that were in a replica's log at the same time.
type Run struct {
	First, Last uint64
	locations   []entryLocation
	segments    map[uint32]*segment
}

// Entry reads the entry with an index from First to Last.
func (r *Run) Entry(index uint64, entry *raft.Log) error {
	at := r.locations[index-r.First]
	return readEntry(r.segments[at.fileNumber], at, entry)
}

// Salvage opens a WAL for reading, even if it is damaged or missing. It returns an error only if it is not allowed to read a
// file. No process may write to the WAL until Close.
func Salvage(dir string, shards int) (*Salvaged, error) {
	s := &Salvaged{Runs: make([][]*Run, shards)}
	reader, err := OpenReader(dir, shards)
	if IsAccessError(err) {
		return nil, err
	}
	if err != nil {
		s.Damage = withoutRepairAdvice(err)
		if err := s.scan(dir); err != nil {
			return nil, errors.Join(err, s.Close())
		}
		return s, nil
	}
	s.close = reader.Close
	s.Damage = withoutRepairAdvice(reader.wal.checkNotMarked())
	for shard, l := range reader.wal.logs {
		if b := l.currentBounds; b.len() > 0 {
			s.Runs[shard] = []*Run{{First: b.first, Last: b.last, locations: l.entryLocations, segments: reader.wal.segments}}
		}
	}
	return s, nil
}

// Close closes the files.
func (s *Salvaged) Close() error { return s.close() }

// withoutRepairAdvice removes the advice to rebuild the node from the others, which a recovery has already ruled out.
func withoutRepairAdvice(err error) error {
	damage, ok := errors.AsType[*DamageError](err)
	switch {
	case !ok:
		return err
	case damage.Offset >= 0:
		return fmt.Errorf("%s is corrupt at offset %d: %s", damage.Path, damage.Offset, damage.Problem)
	}
	return fmt.Errorf("%s is corrupt: %s", damage.Path, damage.Problem)
}

// scan finds the runs in all segment files. It includes the spare ones, because the list of live segments may be lost.
func (s *Salvaged) scan(dir string) error {
	wal := newWAL(Config{Dir: dir, Files: readOnly{}})
	w := wal.writer
	s.close = w.closeFiles
	wal.segments = make(map[uint32]*segment)
	names, _ := wal.cfg.Files.List(dir) // s.Damage reports a missing directory.
	for _, name := range names {
		number, ok := parseSegmentName(name)
		if !ok {
			continue
		}
		file, err := w.openSegment(number)
		if IsAccessError(err) {
			return err
		}
		if err == nil {
			wal.segments[number] = file
			w.spare = append(w.spare, file)
		}
	}
	id := wal.findID()
	var stretches []*stretch
	for _, file := range w.spare {
		stretches = append(stretches, file.findStretches(id)...)
	}
	for _, joined := range joinStretches(stretches) {
		for shard := range s.Runs {
			s.Runs[shard] = append(s.Runs[shard], joined.runs(uint16(shard), wal.segments)...)
		}
	}
	return nil
}

// findID returns an ID under which the frames have valid checksums. The votes file can be lost, and has no checksum for the ID.
// Any intact frame reveals an equivalent ID, which the following frame confirms.
func (wal *WAL) findID() []byte {
	for _, file := range wal.writer.spare {
		content := file.readSurvivingSectors()
		size := frameSizeAt(content, 0)
		if size == 0 || !isFollowedByFrame(content, 0) {
			continue
		}
		id := crcrepair.FindPrefix(content[checksumLen:size], binary.LittleEndian.Uint32(content))
		if _, _, ok := decodeFrame(content[size:], id); ok {
			return id
		}
	}
	_ = wal.loadVotes() // Without an ID, no frame is valid.
	return wal.votes.walID
}

// readSurvivingSectors returns the content of a segment, with zeros in place of the sectors that the disk cannot read.
func (s *segment) readSurvivingSectors() []byte {
	content, err := s.readAll()
	for at := 0; err != nil && at < len(content); at += sectorSize {
		sector := content[at:min(at+sectorSize, len(content))]
		if _, err := s.ReadAt(sector, int64(at)); err != nil {
			clear(sector)
		}
	}
	return content
}

// frameSizeAt returns the size that the header at an offset states, or 0 if such a frame does not fit.
func frameSizeAt(content []byte, at int) int {
	if at+frameHeaderLen > len(content) {
		return 0
	}
	size := paddedFrameSize(int64(binary.LittleEndian.Uint32(content[at+4:])))
	if size > int64(len(content)-at) {
		return 0
	}
	return int(size)
}

func positionAt(content []byte, at int) uint64 { return binary.LittleEndian.Uint64(content[at+8:]) }

// isFollowedByFrame reports whether the header at an offset leads to a header with the next position.
func isFollowedByFrame(content []byte, at int) bool {
	size := frameSizeAt(content, at)
	return size > 0 && frameSizeAt(content, at+size) > 0 && positionAt(content, at+size) == positionAt(content, at)+uint64(size)
}

// stretch is a recordVisitor that collects the records of consecutive valid frames.
type stretch struct {
	begin, end uint64 // WAL positions
	entries    []writtenEntry
	lastBounds map[uint16]bounds

	frameRecords entryLocation // the start of the current frame's records
}

type writtenEntry struct {
	shard uint16
	index uint64
	at    entryLocation
}

func (s *stretch) entry(shard uint16, index uint64, offset, size uint32) {
	s.entries = append(s.entries, writtenEntry{shard, index, entryLocation{s.frameRecords.fileNumber, s.frameRecords.offset + offset, size}})
}

func (s *stretch) bounds(shard uint16, b bounds) { s.lastBounds[shard] = b }
func (s *stretch) segments([]segmentRange)       {}

// findStretches returns the valid frames of the segment's current use.
func (s *segment) findStretches(id []byte) (all []*stretch) {
	content := s.readSurvivingSectors()
	var begin uint64 // The position of the segment. It is only a guess until a frame is valid.
	var current *stretch
	for at := 0; at+frameHeaderLen <= len(content); at += frameAlign {
		if at == 0 {
			begin = positionAt(content, 0)
		}
		// Computing a checksum at every offset would take quadratic time.
		if positionAt(content, at) != begin+uint64(at) && (current != nil || !isFollowedByFrame(content, at)) {
			continue
		}
		frame, position, ok := decodeFrame(content[at:], id)
		if !ok || readRecords(frameRecords(frame), new(segmentListVisitor)) != nil {
			continue
		}
		if current == nil || current.end != position {
			current = &stretch{begin: position, lastBounds: make(map[uint16]bounds)}
			all = append(all, current)
		}
		current.frameRecords = entryLocation{fileNumber: s.fileNumber, offset: uint32(at + frameHeaderLen)}
		_ = readRecords(frameRecords(frame), current) // The records are valid.
		current.end = position + uint64(len(frame))
		begin = position - uint64(at)
		at += len(frame) - frameAlign
	}
	return all
}

// joinStretches joins the stretches that continue in another segment.
func joinStretches(parts []*stretch) (joined []*stretch) {
	slices.SortFunc(parts, func(a, b *stretch) int { return cmp.Compare(a.begin, b.begin) })
	for _, part := range parts {
		if len(joined) == 0 || joined[len(joined)-1].end != part.begin {
			joined = append(joined, part)
			continue
		}
		last := joined[len(joined)-1]
		last.end = part.end
		last.entries = append(last.entries, part.entries...)
		maps.Copy(last.lastBounds, part.lastBounds)
	}
	return joined
}

// runs returns the parts of a shard's log that the stretch has written.
func (s *stretch) runs(shard uint16, segments map[uint32]*segment) (all []*Run) {
	live := s.lastBounds[shard]
	locations := make(map[uint64]entryLocation)
	for _, e := range s.entries {
		if e.shard == shard && live.contains(e.index) {
			locations[e.index] = e.at
		}
	}
	for _, index := range slices.Sorted(maps.Keys(locations)) {
		if len(all) == 0 || all[len(all)-1].Last+1 != index {
			all = append(all, &Run{First: index, segments: segments})
		}
		run := all[len(all)-1]
		run.Last = index
		run.locations = append(run.locations, locations[index])
	}
	return all
}
