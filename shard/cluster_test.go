package shard

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

// TestClusterSurvivesFailoverAndRestart checks that three nodes keep all committed writes through the loss of the
// leader and a restart of all nodes.
func TestClusterSurvivesFailoverAndRestart(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		first := c.waitForLeader(0)
		if res := c.createSKU(first, 0, "before"); !res.CreatedSKU {
			t.Fatalf("PutSKU returned %+v, want Created", res)
		}

		c.net.Isolate(string(first.ID()), true)
		lost := c.nodes[string(first.ID())]
		delete(c.nodes, string(first.ID()))
		second := c.waitForLeader(0)
		c.createSKU(second, 0, "between")
		eventually(t, "the isolated leader steps down", func() bool { return !lost.replica(0).group.IsLeader() })
		c.net.Isolate(string(first.ID()), false)
		c.nodes[string(first.ID())] = lost
		eventually(t, "the former leader catches up", func() bool { return hasSKU(lost, 0, "between") })

		id := first.Cluster().ID
		c.stopAll()
		c.startAll()
		c.createSKU(c.waitForLeader(0), 0, "after")
		for _, n := range c.nodes {
			if n.Cluster().ID != id {
				t.Errorf("%s is in cluster %s after the restart, want %s", n.ID(), n.Cluster().ID, id)
			}
			for _, sku := range []string{"before", "between", "after"} {
				eventually(t, string(n.ID())+" has "+sku, func() bool { return hasSKU(n, 0, sku) })
			}
		}
	})
}

// TestManyGroups checks that many Raft groups can share one port. Each must elect a leader and accept commands
// through every node.
func TestManyGroups(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const shards = 8
		c := newTestCluster(t, 3, shards, nil)
		c.startAll()
		defer c.stopAll()
		for s := range shards {
			for name, n := range c.nodes {
				shard := allocator.ShardID(s)
				c.waitForLeader(shard)
				if res := c.createSKU(n, shard, skuAnchoredOn(shard, shards, name)); !res.CreatedSKU {
					t.Fatalf("PutSKU on shard %d through %s returned %+v, want Created", s, name, res)
				}
			}
		}
	})
}

// TestCommitTimeoutDelaysNothing checks that neither commits nor followers wait for Raft's CommitTimeout. The network
// takes no virtual time, so the test measures only waiting.
func TestCommitTimeoutDelaysNothing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		var slowest, idle time.Duration
		for i := range 20 {
			start := time.Now()
			c.createSKU(leader, 0, fmt.Sprintf("sku-%d", i))
			slowest = max(slowest, time.Since(start))
			eventually(t, "all replicas have the SKU", func() bool { return c.allHaveSKU(fmt.Sprintf("sku-%d", i)) })
			idle = max(idle, time.Since(start))
		}
		if slowest > 20*time.Millisecond {
			t.Errorf("the slowest commit took %v, want at most 20ms", slowest)
		}
		if idle > 30*time.Millisecond {
			t.Errorf("followers of an idle leader lagged by %v, want at most 30ms", idle)
		}

		// With one entry every 10 ms, followers lag by at most one entry.
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()
		var late int
		for i := range 50 {
			<-pace.C
			c.createSKU(leader, 0, fmt.Sprintf("more-%d", i))
			if i > 1 && !c.allHaveSKU(fmt.Sprintf("more-%d", i-2)) {
				late++
			}
		}
		if late > 5 {
			t.Errorf("followers lagged by more than one entry %d times out of 50, want at most 5", late)
		}
		t.Logf("commit %v, idle followers %v", slowest, idle)
	})
}

// allHaveSKU reports whether all nodes have applied the creation of a SKU.
func (c *testCluster) allHaveSKU(sku string) bool {
	for _, n := range c.nodes {
		if !hasSKU(n, 0, sku) {
			return false
		}
	}
	return true
}
