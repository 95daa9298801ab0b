package shard

import (
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// TestSalesFollowTheRecord tells no shard of a stop, as when the router dies: its leader takes it from the cluster's record before the next
// reservation, and an idle one resumes by itself.
func TestSalesFollowTheRecord(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 2, nil)
		c.startAll()
		defer c.stopAll()
		sku := skuOn(1, 2, "cup")
		c.put(c.leader(1), 1, sku)
		change := func(stop bool) {
			if _, err := c.leader(0).Change(t.Context(), clusterconfig.Change{Op: clusterconfig.SetSales, Stop: stop}); err != nil {
				t.Fatal(err)
			}
		}
		change(true)
		reserve := &allocator.Reserve{Key: allocator.Key{1}, Lines: []allocator.Line{{SKU: allocator.SKU(sku), Quantity: 1}}}
		if res := c.apply(c.leader(1), 1, reserve.AppendTo(nil)); res.Code != allocator.CodeSKUPaused {
			t.Errorf("it sells: %v", res.Code)
		}
		change(false)
		eventually(t, "shard 1 resumes", func() bool { return c.leader(1).replicas.of(1).fsm.Progress().SalesTurn == 2 })
	})
}
