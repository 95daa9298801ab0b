package shard

import (
	"context"
	"fmt"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// TestSnapshotConflictingWithLogStopsNode sends a snapshot to a follower that has a different entry at the
// snapshot's last index (see package snapshots). The node must stop, and must work after a restart. The follower's
// log ends either at or after that index.
func TestSnapshotConflictingWithLogStopsNode(t *testing.T) {
	for _, beyond := range []uint64{0, 10} {
		t.Run(fmt.Sprintf("%d entries beyond", beyond), func(t *testing.T) { simtime.Test(t, conflictCase{beyond}.run) })
	}
}

type conflictCase struct {
	extraEntries uint64 // How far the follower's log extends beyond the snapshot.
}

func (k conflictCase) startCluster(t *testing.T) *testCluster {
	c := newTestCluster(t, 3, 1, func(cfg *Config) {
		keepEntries(cfg, 0)
	})
	c.startAll()
	return c
}

// createConflict isolates the leader while it appends entries that are never committed. The other nodes continue,
// and take a snapshot that ends at one of those indexes. The old leader then reconnects as a follower.
func (k conflictCase) createConflict(t *testing.T, c *testCluster) (follower, leader *Node) {
	t.Helper()
	const lost = 30
	follower = c.waitForLeader(0)
	r := follower.replica(0)
	c.createSKU(follower, 0, "before")
	for _, n := range c.nodes {
		eventually(t, "all replicas have the first SKU", func() bool { return hasSKU(n, 0, "before") })
	}
	c.net.Isolate(string(follower.ID()), true)
	for range lost {
		r.group.Append([]byte("never committed"))
	}
	eventually(t, "the leader loses its term", func() bool { return !r.group.IsLeader() })
	last := r.group.LastIndex()

	leader = c.waitForLeader(0)
	o := leader.replica(0)
	for i := 0; o.group.LastIndex() < last-k.extraEntries; i++ {
		c.createLargeSKU(leader, 0, fmt.Sprintf("sku-%d", i))
	}
	must(t, o.group.TakeSnapshot(t.Context()))
	c.createSKU(leader, 0, "last")
	if first, err := leader.wal.Log(0).FirstIndex(); err != nil || o.group.LastIndex() != last-k.extraEntries+1 || first < last-lost {
		t.Fatalf("the leader has entries %d to %d (error %v), want a snapshot within the follower's entries, which end at %d",
			first, o.group.LastIndex(), err, last)
	}
	c.net.Isolate(string(follower.ID()), false)
	return follower, leader
}

func (k conflictCase) run(t *testing.T) {
	c := k.startCluster(t)
	defer c.stopAll()
	node, leader := k.createConflict(t, c)
	name := string(node.ID())
	delete(c.nodes, name)
	select {
	case err := <-node.Fatal():
		assertContains(t, err.Error(), clusterconfig.ReplicaDir(node.cfg.DataDir, 0), "uncommitted entries", "the snapshot has term", "restart it")
	case <-time.After(time.Minute):
		t.Fatal("the node is still running after a minute, want a fatal error")
	}
	c.createSKU(leader, 0, "meanwhile")
	must(t, node.Close(context.Background()))
	c.start(name)
	again := c.nodes[name]
	for _, sku := range []string{"before", "sku-0", "last", "meanwhile"} {
		eventually(t, "the follower has "+sku, func() bool { return hasSKU(again, 0, sku) })
	}
	c.stop(name) // The data written since the restart must be intact.
	c.start(name)
	c.createSKU(c.waitForLeader(0), 0, "end")
	again = c.nodes[name]
	eventually(t, "the follower applies new entries", func() bool { return hasSKU(again, 0, "end") })
	if n := countAlarms(t, leader, again, "snapshots"); n != 0 {
		t.Errorf("got %v snapshot alarms, want 0", n)
	}
}
