package waitqueue

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/internal/testutil/testseed"
)

// drawDonors draws the stock of each shard in a cluster. The levels range from empty to large.
func drawDonors(t *rapid.T) []donorStock {
	donors := make([]donorStock, rapid.IntRange(1, 64).Draw(t, "shards"))
	top := rapid.SampledFrom([]int64{3, 100, 10_000, allocator.MaxOnHand / 64}).Draw(t, "top")
	for i := range donors {
		donors[i] = donorStock{
			Shard:     allocator.ShardID(i),
			Available: allocator.Quantity(rapid.Int64Range(0, top).Draw(t, "available")),
		}
	}
	return donors
}

func totalAvailable(donors []donorStock) (total allocator.Quantity) {
	for _, b := range donors {
		total += b.Available
	}
	return total
}

func TestPlannedPullsCoverTheNeed(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		donors := drawDonors(t)
		home := allocator.ShardID(rapid.IntRange(0, len(donors)-1).Draw(t, "home"))
		elsewhere := totalAvailable(donors) - donors[home].Available
		need := allocator.Quantity(rapid.Int64Range(0, int64(elsewhere)+3).Draw(t, "need"))
		round := rapid.IntRange(0, 1<<40).Draw(t, "turn")

		all := planPulls(home, need, donors, round)
		var asked allocator.Quantity
		seen := map[allocator.ShardID]bool{home: true}
		for _, a := range all {
			if seen[a.Donor] {
				t.Fatalf("shard %d is the home or appears twice in %+v, want distinct donors", a.Donor, all)
			}
			seen[a.Donor] = true
			if a.Quantity < 1 || a.Quantity > donors[a.Donor].Available {
				t.Fatalf("planned the pull %+v from %+v, want 1 unit up to the donor's level", a, donors[a.Donor])
			}
			asked += a.Quantity
		}
		if want := min(need, elsewhere); asked != want {
			t.Fatalf("the pulls add up to %d units, want %d", asked, want)
		}
		if again := planPulls(home, need, rapid.Permutation(donors).Draw(t, "order"), round); !slices.Equal(all, again) {
			t.Fatalf("two orders of the donors gave the plans %+v and %+v, want the same plan", all, again)
		}
	})
}

// Shards that lack units at the same time must spread their pulls over equally good donors.
func TestHomesPullFromDifferentDonors(t *testing.T) {
	donors := make([]donorStock, 64)
	for i := range donors {
		donors[i] = donorStock{Shard: allocator.ShardID(i), Available: 1}
	}
	asked := map[allocator.ShardID]int{}
	for home := range 64 {
		asked[planPulls(allocator.ShardID(home), 1, donors, 0)[0].Donor]++
	}
	if len(asked) < 32 {
		t.Errorf("64 homes pull from %d donors, want at least 32", len(asked))
	}
	donors[9].Available = 100
	if a := planPulls(3, 1, donors, 0); a[0].Donor != 9 {
		t.Errorf("the plan is %+v, want shard 9 first because it has the most units", a)
	}
}
