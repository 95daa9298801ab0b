package shard

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/shard/cluster/clusterconfig"
)

// startWithFirstPlacement starts the nodes, and blocks configuration changes until they restart. The cluster is then placed
// as if an earlier release had formed it.
func (c *testCluster) startWithFirstPlacement() *clusterconfig.Cluster {
	c.startAll()
	for _, n := range c.nodes {
		n.changeSemaphore <- struct{}{}
	}
	c.waitForPlacement()
	first := c.nodes["n1"].Cluster()
	if first.Revision != 0 {
		c.t.Fatalf("the cluster has revision %d, want 0", first.Revision)
	}
	return first
}

// waitForNewPlacement waits until the cluster has left revision 0 and its replicas have moved.
func (c *testCluster) waitForNewPlacement() *clusterconfig.Cluster {
	eventually(c.t, "the placement changes", func() bool { return c.nodes["n1"].Cluster().Revision > 0 })
	c.waitForPlacement()
	return c.nodes["n1"].Cluster()
}

func TestNewClusterSpreadsActiveLeaders(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 6, func(cfg *Config) { cfg.InUse = 3 })
		c.startAll()
		defer c.stopAll()
		c.waitForNewPlacement()
		leaders := make(map[*Node]bool)
		for shard := range allocator.ShardID(3) {
			leaders[c.waitForLeader(shard)] = true
		}
		if len(leaders) != 3 {
			t.Errorf("%d nodes lead the active shards, want 3", len(leaders))
		}
	})
}

// TestUpgradeDoesNotPlanAgain restarts the cluster of TestNewClusterSpreadsActiveLeaders at revision 0.
func TestUpgradeDoesNotPlanAgain(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 6, func(cfg *Config) { cfg.InUse = 3 })
		defer c.stopAll()
		c.startWithFirstPlacement()
		c.stopAll()
		c.startAll()
		<-time.After(10 * time.Second)
		if revision := c.waitForLeader(0).Cluster().Revision; revision != 0 {
			t.Errorf("the revision is %d, want 0", revision)
		}
	})
}

func TestUpgradeMovesOnlyInactiveShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 4, 6, func(cfg *Config) { cfg.InUse = 4 })
		defer c.stopAll()
		first := c.startWithFirstPlacement()
		c.stopAll()
		c.start("n1", "n2", "n3")
		<-time.After(10 * time.Second)
		if revision := c.waitForLeader(0).Cluster().Revision; revision != 0 {
			t.Errorf("the revision is %d while a node is down, want 0", revision)
		}
		c.start("n4")
		hosts := c.waitForNewPlacement().Hosts
		if !hosts[:4].Equal(first.Hosts[:4]) || slices.Contains(slices.Concat(hosts[4:]...), "n4") {
			t.Errorf("the placement changed from %v to %v, want only the inactive shards to follow shard 0", first.Hosts, hosts)
		}
	})
}

// TestInactiveShardWithoutQuorumBlocksNothing loses the nodes n4 to n6, which have the inactive shard 1. A restore must
// then give a cluster that can be split.
func TestInactiveShardWithoutQuorumBlocksNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		oneActiveShard := func(cfg *Config) { cfg.InUse = 1 }
		c := newTestCluster(t, 6, 2, oneActiveShard)
		defer c.stopAll()
		c.startWithFirstPlacement()
		c.createSKU(c.waitForLeader(0), 0, "mug")
		c.stopAll()
		c.start("n1", "n2", "n3")
		var withCopy, withoutCopy bytes.Buffer
		must(t, c.waitForLeader(0).Backup(t.Context(), &withoutCopy))
		c.start("n4")
		must(t, c.waitForLeader(0).Backup(t.Context(), &withCopy))
		must(t, c.changeCluster(clusterconfig.Remove, "n6"))
		<-time.After(time.Minute)
		if _, isMember := c.nodes["n1"].Cluster().Member("n6"); !isMember {
			t.Error("n6 is no member, want it to stay while n5 could return and give its Raft group a quorum")
		}
		for _, name := range []string{"n5", "n4"} {
			must(t, c.changeCluster(clusterconfig.Remove, name))
		}
		eventually(t, "the removals finish", func() bool { return len(c.nodes["n1"].Cluster().Members) == 3 })
		if err := waitForFatal(t, c.nodes["n4"]); !errors.Is(err, clusterconfig.ErrRemoved) || !RestartWouldFailAgain(err) {
			t.Errorf("n4 stopped with %v, want ErrRemoved, after which a restart does not help", err)
		}

		for _, saved := range []*bytes.Buffer{&withCopy, &withoutCopy} {
			restored := newTestCluster(t, 1, 2, oneActiveShard)
			restored.startAll()
			_, err := restored.waitForLeader(0).Restore(context.Background(), saved)
			if err == nil {
				err = restored.changeCluster(clusterconfig.Split, "")
			}
			if err != nil || !hasSKU(restored.nodes["n1"], 0, "mug") {
				t.Errorf("the restore and the split returned %v, want a split cluster with the SKU", err)
			}
			restored.stopAll()
		}
	})
}

// TestInactiveCopyDoesNotMakeBackupIncomplete leaves the inactive shard 1 only in the memory of one node.
func TestInactiveCopyDoesNotMakeBackupIncomplete(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 6, 2, func(cfg *Config) { cfg.InUse = 1 })
		defer c.stopAll()
		c.startWithFirstPlacement()
		c.stop("n5")
		c.stop("n6")
		must(t, os.RemoveAll(c.config("n4").DataDir))
		eventually(t, "n4 stops its replica", func() bool { return len(c.nodes["n4"].replicas.allStopped()) > 0 })
		must(t, c.waitForLeader(0).Backup(t.Context(), io.Discard))
	})
}
