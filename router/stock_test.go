package router

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

// An import bases its counts on these figures, so units that are counted twice would corrupt the stock.
func TestForEachStockCountsMovingUnitsOnce(t *testing.T) {
	c := newFakeCluster(t, 2)
	r := c.router(t)
	mustCreateSKU(t, r, "a", 10)
	anchor := allocator.AnchorShard("a", 2)
	beforeTransfer := c.Ledgers[anchor].FullBucketReport("a")
	c.TransferAllAvailableTo(1-anchor, "a")
	stale := true
	c.AlterBucketReport = func(report *allocator.BucketReport) {
		if report.Shard == anchor && stale {
			*report = beforeTransfer
			stale = false
		}
	}

	var onHand int64
	err := r.ForEachStock(t.Context(), []allocator.SKU{"a"}, func(s *Stock) { onHand = s.TotalLevels().OnHand })
	if err != nil || onHand != 10 {
		t.Errorf("expected 10 units on hand, got %d and error %v", onHand, err)
	}
}

// After an import, many SKUs are in transit together. One pause for each of them would exceed the deadline.
func TestForEachStockRepeatsInexactReadsTogether(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const staleReads = 3
		c := newFakeCluster(t, 2)
		r := c.router(t)
		var skus []allocator.SKU
		beforeTransfer := make(map[allocator.SKU]allocator.BucketReport)
		for i := range 50 {
			sku := allocator.SKU(fmt.Sprint("sku-", i))
			skus = append(skus, sku)
			mustCreateSKU(t, r, string(sku), 10)
			anchor := allocator.AnchorShard(sku, 2)
			beforeTransfer[sku] = c.Ledgers[anchor].FullBucketReport(sku)
			c.TransferAllAvailableTo(1-anchor, sku)
		}
		reads := make(map[allocator.SKU]int)
		c.AlterBucketReport = func(report *allocator.BucketReport) {
			if report.IsAnchor && reads[report.SKU] < staleReads {
				reads[report.SKU]++
				*report = beforeTransfer[report.SKU]
			}
		}

		start := time.Now()
		var onHand int64
		err := r.ForEachStock(t.Context(), skus, func(s *Stock) { onHand += s.TotalLevels().OnHand })
		if err != nil || onHand != 500 {
			t.Errorf("expected 500 units on hand, got %d and error %v", onHand, err)
		}
		if paused := time.Since(start); paused > staleReads*maxRereadBackoff {
			t.Errorf("expected %d pauses of at most %v, got %v in total", staleReads, maxRereadBackoff, paused)
		}
	})
}

// The reports of a SKU with constant transfers may never be exact. Availability reads must succeed all the same.
func TestAvailabilityCountsMovingUnitsOnce(t *testing.T) {
	c := newFakeCluster(t, 2)
	r := c.router(t)
	mustCreateSKU(t, r, "a", 10)
	anchor := allocator.AnchorShard("a", 2)
	beforeTransfer := c.Ledgers[anchor].FullBucketReport("a")
	c.TransferAllAvailableTo(1-anchor, "a")
	c.AlterBucketReport = func(report *allocator.BucketReport) {
		if report.Shard == anchor {
			*report = beforeTransfer
		}
	}

	single, err := r.Availability(t.Context(), "a", false)
	if err != nil || single.Available != 10 || single.InStock != 10 {
		t.Errorf("Availability: expected 10 units, got %+v and error %v", single, err)
	}
	available, err := r.AvailableUnits(t.Context(), []allocator.SKU{"a"})
	if err != nil || available["a"] != 10 {
		t.Errorf("AvailableUnits: expected 10 units, got %v and error %v", available, err)
	}
}
