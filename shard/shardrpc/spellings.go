package shardrpc

import "stockade/internal/skuname"

// spellingSetBytes lets a SpellingSet fit into a request as base64. Each name of a set then matches about two in a million
// unrelated SKUs. A smaller set for a few names would return thousands of SKUs of a large catalog.
const spellingSetBytes = 64 << 10

// SpellingSet matches all spellings of some SKUs, and a few other SKUs. It is a Bloom filter with one hash, so a
// shard can search for any number of names in one scan of its index.
type SpellingSet []byte

// NewSpellingSet returns the set for some results of skuname.Fold.
func NewSpellingSet(folded map[string]bool) SpellingSet {
	set := make(SpellingSet, spellingSetBytes)
	for name := range folded {
		index, bit := set.positionOf(skuname.HashFolded(name))
		set[index] |= bit
	}
	return set
}

// matches reports whether a SKU with this result of skuname.Hash may be a spelling of a name in the set, which must not be empty.
func (s SpellingSet) matches(hash uint32) bool {
	index, bit := s.positionOf(hash)
	return s[index]&bit != 0
}

// positionOf returns the bit of a hash. All releases must compute the same one.
func (s SpellingSet) positionOf(hash uint32) (index uint32, bit byte) {
	return hash / 8 % uint32(len(s)), 1 << (hash % 8)
}
