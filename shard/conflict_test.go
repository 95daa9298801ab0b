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
func TestSnapshotBesideAnotherHistory(t *testing.T) {
	for _, beyond := range []uint64{0, 10} {
		t.Run(fmt.Sprintf("%d entries beyond", beyond), func(t *testing.T) { simtime.Test(t, conflictCase{beyond}.isEnded) })
	}
}

type conflictCase struct {
	beyond uint64 // entries of the follower behind the snapshot's last index
}

func (k conflictCase) cluster(t *testing.T) *testCluster {
	c := newTestCluster(t, 3, 1, func(cfg *Config) {
		cfg.Storage.Trailing = 0
	})
	c.startAll()
	return c
}

// conflict cuts the leader off while it writes entries that are never committed,
// has the others go on until there is a snapshot that ends among the indexes of
// these entries, and lets it come back.
func (k conflictCase) conflict(t *testing.T, c *testCluster) (follower, leader *Node) {
	t.Helper()
	const lost = 30
	follower = c.leader(0)
	r := follower.replica(0)
	c.put(follower, 0, "before")
	for _, n := range c.nodes {
		eventually(t, "all have what was before", func() bool { return knows(n, 0, "before") })
	}
	c.net.Isolate(string(follower.ID()), true)
	for range lost {
		_ = r.group.Raft.Apply([]byte("never committed"), time.Second)
	}
	eventually(t, "the leader loses its term", func() bool { return !r.group.Leading() })
	last := r.group.Raft.LastIndex()

	leader = c.leader(0)
	o := leader.replica(0)
	for i := 0; o.group.Raft.AppliedIndex() < last-k.beyond; i++ {
		c.putLarge(leader, 0, fmt.Sprintf("sku-%d", i))
	}
	check(t, o.group.Raft.Snapshot().Error())
	c.put(leader, 0, "last")
	if first, err := leader.journal.Log(0).FirstIndex(); err != nil || o.group.Raft.AppliedIndex() != last-k.beyond+1 || first < last-lost {
		t.Fatalf("the leader has entries %d to %d: %v; the follower's end with %d", first, o.group.Raft.AppliedIndex(), err, last)
	}
	c.net.Isolate(string(follower.ID()), false)
	return follower, leader
}

func (k conflictCase) isEnded(t *testing.T) {
	c := k.cluster(t)
	defer c.stopAll()
	node, leader := k.conflict(t, c)
	name := string(node.ID())
	delete(c.nodes, name)
	select {
	case err := <-node.Fatal():
		says(t, err.Error(), clusterconfig.ReplicaDir(node.cfg.DataDir, 0), "uncommitted entries", "the snapshot has term", "restart it")
	case <-time.After(time.Minute):
		t.Fatal("the node goes on")
	}
	c.put(leader, 0, "meanwhile")
	check(t, node.Close(context.Background()))
	c.start(name)
	again := c.nodes[name]
	for _, sku := range []string{"before", "sku-0", "last", "meanwhile"} {
		eventually(t, "the follower has "+sku, func() bool { return knows(again, 0, sku) })
	}
	c.stop(name) // what it has written meanwhile is whole
	c.start(name)
	c.put(c.leader(0), 0, "end")
	again = c.nodes[name]
	eventually(t, "the follower goes on", func() bool { return knows(again, 0, "end") })
	if n := alarms(t, leader, again, "snapshots"); n != 0 {
		t.Errorf("%v alarms", n)
	}
}
