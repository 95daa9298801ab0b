package shardrpc

import (
	"hash/crc32"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/allocator"
)

const (
	// spellingSetBytesPerSKU lets a SpellingSet match about one in 500 unrelated SKUs.
	spellingSetBytesPerSKU = 64
	// maxSpellingSetBytes lets a SpellingSet fit into a request as base64. A set of 10,000 SKUs then matches about one in 50
	// unrelated SKUs.
	maxSpellingSetBytes = 64 << 10
)

// FoldSKU returns a text that is equal for names that differ only in case, Unicode form or leading zeros.
func FoldSKU(name string) string {
	return strings.TrimLeft(strings.ToLower(norm.NFKC.String(name)), "0")
}

// SpellingSet matches all spellings of some SKUs, and a few other SKUs. It is a Bloom filter with one hash, so a
// shard can search for any number of names in one scan. The empty set matches every SKU.
type SpellingSet []byte

// NewSpellingSet returns the set for some results of FoldSKU.
func NewSpellingSet(folded map[string]bool) SpellingSet {
	set := make(SpellingSet, min(spellingSetBytesPerSKU*len(folded), maxSpellingSetBytes))
	for name := range folded {
		index, bit := set.positionOf(name)
		set[index] |= bit
	}
	return set
}

// Matches reports whether a SKU may be a spelling of a name in the set.
func (s SpellingSet) Matches(sku allocator.SKU) bool {
	if len(s) == 0 {
		return true
	}
	index, bit := s.positionOf(FoldSKU(string(sku)))
	return s[index]&bit != 0
}

// positionOf returns the bit of a folded name. All releases must compute the same one.
func (s SpellingSet) positionOf(folded string) (index int, bit byte) {
	hash := crc32.ChecksumIEEE([]byte(folded))
	return int(hash/8) % len(s), 1 << (hash % 8)
}
