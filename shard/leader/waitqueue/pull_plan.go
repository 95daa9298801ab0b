package waitqueue

import (
	"cmp"
	"math/bits"
	"slices"

	"stockade/allocator"
)

// pullLagSeconds is the age of a level when the ask based on it is decided, in seconds: 10 to 20 ms of coalescing, and the way.
const pullLagSeconds = 0.02

// donorStock is what another shard has of a SKU, and how many units a second are asked for there.
type donorStock struct {
	Shard     allocator.ShardID
	Available allocator.Quantity
	Rate      float64
}

// plannedPull is what a home shard asks of one giver.
type plannedPull struct {
	Giver    allocator.ShardID
	Quantity allocator.Quantity
}

// planPulls decides which shards a home that lacks need units asks, and for how many: a
// shard with many units first, then the next, until the need is met. The quantities
// add up to the need, or to all there is elsewhere if that is less. None is more than
// its giver has by its level. It is empty when nobody has any.
//
// Levels are some milliseconds old, and a shard that sells fast has less when the ask
// arrives. So givers are sorted by what they will have left then, and only by its order
// of magnitude. Givers of the same power of two come in an order that differs by home
// and turn. Otherwise all homes that are short at the end of a sale would ask the same
// giver, and all but one in vain. The caller increases turn with each round.
func planPulls(home allocator.ShardID, need allocator.Quantity, stocks []donorStock, round int) (pulls []plannedPull) {
	if need <= 0 {
		return nil
	}
	donors := make([]rankedDonor, 0, len(stocks))
	for _, stock := range stocks {
		if stock.Shard != home && stock.Available > 0 {
			donors = append(donors, rankedDonor{stock, bits.Len64(uint64(stock.expectedAvailable())), tieBreaker(home, round, stock.Shard)})
		}
	}
	slices.SortFunc(donors, func(a, stock rankedDonor) int {
		return cmp.Or(cmp.Compare(stock.magnitude, a.magnitude), cmp.Compare(a.tieBreaker, stock.tieBreaker), cmp.Compare(a.Shard, stock.Shard))
	})
	for _, candidate := range donors {
		if need <= 0 {
			break
		}
		part := min(need, candidate.Available)
		pulls = append(pulls, plannedPull{candidate.Shard, part})
		need -= part
	}
	return pulls
}

// rankedDonor is a shard that could be asked.
type rankedDonor struct {
	donorStock
	magnitude  int    // the order of magnitude of what is expected to be left
	tieBreaker uint64 // decides among equals
}

// tieBreaker draws a number for a home, a round and a giver: always the same for the
// same three, and as good as random otherwise (the finish of SplitMix64).
func tieBreaker(home allocator.ShardID, round int, donor allocator.ShardID) uint64 {
	x := uint64(round)<<32 | uint64(home)<<16 | uint64(donor)
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// expectedAvailable is how much is left by the time the shard is asked.
func (d donorStock) expectedAvailable() allocator.Quantity {
	sold := min(max(d.Rate, 0)*pullLagSeconds, float64(d.Available))
	return d.Available - allocator.Quantity(sold)
}
