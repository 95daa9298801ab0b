package waitqueue

import (
	"cmp"
	"math/bits"
	"slices"

	"stockade/allocator"
)

// askLag is the age of a level when the ask based on it is decided, in seconds: 10 to 20 ms of coalescing, and the way.
const askLag = 0.02

// offer is what another shard has of a SKU, and how many units a second are asked for there.
type offer struct {
	Shard     allocator.ShardID
	Available allocator.Quantity
	Rate      float64
}

// ask is what a home shard asks of one giver.
type ask struct {
	Giver    allocator.ShardID
	Quantity allocator.Quantity
}

// asks decides which shards a home that lacks need units asks, and for how many: a
// shard with many units first, then the next, until the need is met. The quantities
// add up to the need, or to all there is elsewhere if that is less. None is more than
// its giver has by its level. It is empty when nobody has any.
//
// Levels are some milliseconds old, and a shard that sells fast has less when the ask
// arrives. So givers are sorted by what they will have left then, and only by its order
// of magnitude. Givers of the same power of two come in an order that differs by home
// and turn. Otherwise all homes that are short at the end of a sale would ask the same
// giver, and all but one in vain. The caller increases turn with each round.
func asks(home allocator.ShardID, need allocator.Quantity, offers []offer, turn int) (all []ask) {
	if need <= 0 {
		return nil
	}
	givers := make([]giver, 0, len(offers))
	for _, b := range offers {
		if b.Shard != home && b.Available > 0 {
			givers = append(givers, giver{b, bits.Len64(uint64(b.expected())), lot(home, turn, b.Shard)})
		}
	}
	slices.SortFunc(givers, func(a, b giver) int {
		return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(a.lot, b.lot), cmp.Compare(a.Shard, b.Shard))
	})
	for _, g := range givers {
		if need <= 0 {
			break
		}
		part := min(need, g.Available)
		all = append(all, ask{g.Shard, part})
		need -= part
	}
	return all
}

// giver is a shard that could be asked.
type giver struct {
	offer
	size int    // the order of magnitude of what is expected to be left
	lot  uint64 // decides among equals
}

// lot draws a number for a home, a round and a giver: always the same for the
// same three, and as good as random otherwise (the finish of SplitMix64).
func lot(home allocator.ShardID, turn int, giver allocator.ShardID) uint64 {
	x := uint64(turn)<<32 | uint64(home)<<16 | uint64(giver)
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// expected is how much is left by the time the shard is asked.
func (b offer) expected() allocator.Quantity {
	gone := min(max(b.Rate, 0)*askLag, float64(b.Available))
	return b.Available - allocator.Quantity(gone)
}
