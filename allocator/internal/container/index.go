package container

// Index maps hashes to numbers: records by key, buckets by name, pages by
// number. It stores 32 bits of each hash and no keys, so callers compare the key
// of each number that it returns.
//
// It uses extendible hashing: a directory of small open-addressing tables, each
// of which is split when it is full. So an insertion moves at most segmentSlots
// entries, however many there are. Tables are never merged: the next sale may
// need them.
type Index struct {
	directory []uint32 // segments by the top bits of a hash; 1<<depth entries
	segments  []segment
	depth     uint
	count     int
	slots     int // of all segments, for the estimate of memory
}

const (
	segmentFirst = 16   // slots of a new index
	segmentSlots = 1024 // slots of a segment that is split when full: one entry's move costs at most 8 KiB
	// lineSlots slots fill a cache line. The search for an entry starts at the
	// beginning of a line, so that most searches read only one.
	lineSlots = 8
	// directoryDepth limits the directory to a million segments, more than a
	// shard's memory can fill. Segments that are full at that depth (equal
	// hashes) grow.
	directoryDepth = 20
)

// segment is one open-addressing table with linear probing. A slot holds the
// upper 32 bits of the hash and the number plus one; 0 is empty.
type segment struct {
	slots []uint64 // a power of two
	count uint32
	depth uint8 // how many top bits of a hash all entries share
}

// MaxIndexed is the largest number an index can hold.
const MaxIndexed = 1<<32 - 2

// NewIndex makes an empty index.
func NewIndex() Index {
	return Index{
		directory: []uint32{0}, segments: []segment{{slots: make([]uint64, segmentFirst)}}, slots: segmentFirst,
	}
}

// home is the slot where the search for an entry starts. It depends only on the
// 32 bits of the hash in the slot, so that entries can be moved without their
// keys. The directory uses the top bits of these, home the lowest.
func (s *segment) home(slot uint64) uint64 {
	return slot >> 32 * lineSlots & uint64(len(s.slots)-1)
}

func (x *Index) segment(hash uint64) *segment {
	return &x.segments[x.directory[hash>>1>>(63-x.depth)]]
}

// Probe iterates over the numbers that may belong to a hash, one cache line at a
// time. The used slots of a line always come first: entries go to the first free
// slot of a line, and removals close gaps.
type Probe struct {
	segment *segment
	hash    uint64
	at      uint64 // the next slot to look at
}

// Probe begins a search.
func (x *Index) Probe(hash uint64) Probe {
	s := x.segment(hash)
	return Probe{segment: s, hash: hash, at: s.home(hash)}
}

// Next returns the next number, or false when there is none left.
func (p *Probe) Next() (uint32, bool) {
	slots := p.segment.slots
	mask := uint64(len(slots) - 1)
	for {
		if p.at%lineSlots == 0 {
			line := (*[lineSlots]uint64)(slots[p.at&mask:])
			if p.noneIn(line) {
				if line[lineSlots-1] == 0 {
					return 0, false
				}
				p.at += lineSlots
				continue
			}
		}
		slot := slots[p.at&mask]
		if slot == 0 {
			return 0, false
		}
		p.at++
		if slot>>32 == p.hash>>32 {
			return uint32(slot) - 1, true
		}
	}
}

// noneIn reports whether no slot of a line has the tag. That is the usual case, so
// checking all slots without a branch is faster than stopping early.
func (p *Probe) noneIn(line *[lineSlots]uint64) bool {
	var match uint64
	tag := p.hash >> 32
	for _, slot := range line {
		match |= (slot>>32 ^ tag) - 1 // wraps around to a set top bit when they are equal
	}
	return match>>63 == 0
}

// Insert adds a number that is not in the index yet.
func (x *Index) Insert(hash uint64, number uint32) {
	p := x.Probe(hash)
	for _, ok := p.Next(); ok; _, ok = p.Next() {
	}
	x.InsertAt(&p, number)
}

// InsertAt adds a number at the end of a probe. The index must not have changed
// since the probe began.
func (x *Index) InsertAt(p *Probe, number uint32) {
	s := p.segment
	for s.full() {
		x.makeRoom(s, p.hash)
		s = x.segment(p.hash)
		p.at = s.home(p.hash)
	}
	s.put(p.at&^(lineSlots-1), p.hash>>32<<32|uint64(number+1))
	x.count++
}

// full reports whether a segment is too full to be fast: seven slots of eight.
func (s *segment) full() bool { return int(s.count) >= len(s.slots)/8*7 }

// put stores a slot in the first line from at on that has room. There must be
// one.
func (s *segment) put(at, slot uint64) {
	mask := uint64(len(s.slots) - 1)
	for at &= mask; s.slots[at+lineSlots-1] != 0; {
		at = (at + lineSlots) & mask
	}
	line := (*[lineSlots]uint64)(s.slots[at:])
	full := uint64(lineSlots)
	for _, old := range line {
		full -= (old&(1<<32-1) - 1) >> 63 // one less for each empty slot
	}
	line[full%lineSlots] = slot
	s.count++
}

// Remove removes a number and reports whether it was there. Later entries move
// up, so that no tombstones are needed.
func (x *Index) Remove(hash uint64, number uint32) bool {
	s := x.segment(hash)
	mask := uint64(len(s.slots) - 1)
	want := hash>>32<<32 | uint64(number+1)
	at := s.home(want)
	for s.slots[at] != want {
		if s.slots[at] == 0 {
			return false
		}
		at = (at + 1) & mask
	}
	s.closeGap(at)
	s.count--
	x.count--
	return true
}

// closeGap empties a slot and moves up entries that get nearer to their home.
func (s *segment) closeGap(gap uint64) {
	mask := uint64(len(s.slots) - 1)
	for at := (gap + 1) & mask; s.slots[at] != 0; at = (at + 1) & mask {
		if away := (at - s.home(s.slots[at])) & mask; away >= (at-gap)&mask {
			s.slots[gap] = s.slots[at]
			gap = at
		}
	}
	s.slots[gap] = 0
}

// makeRoom grows a full segment, or splits it.
func (x *Index) makeRoom(s *segment, hash uint64) {
	if len(s.slots) < segmentSlots || uint(s.depth) == directoryDepth {
		x.slots += len(s.slots)
		s.refill(make([]uint64, 2*len(s.slots)), s.slots)
		return
	}
	if uint(s.depth) == x.depth {
		x.doubleDirectory()
	}
	x.split(s, hash)
}

// refill inserts old entries into new slots.
func (s *segment) refill(slots, old []uint64) {
	s.slots, s.count = slots, 0
	for _, slot := range old {
		if slot != 0 {
			s.put(s.home(slot), slot)
		}
	}
}

func (x *Index) doubleDirectory() {
	wide := make([]uint32, 2*len(x.directory))
	for i, s := range x.directory {
		wide[2*i], wide[2*i+1] = s, s
	}
	x.directory = wide
	x.depth++
}

// split divides a segment by the next bit of its hashes.
func (x *Index) split(s *segment, hash uint64) {
	var old [segmentSlots]uint64
	copy(old[:], s.slots)
	clear(s.slots)
	s.count = 0
	s.depth++
	depth := s.depth
	x.segments = append(x.segments, segment{slots: make([]uint64, segmentSlots), depth: depth})
	x.slots += segmentSlots
	lower := &x.segments[len(x.segments)-1]
	halves := [2]*segment{lower, x.segment(hash)} // s may have moved
	for _, slot := range old {
		if slot != 0 {
			half := halves[slot>>(64-depth)&1]
			half.put(half.home(slot), slot)
		}
	}
	// The directory entries of the old segment are adjacent. The first half of
	// them now points to the lower part.
	span := 1 << (x.depth - uint(depth))
	first := int(hash>>1>>(63-x.depth)) &^ (2*span - 1)
	for i := range span {
		x.directory[first+i] = uint32(len(x.segments) - 1)
	}
}

// Warm reads the slots at which the searches for some hashes start, and returns a sum of them. The segments are found first, so that
// the reads of the slots overlap.
func (x *Index) Warm(hashes []uint64) (sum uint64) {
	var segments [64]*segment
	hashes = hashes[:min(len(hashes), len(segments))]
	for i, hash := range hashes {
		segments[i] = x.segment(hash)
	}
	for i, hash := range hashes {
		sum ^= segments[i].slots[segments[i].home(hash)]
	}
	return sum
}

// Len is how many numbers the index has.
func (x *Index) Len() int { return x.count }

// Bytes estimates the memory of the index.
func (x *Index) Bytes() int64 {
	return int64(x.slots)*8 + int64(len(x.directory))*4 + int64(len(x.segments))*32
}
