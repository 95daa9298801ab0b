package ledger

import (
	"math/bits"

	"stockade/allocator"
)

// guestLimits is the set of the SKUs that this shard anchors, and that have a per-buyer limit without
// allocator.Policy.BuyerRequired. Such a SKU sells to guests until the rules of format 12 apply, so a cluster does not
// switch to that format on its own while the set has a member. The set is derived from the policies, and is not part of a
// snapshot.
type guestLimits struct {
	words []uint64 // One bit for each bucket number.
	count int      // The number of set bits.
}

// update adds a bucket to the set or removes it, according to the bucket's policy.
func (g *guestLimits) update(bucketNo uint32, b *bucket) {
	belongs := b.isAnchor && !b.policy.Deleted && b.policy.MaxPerBuyer != 0 && !b.policy.BuyerRequired
	word, bit := int(bucketNo/64), uint64(1)<<(bucketNo%64)
	isMember := word < len(g.words) && g.words[word]&bit != 0
	switch {
	case belongs && !isMember:
		for len(g.words) <= word {
			g.words = append(g.words, 0)
		}
		g.words[word] |= bit
		g.count++
	case !belongs && isMember:
		g.words[word] &^= bit
		g.count--
	}
}

// LimitsWithoutBuyerRequired returns how many of the SKUs that this shard anchors have a per-buyer limit without
// allocator.Policy.BuyerRequired, and the oldest of those SKUs. It reads one bit for each SKU at most.
func (s *State) LimitsWithoutBuyerRequired() (count int, oldest allocator.SKU) {
	limits := &s.stock.guestLimits
	for i, word := range limits.words {
		if word != 0 {
			bucketNo := uint32(i*64 + bits.TrailingZeros64(word))
			return limits.count, s.stock.at(bucketNo).sku().Clone()
		}
	}
	return 0, ""
}
