package shard

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/atomicfile"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// removeMatching removes the files and the empty directories below dir that match, innermost first.
func removeMatching(t *testing.T, dir string, matches func(fs.DirEntry) bool) {
	t.Helper()
	var paths []string
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && matches(entry) {
			paths = append(paths, path)
		}
		return err
	}))
	for _, path := range slices.Backward(paths) {
		_ = os.Remove(path) // This fails for a directory that is not empty.
	}
}

func removeEmptyDirs(t *testing.T, dir string) { removeMatching(t, dir, fs.DirEntry.IsDir) }

// removeKeepFiles makes a data directory look like one of an earlier release.
func removeKeepFiles(t *testing.T, dir string) {
	removeMatching(t, dir, func(entry fs.DirEntry) bool { return entry.Name() == atomicfile.KeepFile })
}

// TestHarmlessChanges changes the data directories of all nodes. Shard 1 is inactive, so it has no events.
func TestHarmlessChanges(t *testing.T) {
	suite.Require(t, suite.Slow)
	const shards = 2
	for name, tt := range map[string]struct {
		whileStopped bool
		change       func(t *testing.T, dir string)
	}{
		"identical JSON files": {change: func(t *testing.T, dir string) {
			for _, name := range []string{"node.json", "cluster.json"} {
				path := filepath.Join(dir, name)
				must(t, atomicfile.WriteFile(path, readAll(t, path)))
			}
		}},
		"cleanup on running nodes": {change: removeEmptyDirs},
		"cleanup on stopped nodes": {whileStopped: true, change: removeEmptyDirs},
		"cleanup before an upgrade": {whileStopped: true, change: func(t *testing.T, dir string) {
			removeKeepFiles(t, dir)
			removeEmptyDirs(t, dir)
			if _, err := os.Stat(clusterconfig.ReplicaDir(dir, 1)); err == nil {
				t.Fatal("the directory of shard 1 was not empty, so the test shows nothing")
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				c := newTestCluster(t, 3, shards, func(cfg *Config) { cfg.InUse = 1 })
				clear(c.disks)
				c.startAll()
				defer c.stopAll()
				c.createSKU(c.waitForLeader(0), 0, "sold")
				c.waitForPlacement()
				if tt.whileStopped {
					c.stopAll()
				}
				for _, node := range []string{"n1", "n2", "n3"} {
					dir := c.config(node).DataDir
					if tt.whileStopped { // Only a graceful stop writes this history, so a node that was killed has none.
						must(t, os.RemoveAll(clusterconfig.EventHistoryDir(dir, 1)))
					}
					tt.change(t, dir)
				}
				if tt.whileStopped {
					c.startAll()
				}
				<-time.After(2 * fileCheckInterval)
				c.createSKU(c.waitForLeader(0), 0, "after")
				for shard := range allocator.ShardID(shards) {
					must(t, c.waitForLeader(shard).replica(shard).group.TakeSnapshot(t.Context()))
				}
				c.expectSKUAfterRestart("sold")
			})
		})
	}
}

// expectSKUAfterRestart restarts all nodes, and checks that shard 0 still has a SKU.
func (c *testCluster) expectSKUAfterRestart(sku string) {
	c.t.Helper()
	c.stopAll()
	c.startAll()
	if !hasSKU(c.waitForLeader(0), 0, sku) {
		c.t.Errorf("the SKU %s is missing after the restart, want every acknowledged write", sku)
	}
}

// TestCheckDuringRewrite lets a periodic check find a file that a tool has truncated, and is about to write again.
func TestCheckDuringRewrite(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		dir, content := t.TempDir(), []byte("{}")
		path := filepath.Join(dir, "cluster.json")
		must(t, os.WriteFile(path, content, 0o600))
		m := newFileMonitor(dir, slog.New(slog.DiscardHandler))
		must(t, m.watcher.WatchDocument(path))
		must(t, os.Truncate(path, 0))
		m.start(t.Context(), func() { t.Error("the node stops its replicas, want it to keep running them") })
		t.Cleanup(func() { <-m.finished })
		<-time.After(lossConfirmationDelay / 2)
		must(t, os.WriteFile(path, content, 0o600))
		<-time.After(2 * fileCheckInterval)
	})
}

// TestRepairDuringUpgrade follows the advice of an earlier release to move a replica away, and then starts this release.
func TestRepairDuringUpgrade(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		c.waitForLeader(0)
		c.stopAll()
		dir := c.config("n2").DataDir
		removeKeepFiles(t, dir)
		must(t, clusterconfig.SaveFault(dir, &shardrpc.Fault{Shard: new(allocator.ShardID), IsStorageFault: true}))
		c.moveReplicaAway("n2")
		c.start("n2")
		if !c.isRebuilding("n2") {
			t.Error("the replica keeps its log, want it to be rebuilt")
		}
	})
}

// TestLostConfigurationDoesNotCondemnTheLog overwrites cluster.json with an older revision on all nodes.
func TestLostConfigurationDoesNotCondemnTheLog(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "sold")
		old := readAll(t, filepath.Join(leader.cfg.DataDir, "cluster.json"))
		_, err := leader.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.Drain, Node: leader.ID()})
		must(t, err)
		revision := leader.Cluster().Revision
		waitForRevision := func() {
			for name, n := range c.nodes {
				eventually(t, name+" has the new revision", func() bool { return n.Cluster().Revision >= revision })
			}
		}
		waitForRevision()
		for name, n := range c.nodes {
			must(t, n.clusterConfig.Save()) // A node saves a drain only later.
			must(t, os.WriteFile(filepath.Join(n.cfg.DataDir, "cluster.json"), old, 0o600))
			assertContains(t, c.waitForLoss(name), "cluster.json was overwritten")
			if n.status().LostFilesAreBack {
				t.Errorf("%s reports that its files are back, want only the loss", name)
			}
		}
		c.expectSKUAfterRestart("sold")
		waitForRevision()
	})
}

// TestDirectoryComesBack moves all data directories away and back. The nodes must neither exit nor resume, but allow a stop.
func TestDirectoryComesBack(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "sold")
		moveAndExpect := func(fromSuffix, toSuffix string, wantBack bool) {
			for _, n := range c.nodes {
				must(t, os.Rename(n.cfg.DataDir+fromSuffix, n.cfg.DataDir+toSuffix))
			}
			for name, n := range c.nodes {
				if postpones := c.postponesStop(name); postpones == wantBack {
					t.Errorf("%s postpones its stop: %t, want %t", name, postpones, !wantBack)
				}
				c.waitForLoss(name)
				if s := n.status(); s.LostFilesAreBack != wantBack || len(s.Shards) > 0 {
					t.Errorf("%s has %d replicas and LostFilesAreBack %t, want 0 and %t", name, len(s.Shards), s.LostFilesAreBack, wantBack)
				}
			}
		}
		for range 2 { // The second loss must withdraw the permission to stop at once.
			moveAndExpect("", ".away", false)
			moveAndExpect(".away", "", true)
		}
		c.expectSKUAfterRestart("sold")
	})
}
