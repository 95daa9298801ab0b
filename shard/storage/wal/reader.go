package wal

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
)

// Held is what a journal has of a shard.
type Held struct {
	First         uint64 `json:"first_index"` // 0, as the last one: there are no entries
	FirstTerm     uint64 `json:"first_term"`  // of the first entry
	Last          uint64 `json:"last_index"`
	LastTerm      uint64 `json:"last_term"` // of the last entry
	Term          uint64 `json:"term"`      // the current one
	VotedTerm     uint64 `json:"voted_term"`
	VotedFor      string `json:"voted_for"`
	VotesWithheld bool   `json:"votes_withheld"` // see Votes.Withheld
}

// Reader reads a journal, and changes nothing. Nobody may write to the journal meanwhile.
type Reader struct {
	Held     []Held   // by shard
	Segments []string // the files that this is in
	wal      *Journal
}

// OpenReader verifies a journal as Open does.
func OpenReader(dir string, shards int) (*Reader, error) {
	r := &Reader{wal: newWAL(Config{Dir: dir, Shards: shards, Files: readOnly{}})}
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

// summarize finds out what there is.
func (r *Reader) summarize() error {
	j := r.wal
	for _, s := range append(slices.Clone(j.writer.sealed), j.writer.active) {
		r.Segments = append(r.Segments, s.path)
	}
	for shard, l := range j.logs {
		v := l.votes.vote
		h := Held{First: l.current.first, Last: l.current.last, Term: v.term, VotedTerm: v.votedTerm, VotedFor: string(v.votedFor), VotesWithheld: v.withheld}
		if h.Last > 0 {
			var first, last raft.Log
			if err := errors.Join(r.Entry(shard, h.First, &first), r.Entry(shard, h.Last, &last)); err != nil {
				return err
			}
			h.FirstTerm, h.LastTerm = first.Term, last.Term
		}
		r.Held = append(r.Held, h)
	}
	return nil
}

// Entry reads an entry of a shard that the journal has.
func (r *Reader) Entry(shard int, index uint64, entry *raft.Log) error {
	l := r.wal.logs[shard]
	at := l.extents[index-l.current.first]
	return readEntry(r.wal.segments[at.file], at, entry)
}

// readOnly opens files only to read them.
type readOnly struct{ OS }

// Open implements Files.
func (readOnly) Open(path string) (File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// Segment is what a segment file has.
type Segment struct {
	Size    int64 `json:"size"`
	Used    int64 `json:"used"` // bytes of frames
	Frames  int   `json:"frames"`
	Entries int   `json:"entries"` // also those that the journal has replaced or dropped since
}

// ReadSegment reads a segment where it lies in its journal, and tells each of its entries. It changes nothing.
// After damage it gives what comes before that, too. Nobody may write to the journal meanwhile.
func ReadSegment(path string, entry func(shard int, l *raft.Log)) (s Segment, err error) {
	j := newWAL(Config{Dir: filepath.Dir(path)})
	if err := j.loadVotes(); err != nil { // for the id
		return s, err
	}
	content, err := os.ReadFile(path)
	if err != nil || len(content) < frameHeaderLen {
		return s, err
	}
	s.Size = int64(len(content))
	begin := binary.LittleEndian.Uint64(content[8:])
	for {
		frame, position, ok := decodeFrame(content[s.Used:], j.votes.walID)
		if !ok || position != begin+uint64(s.Used) {
			break
		}
		r := entryVisitor{records: frameRecords(frame), visit: entry}
		if err := errors.Join(readRecords(r.records, &r), r.err); err != nil {
			return s, j.damageError(path, s.Used, "a frame contains invalid records")
		}
		s.Frames++
		s.Entries += r.entries
		s.Used += int64(len(frame))
	}
	if at := findValidFrame(content, s.Used, begin, j.votes.walID); at >= 0 {
		return s, j.damageError(path, s.Used, "an unreadable frame is followed by a valid one (at offset %d)", at)
	}
	return s, nil
}

// entryVisitor tells the entries of a frame.
type entryVisitor struct {
	records []byte
	visit   func(shard int, l *raft.Log)
	entries int
	err     error
}

func (r *entryVisitor) entry(shard uint16, _ uint64, offset, size uint32) {
	l := new(raft.Log)
	if err := decodeEntry(r.records[offset:offset+size], l); err != nil {
		r.err = err
		return
	}
	r.entries++
	r.visit(int(shard), l)
}

func (*entryVisitor) bounds(uint16, bounds)   {}
func (*entryVisitor) segments([]segmentRange) {}
