package shard

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// moveReplicaAway moves a stopped node's replica of shard 0 out of its data directory, as the error for corruption
// advises.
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

// TestReplicaIsRebuilt checks that a replica whose directory was moved away receives all data again, and then
// votes.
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
			t.Error("the empty replica votes, want it to withhold its votes")
		}
		c.createSKU(c.waitForLeader(0), 0, "b")
		eventually(t, "n2 has everything", func() bool { return hasSKU(c.nodes["n2"], 0, "a") && hasSKU(c.nodes["n2"], 0, "b") })
		eventually(t, "n2 votes again", func() bool { return !c.isRebuilding("n2") })

		// With another node down, the quorum needs the rebuilt replica.
		other := "n1"
		if c.waitForLeader(0).ID() == "n1" {
			other = "n3"
		}
		c.stop(other)
		c.createSKU(c.waitForLeader(0), 0, "c")
	})
}

// TestReplicaIsRebuiltOnAnIdleShard checks that a replica that was rebuilt from a snapshot votes again, even if no
// entry follows the snapshot.
func TestReplicaIsRebuiltOnAnIdleShard(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) {
			keepEntries(cfg, 0)
		})
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		if c.waitForLeader(0).ID() == "n2" {
			must(t, c.waitForLeader(0).replica(0).group.TransferLeadership(t.Context(), ""))
			eventually(t, "another one leads", func() bool { return c.waitForLeader(0).ID() != "n2" })
		}
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "a")
		c.stop("n2")
		c.moveReplicaAway("n2")
		snapshotWithoutAbsentees(t, leader)
		c.start("n2")
		eventually(t, "n2 votes again", func() bool { return !c.isRebuilding("n2") })
	})
}

// TestEmptyReplicaDoesNotVote checks that an empty replica cannot elect a leader that lacks an acknowledged write.
// Only n1 and n2 have "b". Then n1 goes down and n2 loses its replica. If n2 voted, n3 would be elected and "b"
// would be lost.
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
				if n.replica(0).group.IsLeader() {
					t.Fatalf("%s leads without an acknowledged write, want no leader", name)
				}
			}
			<-tick.C
		}
		// The votes must stay withheld across a restart.
		c.stop("n2")
		c.start("n2")
		if !c.isRebuilding("n2") {
			t.Error("the empty replica votes after a restart, want it to withhold its votes")
		}
		c.start("n1")
		if leader := c.waitForLeader(0); !hasSKU(leader, 0, "b") {
			t.Errorf("%s leads without b, want the write to survive", leader.ID())
		}
		eventually(t, "n2 votes again", func() bool { return !c.isRebuilding("n2") })
	})
}
