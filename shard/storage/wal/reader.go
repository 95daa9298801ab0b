package wal

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
)

// ShardSummary describes the log and the vote that a WAL holds for one shard.
type ShardSummary struct {
	FirstIndex    uint64 `json:"first_index"` // Both indexes are 0 if the log is empty.
	FirstTerm     uint64 `json:"first_term"`  // of the first entry
	LastIndex     uint64 `json:"last_index"`
	LastTerm      uint64 `json:"last_term"` // of the last entry
	Term          uint64 `json:"term"`      // the replica's current term
	VotedTerm     uint64 `json:"voted_term"`
	VotedFor      string `json:"voted_for"`
	VotesWithheld bool   `json:"votes_withheld"` // see Votes.Withheld
}

// Reader gives read-only access to a WAL. No process may write to the WAL while the Reader is open.
type Reader struct {
	Shards           []ShardSummary // by shard
	LiveSegmentPaths []string       // paths of the live segments
	wal              *WAL
}

// OpenReader opens a WAL for reading, and verifies it as Open does.
func OpenReader(dir string, shards int) (*Reader, error) {
	r := &Reader{wal: newWAL(Config{Dir: dir, Shards: shards, SegmentSize: DefaultSegmentSize, Files: readOnly{}})}
	_, err := r.wal.writer.load()
	if err == nil {
		err = r.summarize()
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Close closes the files.
func (r *Reader) Close() error { return r.wal.writer.closeFiles() }

// summarize fills in the Reader's exported fields from the loaded WAL.
func (r *Reader) summarize() error {
	wal := r.wal
	for _, s := range append(slices.Clone(wal.writer.sealed), wal.writer.active) {
		r.LiveSegmentPaths = append(r.LiveSegmentPaths, s.path)
	}
	for shard, l := range wal.logs {
		v := l.votes.vote
		h := ShardSummary{
			FirstIndex:    l.currentBounds.first,
			LastIndex:     l.currentBounds.last,
			Term:          v.term,
			VotedTerm:     v.votedTerm,
			VotedFor:      string(v.votedFor),
			VotesWithheld: v.withheld,
		}
		if h.LastIndex > 0 {
			var first, last raft.Log
			if err := errors.Join(r.Entry(shard, h.FirstIndex, &first), r.Entry(shard, h.LastIndex, &last)); err != nil {
				return err
			}
			h.FirstTerm, h.LastTerm = first.Term, last.Term
		}
		r.Shards = append(r.Shards, h)
	}
	return nil
}

// Entry reads a shard's entry with the given index. The index must be within the bounds of the shard's log.
func (r *Reader) Entry(shard int, index uint64, entry *raft.Log) error {
	l := r.wal.logs[shard]
	at := l.entryLocations[index-l.currentBounds.first]
	return readEntry(r.wal.segments[at.fileNumber], at, entry)
}

// readOnly is a Files that opens files read-only.
type readOnly struct{ OS }

// Open implements Files.
func (readOnly) Open(path string) (File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// SegmentStats summarizes the content of a segment file.
type SegmentStats struct {
	Size      int64 `json:"size"`
	UsedBytes int64 `json:"used"` // bytes of frames
	Frames    int   `json:"frames"`
	Entries   int   `json:"entries"` // including entries that were later replaced or deleted
}

// ReadSegment calls entry for each entry in the segment at path, which must be in its WAL directory. It does not
// modify any file. If it finds damage, it returns the statistics up to that point together with the error. No
// process may write to the WAL during the call.
func ReadSegment(path string, entry func(shard int, l *raft.Log)) (s SegmentStats, err error) {
	wal := newWAL(Config{Dir: filepath.Dir(path)})
	// The frame checksums depend on the WAL's ID, which is stored with the votes.
	if err := wal.loadVotes(); err != nil {
		return s, err
	}
	content, err := os.ReadFile(path)
	if err != nil || len(content) < frameHeaderLen {
		return s, err
	}
	s.Size = int64(len(content))
	begin := binary.LittleEndian.Uint64(content[8:])
	for {
		frame, position, ok := decodeFrame(content[s.UsedBytes:], wal.votes.walID)
		if !ok || position != begin+uint64(s.UsedBytes) {
			break
		}
		r := entryVisitor{records: frameRecords(frame), visit: entry}
		if err := errors.Join(readRecords(r.records, &r), r.err); err != nil {
			return s, wal.damageError(path, s.UsedBytes, "a frame contains invalid records")
		}
		s.Frames++
		s.Entries += r.entryCount
		s.UsedBytes += int64(len(frame))
	}
	if at := findValidFrame(content, s.UsedBytes, begin, wal.votes.walID); at >= 0 {
		return s, wal.damageError(path, s.UsedBytes, "an unreadable frame is followed by a valid one (at offset %d)", at)
	}
	file, _ := parseSegmentName(filepath.Base(path))
	if s.Frames > 0 && s.Size < DefaultSegmentSize && isTruncated(file, content[s.UsedBytes:], begin+uint64(s.UsedBytes)) {
		return s, wal.damageError(path, s.UsedBytes, "the file was truncated")
	}
	return s, nil
}

// entryVisitor is a recordVisitor that decodes the entries of a frame and passes them to visit.
type entryVisitor struct {
	records    []byte
	visit      func(shard int, l *raft.Log)
	entryCount int
	err        error
}

func (r *entryVisitor) entry(shard uint16, _ uint64, offset, size uint32) {
	l := new(raft.Log)
	if err := decodeEntry(r.records[offset:offset+size], l); err != nil {
		r.err = err
		return
	}
	r.entryCount++
	r.visit(int(shard), l)
}

func (*entryVisitor) bounds(uint16, bounds)   {}
func (*entryVisitor) segments([]segmentRange) {}
