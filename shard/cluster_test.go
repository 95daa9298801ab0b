package shard

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

// Three nodes form a cluster, elect, commit, lose a leader, go on, and find
// everything again after a restart of all.
func TestClusterSurvivesFailoverAndRestart(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		first := c.waitForLeader(0)
		if res := c.createSKU(first, 0, "before"); !res.Created {
			t.Fatalf("not created: %+v", res)
		}

		c.net.Isolate(string(first.ID()), true)
		lost := c.nodes[string(first.ID())]
		delete(c.nodes, string(first.ID()))
		second := c.waitForLeader(0)
		c.createSKU(second, 0, "between")
		eventually(t, "the cut-off leader steps down", func() bool { return !lost.replica(0).group.Leading() })
		c.net.Isolate(string(first.ID()), false)
		c.nodes[string(first.ID())] = lost
		eventually(t, "the former leader catches up", func() bool { return hasSKU(lost, 0, "between") })

		id := first.Cluster().ID
		c.stopAll()
		c.startAll()
		c.createSKU(c.waitForLeader(0), 0, "after")
		for _, n := range c.nodes {
			if n.Cluster().ID != id {
				t.Errorf("%s is in cluster %s, was in %s", n.ID(), n.Cluster().ID, id)
			}
			for _, sku := range []string{"before", "between", "after"} {
				eventually(t, string(n.ID())+" has "+sku, func() bool { return hasSKU(n, 0, sku) })
			}
		}
	})
}

// Many groups share one port; each gets a leader, and every node can have a
// command applied on every shard.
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
				if res := c.createSKU(n, shard, skuAnchoredOn(shard, shards, name)); !res.Created {
					t.Fatalf("shard %d through %s: %+v", s, name, res)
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
			began := time.Now()
			c.createSKU(leader, 0, fmt.Sprintf("sku-%d", i))
			slowest = max(slowest, time.Since(began))
			eventually(t, "all know it", func() bool { return c.allHaveSKU(fmt.Sprintf("sku-%d", i)) })
			idle = max(idle, time.Since(began))
		}
		if slowest > 20*time.Millisecond {
			t.Errorf("a commit took %v", slowest)
		}
		if idle > 30*time.Millisecond {
			t.Errorf("followers of an idle leader were %v behind", idle)
		}

		// With an entry every 10 ms they are one entry behind.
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
			t.Errorf("followers were more than one entry behind %d times of 50", late)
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
