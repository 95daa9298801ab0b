package shard

import (
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// TestShardsFollowSalesStateInConfig stops sales only in the cluster configuration, as happens if the router dies
// before it informs the shards. A leader must apply the stop before the next reservation, and an idle shard must
// resume by itself.
func TestShardsFollowSalesStateInConfig(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 2, nil)
		c.startAll()
		defer c.stopAll()
		sku := skuAnchoredOn(1, 2, "cup")
		c.createSKU(c.waitForLeader(1), 1, sku)
		change := func(stop bool) {
			if _, err := c.waitForLeader(0).Change(t.Context(), clusterconfig.Change{Op: clusterconfig.StopOrResumeSales, StopSales: stop}); err != nil {
				t.Fatal(err)
			}
		}
		change(true)
		reserve := &allocator.Reserve{Key: allocator.Key{1}, Lines: []allocator.Line{{SKU: allocator.SKU(sku), Quantity: 1}}}
		if res := c.apply(c.waitForLeader(1), 1, reserve.AppendTo(nil)); res.Code != allocator.CodeSKUPaused {
			t.Errorf("Reserve returned %v while sales were stopped, want CodeSKUPaused", res.Code)
		}
		change(false)
		eventually(t, "shard 1 resumes", func() bool { return c.waitForLeader(1).replicas.get(1).fsm.Progress().SalesGeneration == 2 })
	})
}
