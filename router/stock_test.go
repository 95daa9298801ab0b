package router

import (
	"testing"

	"stockade/allocator"
)

// An import bases its counts on these figures, so units that are counted twice would corrupt the stock.
func TestLookCountsMovingUnitsOnce(t *testing.T) {
	c := newFakeCluster(t, 2)
	r := c.router(t)
	put(t, r, "a", 10)
	anchor := allocator.Anchor("a", 2)
	beforeTransfer := c.States[anchor].Bucket("a")
	c.Pull(1-anchor, "a")
	stale := true
	c.Bend = func(report *allocator.BucketReport) {
		if report.Shard == anchor && stale {
			*report = beforeTransfer
			stale = false
		}
	}

	var onHand int64
	err := r.Look(t.Context(), []allocator.SKU{"a"}, func(s *Stock) { onHand = s.Sums().OnHand })
	if err != nil || onHand != 10 {
		t.Errorf("expected 10 units on hand, got %d and error %v", onHand, err)
	}
}
