package shard

import (
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
)

// TestFullyConnectedNodeLeadsDuringPartialPartition cuts the link between n1 and n2. Node n3, which reaches both,
// must lead all shards until the link works again.
func TestFullyConnectedNodeLeadsDuringPartialPartition(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 3, nil)
		c.net = slowNetwork(0)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		cut := func(wires *memnet.Links, stop bool) {
			wires.BlockDirection("n1", "n2", stop)
			wires.BlockDirection("n2", "n1", stop)
		}
		cut(c.net.Links(), true)
		eventually(t, "n3 leads all shards", func() bool {
			for shard := range allocator.ShardID(3) {
				if !c.nodes["n3"].replica(shard).isReadyLeader() {
					return false
				}
			}
			return true
		})
		cut(c.net.Links(), false)
		c.waitForPlacement()
	})
}
