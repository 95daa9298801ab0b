package waitqueue

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"stockade/allocator"
)

// drawOffers draws the offers of a cluster: some empty, some with much, with
// even, uneven or unknown demand.
func drawOffers(t *rapid.T) []offer {
	offers := make([]offer, rapid.IntRange(1, 64).Draw(t, "shards"))
	top := rapid.SampledFrom([]int64{3, 100, 10_000, allocator.MaxOnHand / 64}).Draw(t, "top")
	fastest := rapid.SampledFrom([]float64{0, 1, 100, 100_000}).Draw(t, "fastest")
	for i := range offers {
		offers[i] = offer{
			Shard:     allocator.ShardID(i),
			Available: allocator.Quantity(rapid.Int64Range(0, top).Draw(t, "available")),
			Rate:      rapid.Float64Range(0, fastest).Draw(t, "rate"),
		}
	}
	return offers
}

func totalOf(offers []offer) (total allocator.Quantity) {
	for _, b := range offers {
		total += b.Available
	}
	return total
}

func TestAsksCoverTheNeed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		offers := drawOffers(t)
		home := allocator.ShardID(rapid.IntRange(0, len(offers)-1).Draw(t, "home"))
		elsewhere := totalOf(offers) - offers[home].Available
		need := allocator.Quantity(rapid.Int64Range(0, int64(elsewhere)+3).Draw(t, "need"))
		turn := rapid.IntRange(0, 1<<40).Draw(t, "turn")

		all := asks(home, need, offers, turn)
		var asked allocator.Quantity
		seen := map[allocator.ShardID]bool{home: true}
		for _, a := range all {
			if seen[a.Giver] {
				t.Fatalf("shard %d is asked twice, or is the home itself: %+v", a.Giver, all)
			}
			seen[a.Giver] = true
			if a.Quantity < 1 || a.Quantity > offers[a.Giver].Available {
				t.Fatalf("ask %+v of %+v", a, offers[a.Giver])
			}
			asked += a.Quantity
		}
		if want := min(need, elsewhere); asked != want {
			t.Fatalf("asked for %d, want %d", asked, want)
		}
		if again := asks(home, need, rapid.Permutation(offers).Draw(t, "order"), turn); !slices.Equal(all, again) {
			t.Fatalf("the order of the offers matters: %+v and %+v", all, again)
		}
	})
}

// Homes that are short at the same moment do not all ask the same of equal givers.
func TestHomesAskDifferentGivers(t *testing.T) {
	offers := make([]offer, 64)
	for i := range offers {
		offers[i] = offer{Shard: allocator.ShardID(i), Available: 1}
	}
	asked := map[allocator.ShardID]int{}
	for home := range 64 {
		asked[asks(allocator.ShardID(home), 1, offers, 0)[0].Giver]++
	}
	if len(asked) < 32 {
		t.Errorf("64 homes ask only %d givers", len(asked))
	}
	offers[9].Available = 100
	if a := asks(3, 1, offers, 0); a[0].Giver != 9 {
		t.Errorf("the richest is shard 9, asked is %+v", a)
	}
	offers[9].Rate = 100 / askLag // sold out by the time it is asked
	if a := asks(3, 1, offers, 0); a[0].Giver == 9 {
		t.Errorf("asked is shard 9, which will have none")
	}
}
