package levels

import (
	"testing"

	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// TestCacheAcceptsAnyReply applies arbitrary replies to a cache of two shards. The levels must never be newer than
// the last poll, and a cut must contain each shard exactly once.
func TestCacheAcceptsAnyReply(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := levelCache{shards: make([]*shardCache, 2), activeShards: 2}
		w := &trackedSKU{sku: "a"}
		f := newSubscriberState()
		f.subscription.skus["a"] = true
		for now := range instant(rapid.IntRange(1, 3).Draw(t, "polls")) {
			f.recordPoll(now + 1)
			b.applyReply(f, drawReply(t), func(sku allocator.SKU) *trackedSKU {
				if sku == w.sku {
					return w
				}
				return nil
			})
			if at := instant(b.asOf.Load()); at < 0 || at > now+1 {
				t.Fatalf("asOf is %d, want 0 to %d, the time of the last poll", at, now+1)
			}
			if v := b.viewOf(w); v.cut != nil && !v.cut.IsComplete(2) {
				t.Fatalf("the cut is %+v, want one report for each of 2 shards", v.cut)
			}
		}
	})
}

func drawReply(t *rapid.T) (r shardrpc.LevelsResponse) {
	shard := rapid.Map(rapid.IntRange(0, 3), func(i int) allocator.ShardID { return allocator.ShardID(i) })
	for range rapid.IntRange(0, 4).Draw(t, "shards") {
		levels := shardrpc.ShardLevels{Shard: shard.Draw(t, "shard"), AsOfPoll: rapid.SampledFrom([]uint64{0, 1, 2, 3, 1 << 63}).Draw(t, "as of")}
		for range rapid.IntRange(0, 2).Draw(t, "reports") {
			levels.Changed = append(levels.Changed, allocator.BucketReport{
				SKU: rapid.SampledFrom([]allocator.SKU{"a", "b", ""}).Draw(t, "sku"), Shard: shard.Draw(t, "of"), ActiveShards: 2, HasBucket: rapid.Bool().Draw(t, "known"),
				Flows: []allocator.TransferFlow{{Peer: shard.Draw(t, "peer"), Sent: -1}, {Peer: 900, Received: 7}},
			})
		}
		r.Shards = append(r.Shards, levels)
	}
	return r
}

func TestUntrackedSKUIsAlwaysAvailable(t *testing.T) {
	report := newReport(0, 1, 0)
	report.Policy.Untracked = true
	view := skuView{cut: allocator.Cut{report}}
	view.computeSummary()
	if view.sellableUnits != allocator.UntrackedAvailable {
		t.Errorf("the view has %d sellable units, want %d", view.sellableUnits, allocator.UntrackedAvailable)
	}
}
