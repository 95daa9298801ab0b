package shard

import (
	"context"
	"fmt"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// A follower that has another entry at the last index of a snapshot that it is sent can't go on
// (see package snapshots). Its node stops, and is good again after a start. Its log ends with the
// snapshot's last entry, or behind it.
func TestSnapshotConflictingWithLogStopsNode(t *testing.T) {
	for _, beyond := range []uint64{0, 10} {
		t.Run(fmt.Sprintf("%d entries beyond", beyond), func(t *testing.T) { simtime.Test(t, conflictCase{beyond}.run) })
	}
}

type conflictCase struct {
	extraEntries uint64 // entries of the follower behind the snapshot's last index
}

func (k conflictCase) startCluster(t *testing.T) *testCluster {
	c := newTestCluster(t, 3, 1, func(cfg *Config) {
		cfg.Storage.Trailing = 0
	})
	c.startAll()
	return c
}

// createConflict cuts the leader off while it writes entries that are never committed,
// has the others go on until there is a snapshot that ends among the indexes of
// these entries, and lets it come back.
func (k conflictCase) createConflict(t *testing.T, c *testCluster) (follower, leader *Node) {
	t.Helper()
	const lost = 30
	follower = c.waitForLeader(0)
	r := follower.replica(0)
	c.createSKU(follower, 0, "before")
	for _, n := range c.nodes {
		eventually(t, "all have what was before", func() bool { return hasSKU(n, 0, "before") })
	}
	c.net.Isolate(string(follower.ID()), true)
	for range lost {
		_ = r.group.Raft.Apply([]byte("never committed"), time.Second)
	}
	eventually(t, "the leader loses its term", func() bool { return !r.group.Leading() })
	last := r.group.Raft.LastIndex()

	leader = c.waitForLeader(0)
	o := leader.replica(0)
	for i := 0; o.group.Raft.AppliedIndex() < last-k.extraEntries; i++ {
		c.createLargeSKU(leader, 0, fmt.Sprintf("sku-%d", i))
	}
	must(t, o.group.Raft.Snapshot().Error())
	c.createSKU(leader, 0, "last")
	if first, err := leader.wal.Log(0).FirstIndex(); err != nil || o.group.Raft.AppliedIndex() != last-k.extraEntries+1 || first < last-lost {
		t.Fatalf("the leader has entries %d to %d: %v; the follower's end with %d", first, o.group.Raft.AppliedIndex(), err, last)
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
		t.Fatal("the node goes on")
	}
	c.createSKU(leader, 0, "meanwhile")
	must(t, node.Close(context.Background()))
	c.start(name)
	again := c.nodes[name]
	for _, sku := range []string{"before", "sku-0", "last", "meanwhile"} {
		eventually(t, "the follower has "+sku, func() bool { return hasSKU(again, 0, sku) })
	}
	c.stop(name) // what it has written meanwhile is whole
	c.start(name)
	c.createSKU(c.waitForLeader(0), 0, "end")
	again = c.nodes[name]
	eventually(t, "the follower goes on", func() bool { return hasSKU(again, 0, "end") })
	if n := countAlarms(t, leader, again, "snapshots"); n != 0 {
		t.Errorf("%v alarms", n)
	}
}
