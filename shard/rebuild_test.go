package shard

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// moveReplicaAway takes the directory of a stopped node's replica of shard 0 away, as
// the messages about damage advise.
func (c *testCluster) moveReplicaAway(name string) {
	c.t.Helper()
	dir := filepath.Join(c.config(name).DataDir, clusterconfig.ShardsDir, "0000")
	if err := os.Rename(dir, filepath.Join(c.dir, name+"-damaged")); err != nil {
		c.t.Fatal(err)
	}
}

func (c *testCluster) isRebuilding(name string) bool {
	return c.nodes[name].wal.Log(0).Votes().Withheld()
}

// A replica whose directory was moved away is filled from the others, and then
// votes again.
func TestReplicaIsRebuilt(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "a")
		c.stop("n2")
		c.moveReplicaAway("n2")
		c.start("n2")
		if !c.isRebuilding("n2") {
			t.Error("an empty replica is not marked")
		}
		c.createSKU(c.waitForLeader(0), 0, "b")
		eventually(t, "n2 has everything", func() bool { return hasSKU(c.nodes["n2"], 0, "a") && hasSKU(c.nodes["n2"], 0, "b") })
		eventually(t, "n2 votes again", func() bool { return !c.isRebuilding("n2") })

		// Now it counts: with another node gone it is needed for a majority.
		other := "n1"
		if c.waitForLeader(0).ID() == "n1" {
			other = "n3"
		}
		c.stop(other)
		c.createSKU(c.waitForLeader(0), 0, "c")
	})
}

// A replica that is filled by a snapshot of all there is votes again, also when nothing is
// written any more.
func TestReplicaIsRebuiltOnAnIdleShard(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) {
			cfg.Storage.Trailing = 0
		})
		c.startAll()
		defer c.stopAll()
		if c.waitForLeader(0).ID() == "n2" {
			must(t, c.waitForLeader(0).replica(0).group.Raft.LeadershipTransfer().Error())
			eventually(t, "another one leads", func() bool { return c.waitForLeader(0).ID() != "n2" })
		}
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "a")
		c.stop("n2")
		c.moveReplicaAway("n2")
		must(t, leader.replica(0).group.Raft.Snapshot().Error())
		c.start("n2")
		eventually(t, "n2 votes again", func() bool { return !c.isRebuilding("n2") })
	})
}

// An empty replica must not elect a leader that lacks what it once acknowledged:
// n1 and n2 have "b", n2 loses its disk, n1 is down, n3 never heard of "b".
// Without votes being withheld n2 and n3 would elect n3, and "b" would be gone.
func TestEmptyReplicaDoesNotVote(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "a")
		eventually(t, "all have a", func() bool { return hasSKU(c.nodes["n3"], 0, "a") && hasSKU(c.nodes["n2"], 0, "a") })
		c.stop("n3")
		c.createSKU(c.waitForLeader(0), 0, "b")
		eventually(t, "n1 and n2 have b", func() bool { return hasSKU(c.nodes["n1"], 0, "b") && hasSKU(c.nodes["n2"], 0, "b") })
		c.stop("n2")
		c.stop("n1")
		c.moveReplicaAway("n2")

		c.start("n2", "n3")
		never := time.Now().Add(time.Minute)
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for time.Now().Before(never) {
			for name, n := range c.nodes {
				if n.replica(0).group.Leading() {
					t.Fatalf("%s leads, and an acknowledged write is gone", name)
				}
			}
			<-tick.C
		}
		// A restart must not make it forget that it is empty.
		c.stop("n2")
		c.start("n2")
		if !c.isRebuilding("n2") {
			t.Error("the mark is gone")
		}
		c.start("n1")
		if leader := c.waitForLeader(0); !hasSKU(leader, 0, "b") {
			t.Errorf("%s leads without b", leader.ID())
		}
		eventually(t, "n2 votes again", func() bool { return !c.isRebuilding("n2") })
	})
}
