package allocator

// LineSet is a set of positions in a list of lines. The zero value is the empty set.
//
// A set that contains only the first MaxLinesFormat5 positions needs no allocation. Copies of a larger set share
// memory, so finish a set before you copy it.
type LineSet struct {
	first uint32 // One bit for each of the first MaxLinesFormat5 positions.
	rest  []byte // One bit for each further position. The last byte is never zero.
}

// NewLineSet returns the set of the given positions.
func NewLineSet(positions ...int) LineSet {
	var s LineSet
	for _, i := range positions {
		s.Add(i)
	}
	return s
}

// Has reports whether the set contains position i.
func (s LineSet) Has(i int) bool {
	if i < MaxLinesFormat5 {
		return s.first>>i&1 != 0
	}
	i -= MaxLinesFormat5
	return i/8 < len(s.rest) && s.rest[i/8]>>(i%8)&1 != 0
}

// Add adds position i, which must be less than MaxLines.
func (s *LineSet) Add(i int) {
	if i < MaxLinesFormat5 {
		s.first |= 1 << i
		return
	}
	i -= MaxLinesFormat5
	for len(s.rest) <= i/8 {
		s.rest = append(s.rest, 0)
	}
	s.rest[i/8] |= 1 << (i % 8)
}

// IsZero reports whether the set is empty.
func (s LineSet) IsZero() bool { return s.first == 0 && len(s.rest) == 0 }

const (
	// lineSetFlagRest is set in the encoded number of a LineSet if the bits of further positions follow.
	lineSetFlagRest = 1 << MaxLinesFormat5
	// maxLineSetRestLen is the maximum length of LineSet.rest.
	maxLineSetRestLen = (MaxLines - MaxLinesFormat5 + 7) / 8
)

// lineSet encodes or decodes a LineSet. A set of the first MaxLinesFormat5 positions is a single number, as in
// format 5.
func (x *coder) lineSet(s *LineSet) {
	bits := uint64(s.first)
	if len(s.rest) > 0 {
		bits |= lineSetFlagRest
	}
	codeNumber(x, &bits, 0, 2*lineSetFlagRest-1)
	s.first = uint32(bits)
	if bits&lineSetFlagRest != 0 {
		x.blob(&s.rest, maxLineSetRestLen, "too many lines")
		x.check(len(s.rest) > 0 && s.rest[len(s.rest)-1] != 0, "empty part")
	}
}

// optionalLineSet encodes or decodes a non-empty LineSet if presenceBit is set. Otherwise it does nothing.
func (x *coder) optionalLineSet(presenceBit byte, s *LineSet) {
	if presenceBit != 0 {
		x.lineSet(s)
		x.check(!s.IsZero(), "empty part")
	}
}
