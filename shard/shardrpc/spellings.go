package shardrpc

import "stockade/internal/skuname"

// A set with these sizes fits into a request as base64. With 10,000 names, it matches about 30 in a million unrelated SKUs.
const (
	spellingSetBytes       = 64 << 10
	spellingSetExtraHashes = 3
)

// SpellingSet matches all spellings of some SKUs, and a few other SKUs. It is a Bloom filter, so a shard can search for any
// number of names in one scan of its index.
type SpellingSet struct {
	SpellingBits []byte `json:"Resembles,omitempty"`
	// ExtraHashes is the number of a name's bits after the first. A node that ignores it only matches more SKUs.
	ExtraHashes uint8 `json:"ResemblesExtraHashes,omitzero"`
}

// NewSpellingSet returns the set for some results of skuname.Fold.
func NewSpellingSet(folded map[string]bool) SpellingSet {
	set := SpellingSet{SpellingBits: make([]byte, spellingSetBytes), ExtraHashes: spellingSetExtraHashes}
	for name := range folded {
		hash := skuname.HashFolded(name)
		for range 1 + spellingSetExtraHashes {
			index, bit := set.positionOf(hash)
			set.SpellingBits[index] |= bit
			hash = nextHash(hash)
		}
	}
	return set
}

func (s SpellingSet) hasSpellings() bool { return len(s.SpellingBits) > 0 }

// matchesHash reports whether a SKU with this result of skuname.Hash may be a spelling of a name in the set, which must not be empty.
func (s SpellingSet) matchesHash(hash uint32) bool {
	for range 1 + int(s.ExtraHashes) {
		if index, bit := s.positionOf(hash); s.SpellingBits[index]&bit == 0 {
			return false
		}
		hash = nextHash(hash)
	}
	return true
}

// positionOf returns the bit of a hash. All releases must compute the same one.
func (s SpellingSet) positionOf(hash uint32) (index uint32, bit byte) {
	return hash / 8 % uint32(len(s.SpellingBits)), 1 << (hash % 8)
}

// nextHash derives a further hash. A position uses only the low bits, so this function mixes the high bits into them. All
// releases must compute the same result.
func nextHash(hash uint32) uint32 {
	hash *= 0x9e3779b1
	return hash ^ hash>>16
}
