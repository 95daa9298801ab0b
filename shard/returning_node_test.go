package shard

import (
	"context"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// TestReturningNodeLearnsMembersFromStrangers starts a node when none of the members that it knows is running.
func TestReturningNodeLearnsMembersFromStrangers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 3, nil)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		c.stop("n3")
		for shard := range allocator.ShardID(3) {
			c.waitForLeader(shard)
		}
		for _, name := range []string{"n4", "n5", "n6"} {
			c.join(name)
		}
		must(t, c.changeCluster(clusterconfig.Remove, "n2"))
		t.Logf("n2 has stopped: %v", waitForFatal(t, c.nodes["n2"]))
		must(t, c.nodes["n2"].Close(context.Background()))
		delete(c.nodes, "n2")
		c.stop("n1")

		c.start("n3")
		eventually(t, "n3 knows the current members", func() bool {
			return c.nodes["n3"].Cluster().Revision == c.nodes["n4"].Cluster().Revision
		})
		c.createSKU(c.nodes["n3"], 0, skuAnchoredOn(0, 3, "sku"))
	})
}
