package eventstore

import (
	"fmt"
	"slices"
	"sort"

	"stockade/raftfsm/events"
)

// These are the names of the files in a history's directory. The package comment describes them.
const (
	openNameFormat    = "%d.open"
	sealedNameFormat  = "%d_%d-%d_%d-%d.seg"
	expiredNameFormat = "%d.expired"
	rewriteName       = "rewrite.tmp"
)

// markInterval is the distance in bytes between the blocks whose offset is kept in memory.
const markInterval = 64 << 10

// segment describes a segment file. History.mu guards its fields.
type segment struct {
	events.Range
	number                     uint64
	name                       string
	size                       int64
	oldestMillis, newestMillis int64 // The times of the blocks.

	// stored lists the parts of Range that are not known to be corrupt, in order.
	stored []events.Range
	// marks locates some of the blocks. It is nil until the segment is written or verified by this process.
	marks []mark
}

// mark is the position of a block in its segment.
type mark struct {
	firstIndex uint64
	offset     int64
}

// newOpenSegment returns an empty segment.
func newOpenSegment(number uint64) *segment {
	return &segment{number: number, name: fmt.Sprintf(openNameFormat, number)}
}

// parseSegmentName returns the segment that a file name describes, or nil for the name of another file.
func parseSegmentName(name string) *segment {
	s := &segment{name: name}
	if _, err := fmt.Sscanf(name, openNameFormat, &s.number); err == nil && !s.isSealed() {
		return s
	}
	_, err := fmt.Sscanf(name, sealedNameFormat, &s.number, &s.First, &s.Next, &s.oldestMillis, &s.newestMillis)
	if err != nil || name != s.sealedName() || s.IsEmpty() {
		return nil
	}
	s.stored = []events.Range{s.Range}
	return s
}

func (s *segment) isSealed() bool { return s.name != fmt.Sprintf(openNameFormat, s.number) }

func (s *segment) sealedName() string {
	return fmt.Sprintf(sealedNameFormat, s.number, s.First, s.Next, s.oldestMillis, s.newestMillis)
}

// extend records a block that follows the last block of an open segment.
func (s *segment) extend(r events.Range, unixMillis int64, length int) {
	if s.size == 0 {
		s.First = r.First
		s.oldestMillis = unixMillis
	}
	s.Next = r.Next
	s.newestMillis = max(s.newestMillis, unixMillis)
	s.addBlock(r, s.size)
	s.size += int64(length)
}

// addBlock adds an intact block to stored and marks.
func (s *segment) addBlock(r events.Range, offset int64) {
	if last := len(s.stored) - 1; last >= 0 && s.stored[last].Next == r.First {
		s.stored[last].Next = r.Next
	} else {
		s.stored = append(s.stored, r)
	}
	if last := len(s.marks) - 1; last < 0 || offset-s.marks[last].offset >= markInterval {
		s.marks = append(s.marks, mark{firstIndex: r.First, offset: offset})
	}
}

// withContent returns a copy of the segment whose stored and marks describe the blocks in data that are intact.
func (s *segment) withContent(data []byte, isIntact func(block) bool) *segment {
	verified := *s
	verified.stored = nil
	verified.marks = []mark{}
	for b := range parseBlocks(data) {
		if b.First >= s.First && b.Next <= s.Next && isIntact(b) {
			verified.addBlock(b.Range, int64(b.offset))
		}
	}
	return &verified
}

// clone returns a copy that later blocks do not change.
func (s *segment) clone() *segment {
	c := *s
	c.stored = slices.Clone(s.stored)
	c.marks = slices.Clip(s.marks)
	return &c
}

// has reports whether the segment stores the entry at an index.
func (s *segment) has(index uint64) bool {
	return slices.ContainsFunc(s.stored, func(r events.Range) bool { return r.Contains(index) })
}

// locate returns the part of the file that contains the block of an entry. The segment must have marks, and must
// store the entry.
func (s *segment) locate(index uint64) (offset, length int64) {
	later := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].firstIndex > index })
	offset = s.marks[later-1].offset
	if later == len(s.marks) {
		return offset, s.size - offset
	}
	return offset, s.marks[later].offset - offset
}
