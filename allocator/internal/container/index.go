package container

// Index maps 64-bit hashes to 32-bit values. The ledger uses it to find records by key, buckets by SKU, and pages
// by number. It stores only 32 bits of each hash and no keys, so the caller must compare the key of each value that
// a search returns.
//
// Index uses extendible hashing: a directory points to small open-addressing tables (segments), and a full segment
// is split. An insertion therefore moves at most segmentSplitSlots entries, regardless of the size of the index.
// Segments are never merged, because the next flash sale may need them again.
type Index struct {
	directory      []uint32 // Maps the top bits of a hash to a segment. It has 1<<directoryDepth entries.
	segments       []segment
	directoryDepth uint
	count          int
	totalSlots     int // The total slots in all segments, for the memory estimate.
}

const (
	initialSegmentSlots = 16 // The slots in the only segment of an empty index.
	// A segment of this size is split instead of grown, so an insertion moves at most 8 KiB.
	segmentSplitSlots = 1024
	// slotsPerCacheLine is the number of slots in one cache line. A search starts at the beginning of a cache line,
	// so that most searches read only one.
	slotsPerCacheLine = 8
	// maxDirectoryDepth limits the directory to a million segments, which is more than a shard's memory can fill. A
	// full segment at this depth, which needs many equal hashes, grows instead of being split.
	maxDirectoryDepth = 20
)

// segment is one open-addressing table with linear probing. A slot contains the upper 32 bits of the hash, followed
// by the value plus one. An empty slot is zero.
type segment struct {
	slots []uint64 // The length is a power of two.
	count uint32
	depth uint8 // The number of top hash bits that all entries share.
}

// MaxIndexValue is the largest value that an Index can store.
const MaxIndexValue = 1<<32 - 2

// NewIndex returns an empty index.
func NewIndex() Index {
	return Index{
		directory: []uint32{0}, segments: []segment{{slots: make([]uint64, initialSegmentSlots)}}, totalSlots: initialSegmentSlots,
	}
}

// NewIndexFor returns an empty index with the segments that inserting n values would create. Inserting the values
// then moves few entries.
func NewIndexFor(n int) Index {
	// With more entries per segment on average, nearly all segments would be split.
	const maxAverageEntries = segmentSplitSlots / 16 * 15
	depth := uint(0)
	for n>>depth > maxAverageEntries && depth < maxDirectoryDepth {
		depth++
	}
	if depth == 0 {
		return NewIndex()
	}
	x := Index{
		directory:      make([]uint32, 1<<depth),
		segments:       make([]segment, 1<<depth),
		directoryDepth: depth,
		totalSlots:     segmentSplitSlots << depth,
	}
	for i := range x.segments {
		x.directory[i] = uint32(i)
		x.segments[i] = segment{slots: make([]uint64, segmentSplitSlots), depth: uint8(depth)}
		clear(x.segments[i].slots) // New memory that is read before it is written causes two page faults instead of one.
	}
	return x
}

// startSlot returns the position at which the search for an entry starts. It depends only on the 32 hash bits that
// are stored in the slot, so entries can be moved without knowing their keys. The directory uses the highest of
// those bits, and startSlot uses the lowest.
func (s *segment) startSlot(slot uint64) uint64 {
	return slot >> 32 * slotsPerCacheLine & uint64(len(s.slots)-1)
}

func (x *Index) segmentFor(hash uint64) *segment {
	return &x.segments[x.directory[hash>>1>>(63-x.directoryDepth)]]
}

// Probe iterates over the values that may belong to a hash, one cache line at a time. The used slots of a cache
// line always come first, because an insertion takes the first free slot and a removal closes its gap.
type Probe struct {
	segment  *segment
	hash     uint64
	nextSlot uint64 // The next slot to examine.
}

// Probe starts a search for the values with the given hash.
func (x *Index) Probe(hash uint64) Probe {
	s := x.segmentFor(hash)
	return Probe{segment: s, hash: hash, nextSlot: s.startSlot(hash)}
}

// Next returns the next candidate value. It returns false if there are no more.
func (p *Probe) Next() (uint32, bool) {
	slots := p.segment.slots
	mask := uint64(len(slots) - 1)
	for {
		if p.nextSlot%slotsPerCacheLine == 0 {
			line := (*[slotsPerCacheLine]uint64)(slots[p.nextSlot&mask:])
			if p.hasNoMatchIn(line) {
				if line[slotsPerCacheLine-1] == 0 {
					return 0, false
				}
				p.nextSlot += slotsPerCacheLine
				continue
			}
		}
		slot := slots[p.nextSlot&mask]
		if slot == 0 {
			return 0, false
		}
		p.nextSlot++
		if slot>>32 == p.hash>>32 {
			return uint32(slot) - 1, true
		}
	}
}

// hasNoMatchIn reports whether no slot in a cache line matches the probe's hash. That is the common case, so
// checking all slots without branching is faster than stopping early.
func (p *Probe) hasNoMatchIn(line *[slotsPerCacheLine]uint64) bool {
	var match uint64
	tag := p.hash >> 32
	for _, slot := range line {
		match |= (slot>>32 ^ tag) - 1 // The subtraction sets the top bit if the tags are equal.
	}
	return match>>63 == 0
}

// Insert adds a value that is not in the index yet.
func (x *Index) Insert(hash uint64, value uint32) {
	p := x.Probe(hash)
	x.InsertAt(&p, value)
}

// InsertAll adds values that are not in the index yet, each with the hash at the same position. In a large index it is
// faster than Insert, because its cache misses overlap.
func (x *Index) InsertAll(hashes []uint64, values []uint32) {
	for i, hash := range hashes {
		if i%maxPrefetchedHashes == 0 {
			x.Prefetch(hashes[i:])
		}
		x.Insert(hash, values[i])
	}
}

// FirstMissing returns the position of the first value that a search for the hash at the same position does not find.
// It returns false if the index contains all values.
func (x *Index) FirstMissing(hashes []uint64, values []uint32) (at int, missing bool) {
	for i, hash := range hashes {
		if i%maxPrefetchedHashes == 0 {
			x.Prefetch(hashes[i:])
		}
		if _, found := x.segmentFor(hash).find(packSlot(hash, values[i])); !found {
			return i, true
		}
	}
	return 0, false
}

func packSlot(hash uint64, value uint32) uint64 { return hash>>32<<32 | uint64(value+1) }

// find returns the position of an entry, and whether it exists.
func (s *segment) find(slot uint64) (at uint64, found bool) {
	mask := uint64(len(s.slots) - 1)
	for at = s.startSlot(slot); s.slots[at] != slot; at = (at + 1) & mask {
		if s.slots[at] == 0 {
			return 0, false
		}
	}
	return at, true
}

// InsertAt adds a value at the first free slot from the position of the probe p. The index must not have changed since
// the probe started.
func (x *Index) InsertAt(p *Probe, value uint32) {
	s := p.segment
	for s.isFull() {
		x.makeRoom(s, p.hash)
		s = x.segmentFor(p.hash)
		p.nextSlot = s.startSlot(p.hash)
	}
	s.put(p.nextSlot&^(slotsPerCacheLine-1), packSlot(p.hash, value))
	x.count++
}

// isFull reports whether at least seven eighths of the slots are used. Searches become slow beyond that.
func (s *segment) isFull() bool { return int(s.count) >= len(s.slots)/8*7 }

// put stores an entry in the first cache line with a free slot, starting at position at. The segment must have a
// free slot.
func (s *segment) put(at, slot uint64) {
	mask := uint64(len(s.slots) - 1)
	for at &= mask; s.slots[at+slotsPerCacheLine-1] != 0; {
		at = (at + slotsPerCacheLine) & mask
	}
	line := (*[slotsPerCacheLine]uint64)(s.slots[at:])
	used := uint64(slotsPerCacheLine)
	for _, old := range line {
		used -= (old&(1<<32-1) - 1) >> 63 // Subtract one for each empty slot.
	}
	line[used%slotsPerCacheLine] = slot
	s.count++
}

// Remove removes a value and reports whether it was present. It shifts later entries back, so that the index needs
// no tombstones.
func (x *Index) Remove(hash uint64, value uint32) bool {
	s := x.segmentFor(hash)
	at, found := s.find(packSlot(hash, value))
	if !found {
		return false
	}
	s.closeGap(at)
	s.count--
	x.count--
	return true
}

// closeGap empties a slot, and shifts back the following entries that thereby get closer to their start slot.
func (s *segment) closeGap(gap uint64) {
	mask := uint64(len(s.slots) - 1)
	for at := (gap + 1) & mask; s.slots[at] != 0; at = (at + 1) & mask {
		if distance := (at - s.startSlot(s.slots[at])) & mask; distance >= (at-gap)&mask {
			s.slots[gap] = s.slots[at]
			gap = at
		}
	}
	s.slots[gap] = 0
}

// makeRoom grows or splits a full segment.
func (x *Index) makeRoom(s *segment, hash uint64) {
	if len(s.slots) < segmentSplitSlots || uint(s.depth) == maxDirectoryDepth {
		x.totalSlots += len(s.slots)
		s.rehash(make([]uint64, 2*len(s.slots)), s.slots)
		return
	}
	if uint(s.depth) == x.directoryDepth {
		x.doubleDirectory()
	}
	x.split(s, hash)
}

// rehash replaces the segment's table with slots, and inserts the entries from old.
func (s *segment) rehash(slots, old []uint64) {
	s.slots, s.count = slots, 0
	for _, slot := range old {
		if slot != 0 {
			s.put(s.startSlot(slot), slot)
		}
	}
}

func (x *Index) doubleDirectory() {
	wide := make([]uint32, 2*len(x.directory))
	for i, s := range x.directory {
		wide[2*i], wide[2*i+1] = s, s
	}
	x.directory = wide
	x.directoryDepth++
}

// split divides a segment by the next bit of its hashes.
func (x *Index) split(s *segment, hash uint64) {
	var old [segmentSplitSlots]uint64
	copy(old[:], s.slots)
	clear(s.slots)
	s.count = 0
	s.depth++
	depth := s.depth
	x.segments = append(x.segments, segment{slots: make([]uint64, segmentSplitSlots), depth: depth})
	x.totalSlots += segmentSplitSlots
	lower := &x.segments[len(x.segments)-1]
	halves := [2]*segment{lower, x.segmentFor(hash)} // The append may have moved s.
	for _, slot := range old {
		if slot != 0 {
			half := halves[slot>>(64-depth)&1]
			half.put(half.startSlot(slot), slot)
		}
	}
	// The directory entries of the old segment are adjacent. The first half of
	// them now points to the lower part.
	span := 1 << (x.directoryDepth - uint(depth))
	first := int(hash>>1>>(63-x.directoryDepth)) &^ (2*span - 1)
	for i := range span {
		x.directory[first+i] = uint32(len(x.segments) - 1)
	}
}

// maxPrefetchedHashes is the number of hashes that one call of Prefetch handles.
const maxPrefetchedHashes = 64

// Prefetch loads the start slots of up to 64 hashes into the CPU cache. It looks up all segments first, so that the
// memory reads of the slots overlap. The result only keeps the compiler from removing the reads.
//
//go:noinline
func (x *Index) Prefetch(hashes []uint64) (sum uint64) {
	var segments [maxPrefetchedHashes]*segment
	hashes = hashes[:min(len(hashes), len(segments))]
	for i, hash := range hashes {
		segments[i] = x.segmentFor(hash)
	}
	for i, hash := range hashes {
		sum ^= segments[i].slots[segments[i].startSlot(hash)]
	}
	return sum
}

// Len returns the number of values in the index.
func (x *Index) Len() int { return x.count }

// MemoryBytes returns an estimate of the memory that the index uses.
func (x *Index) MemoryBytes() int64 {
	return int64(x.totalSlots)*8 + int64(len(x.directory))*4 + int64(len(x.segments))*32
}
