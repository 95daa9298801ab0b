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
	journal  *Journal
}

// OpenReader verifies a journal as Open does.
func OpenReader(dir string, shards int) (*Reader, error) {
	r := &Reader{journal: newJournal(Config{Dir: dir, Shards: shards, Files: readOnly{}})}
	_, err := r.journal.writer.load()
	if err == nil {
		err = r.look()
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Close closes the files.
func (r *Reader) Close() error { return r.journal.writer.release() }

// look finds out what there is.
func (r *Reader) look() error {
	j := r.journal
	for _, s := range append(slices.Clone(j.writer.sealed), j.writer.newest) {
		r.Segments = append(r.Segments, s.path)
	}
	for shard, l := range j.logs {
		v := l.votes.vote
		h := Held{First: l.now.first, Last: l.now.last, Term: v.term, VotedTerm: v.votedTerm, VotedFor: string(v.votedFor), VotesWithheld: v.withheld}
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
	l := r.journal.logs[shard]
	at := l.places[index-l.now.first]
	return read(r.journal.segments[at.file], at, entry)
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
	j := newJournal(Config{Dir: filepath.Dir(path)})
	if err := j.loadVotes(); err != nil { // for the id
		return s, err
	}
	content, err := os.ReadFile(path)
	if err != nil || len(content) < frameHeader {
		return s, err
	}
	s.Size = int64(len(content))
	begin := binary.LittleEndian.Uint64(content[8:])
	for {
		frame, position, ok := openFrame(content[s.Used:], j.votes.id)
		if !ok || position != begin+uint64(s.Used) {
			break
		}
		r := segmentReader{records: records(frame), tell: entry}
		if err := errors.Join(readRecords(r.records, &r), r.err); err != nil {
			return s, j.damage(path, s.Used, "a frame contains invalid records")
		}
		s.Frames++
		s.Entries += r.entries
		s.Used += int64(len(frame))
	}
	if at := laterFrame(content, s.Used, begin, j.votes.id); at >= 0 {
		return s, j.damage(path, s.Used, "an unreadable frame is followed by a valid one (at offset %d)", at)
	}
	return s, nil
}

// segmentReader tells the entries of a frame.
type segmentReader struct {
	records []byte
	tell    func(shard int, l *raft.Log)
	entries int
	err     error
}

func (r *segmentReader) entry(shard uint16, _ uint64, offset, size uint32) {
	l := new(raft.Log)
	if err := openEntry(r.records[offset:offset+size], l); err != nil {
		r.err = err
		return
	}
	r.entries++
	r.tell(int(shard), l)
}

func (*segmentReader) bounds(uint16, bounds) {}
func (*segmentReader) segments([]span)       {}
