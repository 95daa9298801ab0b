package ledger

import (
	"math/bits"

	"stockade/allocator"
)

// A guest limit is a per-buyer limit without allocator.Policy.BuyerRequired. Its SKU sells to guests until the rules of
// format 12 apply, so a cluster with guest limits does not switch to that format on its own.

// guestLimits is the set of the anchored SKUs that have a guest limit. It is derived from the policies, and is not part
// of a snapshot.
type guestLimits struct {
	words     []uint64 // One bit for each bucket number.
	count     int      // The number of set bits.
	firstWord int      // The index of the first word that is not zero, if count is not zero.
}

// update adds a bucket to the set or removes it, according to the bucket's policy.
func (g *guestLimits) update(bucketNo uint32, b *bucket) {
	belongs := b.isAnchor && !b.policy.Deleted && b.policy.MaxPerBuyer != 0 && !b.policy.BuyerRequired
	word, bit := int(bucketNo/64), uint64(1)<<(bucketNo%64)
	isMember := word < len(g.words) && g.words[word]&bit != 0
	switch {
	case belongs && !isMember:
		g.add(word, bit)
	case !belongs && isMember:
		g.remove(word, bit)
	}
}

func (g *guestLimits) add(word int, bit uint64) {
	for len(g.words) <= word {
		g.words = append(g.words, 0)
	}
	if g.count == 0 || word < g.firstWord {
		g.firstWord = word
	}
	g.words[word] |= bit
	g.count++
}

func (g *guestLimits) remove(word int, bit uint64) {
	g.words[word] &^= bit
	g.count--
	for g.count > 0 && g.words[g.firstWord] == 0 {
		g.firstWord++
	}
}

// GuestLimits returns how many of the SKUs that this shard anchors have a per-buyer limit without
// allocator.Policy.BuyerRequired, and the oldest of those SKUs. It takes constant time. The name shares memory with the
// state, so a caller that retains it must clone it.
func (s *State) GuestLimits() (count int, oldest allocator.SKU) {
	limits := &s.stock.guestLimits
	if limits.count == 0 {
		return 0, ""
	}
	bucketNo := limits.firstWord*64 + bits.TrailingZeros64(limits.words[limits.firstWord])
	return limits.count, s.stock.at(uint32(bucketNo)).sku()
}
