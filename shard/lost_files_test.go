package shard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm"
	"stockade/raftfsm/events"
	"stockade/shard/backup"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/wal"
)

// newClusterOnRealFiles starts three nodes whose files a test can copy and remove.
func newClusterOnRealFiles(t *testing.T, shards int) *testCluster {
	c := newTestCluster(t, 3, shards, func(cfg *Config) { cfg.Storage.SegmentSize = testSegment })
	clear(c.disks)
	c.startAll()
	return c
}

// waitForLoss waits until a node reports lost files, and returns the report. It fails the test if the node exits instead.
func (c *testCluster) waitForLoss(name string) string {
	c.t.Helper()
	n := c.nodes[name]
	eventually(c.t, name+" reports lost files", func() bool { return n.status().LostFiles != "" })
	select {
	case err := <-n.Fatal():
		c.t.Fatalf("%s exits with %v, want it to keep running", name, err)
	case <-time.After(2 * fileCheckInterval):
	}
	return n.status().LostFiles
}

// removeAtOnce moves a file or directory away. A recursive deletion would fail if the node added a file meanwhile.
func removeAtOnce(t testing.TB, path string) {
	t.Helper()
	must(t, os.Rename(path, filepath.Join(t.TempDir(), "removed")))
}

func (c *testCluster) removeDataDirs(names ...string) {
	c.t.Helper()
	for _, name := range names {
		removeAtOnce(c.t, c.config(name).DataDir)
	}
	for _, name := range names {
		c.waitForLoss(name)
	}
}

// lastMatch returns the last path in a data directory that matches a pattern.
func lastMatch(t *testing.T, dir, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no file matches %s (error %v)", pattern, err)
	}
	return paths[len(paths)-1]
}

// overwriteFrom overwrites the files below path in place, with their versions in an older copy of the data directory.
func overwriteFrom(t *testing.T, old, dir, path string) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(old), path, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return os.WriteFile(filepath.Join(dir, name), readAll(t, filepath.Join(old, name)), 0o600)
	}))
}

// TestLostFileStopsReplicas damages the data directory of a node in each way. The node must notice, keep running, count toward
// no quorum, and not start with its old log again. old is an older copy of the directory.
func TestLostFileStopsReplicas(t *testing.T) {
	suite.Require(t, suite.Slow)
	remove := func(pattern string) func(*testing.T, string, string) {
		return func(t *testing.T, dir, _ string) { removeAtOnce(t, lastMatch(t, dir, pattern)) }
	}
	overwrite := func(path string) func(*testing.T, string, string) {
		return func(t *testing.T, dir, old string) { overwriteFrom(t, old, dir, path) }
	}
	for name, tt := range map[string]struct {
		damage func(t *testing.T, dir, old string)
		want   string
	}{
		"directory replaced": {func(t *testing.T, dir, old string) {
			must(t, errors.Join(os.Rename(dir, dir+".moved"), os.Rename(old, dir)))
		}, " was replaced"},
		"copy put in place later": {func(t *testing.T, dir, old string) {
			removeAtOnce(t, dir)
			<-time.After(5 * fileCheckInterval)
			must(t, os.Rename(old, dir))
		}, " was removed"},
		"sealed segment removed": {remove("journal/000001.log"), "000001.log was removed"},
		"active segment removed": {remove("journal/000002.log"), "000002.log was removed"},
		"spare segment removed":  {remove("journal/000003.log"), "000003.log was removed"},
		"segment overwritten":    {overwrite("journal/000001.log"), "000001.log was overwritten"},
		"votes removed":          {remove("journal/votes.db"), "votes.db was removed"},
		"votes overwritten":      {overwrite("journal/votes.db"), "votes.db was overwritten"},
		"replica removed":        {remove("shards/0000"), "0000 was removed"},
		"snapshot removed":       {remove("shards/0000/snapshots/*/state.bin"), "state.bin was removed"},
		"identity removed":       {remove("node.json"), "node.json was removed"},
		"configuration removed":  {remove("cluster.json"), "cluster.json was removed"},
		"configuration and votes overwritten": {func(t *testing.T, dir, old string) {
			overwriteFrom(t, old, dir, "cluster.json")
			<-time.After(2 * fileCheckInterval)
			overwriteFrom(t, old, dir, "journal/votes.db")
		}, "cluster.json was overwritten"},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { testLostFile(t, tt.damage, tt.want) })
		})
	}
}

func testLostFile(t *testing.T, damage func(t *testing.T, dir, old string), want string) {
	c := newClusterOnRealFiles(t, 1)
	defer c.stopAll()
	first := c.waitForLeader(0)
	victim := c.otherNode(first)
	name, dir, old := string(victim.ID()), victim.cfg.DataDir, filepath.Join(t.TempDir(), "old")
	copyDir(t, dir, old)
	// Change every file: the configuration, the votes, the log and the snapshots.
	_, err := first.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.Drain, Node: first.ID()})
	must(t, err)
	eventually(t, "leadership has moved", func() bool { return c.waitForLeader(0) != first })
	for i := range 20 {
		c.createLargeSKU(first, 0, fmt.Sprint("before-", i))
	}
	must(t, victim.replica(0).group.TakeSnapshot(t.Context()))
	<-time.After(2 * fileCheckInterval)
	if lost := victim.status().LostFiles; lost != "" {
		t.Fatalf("the node reports %q after its own changes, want no loss", lost)
	}

	damage(t, dir, old)
	assertContains(t, c.waitForLoss(name), want)
	c.createSKU(victim, 0, "after")
	c.stop(string(first.ID()))
	<-time.After(5 * time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if r := victim.Dispatcher().ProposeAndWait(ctx, 0, putSKU("no quorum", 1).AppendTo(nil)); r.Outcome == shardrpc.Applied {
		t.Error("a write was acknowledged with one intact node of three, want no quorum")
	}

	c.stop(name)
	if n, err := Open(t.Context(), c.config(name)); err == nil {
		c.nodes[name] = n
		t.Error("the node starts from the damaged directory, want an error")
	}
}

// TestRemovedDirectoryStaysRemoved checks that an operator can move the original directory back. The move would put it
// inside a directory that the node had created in its place.
func TestRemovedDirectoryStaysRemoved(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		leader := c.waitForLeader(0)
		name := string(c.otherNode(leader).ID())
		c.createSKU(leader, 0, "before")
		c.removeDataDirs(name)
		c.stop(name)
		if entries, err := os.ReadDir(c.config(name).DataDir); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the data directory contains %v (error %v), want it not to exist", entries, err)
		}
	})
}

// TestOwnDeletionsAreNoLoss lets nodes reuse and delete segments, delete snapshots and remove a replica.
func TestOwnDeletionsAreNoLoss(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 4, 1, func(cfg *Config) {
			cfg.Storage.SegmentSize = testSegment
			keepEntries(cfg, 0)
		})
		clear(c.disks)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		for round := range 4 {
			for i := range 80 {
				c.createLargeSKU(leader, 0, fmt.Sprint(round, "-", i))
			}
			snapshotWithoutAbsentees(t, leader)
		}
		_, err := leader.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.Remove, Node: leader.ID()})
		must(t, err)
		eventually(t, "the replica has moved", func() bool { return leader.replica(0) == nil || leader.shutdown.failed.Load() })
		<-time.After(2 * fileCheckInterval)
		for name, n := range c.nodes {
			if lost := n.status().LostFiles; lost != "" {
				t.Errorf("%s reports %q, want no loss", name, lost)
			}
		}
	})
}

// TestRebuildAfterLostFile follows the advice of a node that has lost a segment and was restarted at once.
func TestRebuildAfterLostFile(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "sold")
		dir := c.config("n3").DataDir
		must(t, os.Remove(filepath.Join(dir, "journal", "000001.log")))
		c.stop("n3")
		_, err := Open(t.Context(), c.config("n3"))
		if !RestartWouldFailAgain(err) {
			t.Fatalf("Open returned %v, want an error that a restart does not fix", err)
		}
		assertContains(t, err.Error(), "000001.log was removed while the node was running", "move the directory")
		must(t, os.Rename(filepath.Join(dir, "journal"), filepath.Join(t.TempDir(), "journal")))
		c.start("n3")
		eventually(t, "n3 is rebuilt", func() bool {
			return !c.nodes["n3"].replica(0).group.IsRebuilding() && hasSKU(c.nodes["n3"], 0, "sold")
		})
	})
}

// TestRestartAfterFilesAreBack moves a file out of every data directory, and back again.
func TestRestartAfterFilesAreBack(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "sold")
		for name, n := range c.nodes {
			path := filepath.Join(n.cfg.DataDir, "journal", "votes.db")
			must(t, os.Rename(path, path+".moved"))
			c.waitForLoss(name)
			must(t, os.Rename(path+".moved", path))
		}
		c.expectSKUAfterRestart("sold")
	})
}

// TestFailedWriteAfterLossDoesNotExit makes the log need a new segment before the next check of the files.
func TestFailedWriteAfterLossDoesNotExit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, func(cfg *Config) { cfg.Storage.SegmentSize = testSegment })
		clear(c.disks)
		c.startAll()
		defer c.stopAll()
		n := c.waitForLeader(0)
		removeAtOnce(t, n.cfg.DataDir)
		acknowledged := 0
		for n.wal.Failure() == nil {
			command := putSKU(fmt.Sprint("sku-", acknowledged), 1)
			command.Metadata = fmt.Appendf(nil, `{"a":"%04000d"}`, 0)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			if n.Dispatcher().ProposeAndWait(ctx, 0, command.AppendTo(nil)).Outcome == shardrpc.Applied {
				acknowledged++
			} else if n.wal.Failure() == nil {
				t.Fatal("the node noticed the loss before a write failed, so the test shows nothing")
			}
			cancel()
		}
		c.waitForLoss("n1")
		if header, totals := backUp(t, n); header.MayBeIncomplete || totals.SKUs < acknowledged {
			t.Errorf("the backup has %d SKUs and MayBeIncomplete %t, want %d and false", totals.SKUs, header.MayBeIncomplete, acknowledged)
		}
	})
}

// backUp takes a backup through a node, and verifies it as a restore would.
func backUp(t *testing.T, via *Node) (raftfsm.BackupHeader, raftfsm.BackupTotals) {
	t.Helper()
	var saved bytes.Buffer
	must(t, via.Backup(t.Context(), &saved))
	header, totals, err := raftfsm.VerifyBackup(&saved, nil)
	must(t, err)
	return header, totals
}

// TestBackupFromMemory removes the data directories sequentially, so that the first node's copy is outdated. Units are
// transferred between the shards meanwhile.
func TestBackupFromMemory(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const shards = 3
		c := newClusterOnRealFiles(t, shards)
		defer c.stopAll()
		outdated := c.nodes["n1"]
		createAndTransfer := func(name string) {
			for shard := range allocator.ShardID(shards) {
				sku := skuAnchoredOn(shard, shards, fmt.Sprint(name, shard))
				c.createSKU(outdated, shard, sku)
				transfer := &allocator.TransferOut{SKU: allocator.SKU(sku), To: (shard + 1) % shards, Quantity: 10}
				c.apply(outdated, shard, transfer.AppendTo(nil))
			}
		}
		createAndTransfer("early")
		c.removeDataDirs("n1")
		createAndTransfer("late")
		c.removeDataDirs("n2", "n3")

		for _, stop := range []string{"", "n3"} { // Any two nodes have every write.
			if stop != "" {
				c.stop(stop)
			}
			if header, totals := backUp(t, outdated); header.MayBeIncomplete || totals.OnHandUnits != 2*shards*100 {
				t.Errorf("with %d nodes, the backup has %d units and MayBeIncomplete %t, want %d and false",
					len(c.nodes), totals.OnHandUnits, header.MayBeIncomplete, 2*shards*100)
			}
		}
		c.stop("n2")
		began := c.base.Clock.Wall()
		var saved bytes.Buffer
		if err := outdated.Backup(t.Context(), &saved); err == nil || saved.Len() > 0 {
			t.Fatalf("Backup wrote %d bytes and returned %v, want only an error", saved.Len(), err)
		}
		must(t, outdated.BackupWithOptions(t.Context(), &saved, backup.Options{AllowsIncomplete: true}))
		header, totals, err := raftfsm.VerifyBackup(&saved, nil)
		must(t, err)
		if !header.MayBeIncomplete || totals.OnHandUnits != shards*100 || !header.TakenAt.Before(began) {
			t.Errorf("the outdated node's backup has %d units and the header %+v, want %d, MayBeIncomplete and the time of its data",
				totals.OnHandUnits, header, shards*100)
		}
	})
}

// TestBackupIncludesUnappliedEntries loses the leader right after it has acknowledged a write, so that the followers do not know
// that the write is committed.
func TestBackupIncludesUnappliedEntries(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "sold")
		c.net.Isolate(string(leader.ID()), true)
		for _, n := range c.nodes {
			if n != leader && hasSKU(n, 0, "sold") {
				t.Fatal("a follower has applied the write, so the test shows nothing")
			}
			removeAtOnce(t, n.cfg.DataDir)
			n.files.checkForLoss() // The followers must not elect a leader first.
		}
		if header, totals := backUp(t, c.otherNode(leader)); header.MayBeIncomplete || totals.SKUs != 1 {
			t.Errorf("the backup has %d SKUs and MayBeIncomplete %t, want 1 and false", totals.SKUs, header.MayBeIncomplete)
		}
	})
}

// postponesStop reports whether a node would keep running after the first signal.
func (c *testCluster) postponesStop(name string) bool {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	c.nodes[name].WaitUntilSafeToStop(ctx, func() {})
	return ctx.Err() != nil
}

func TestStopWaitsForTheLastCopy(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		c.waitForLeader(0)
		c.removeDataDirs("n1")
		if c.postponesStop("n1") {
			t.Error("the node waits although the other nodes have a quorum")
		}
		removeAtOnce(t, c.config("n2").DataDir) // n2 has not noticed yet.
		if !c.postponesStop("n1") {
			t.Error("the node stops although the shard is losing its quorum")
		}
	})
}

func TestStopDoesNotWaitForAnInactiveShard(t *testing.T) {
	for _, tt := range []struct {
		activeShards     int
		revisionOfLeader uint64
		want             bool
	}{{1, 0, true}, {2, 0, false}, {1, 1, false}} {
		cluster := new(clusterconfig.Cluster)
		cluster.Shards, cluster.ConfiguredAnchorShards = 2, tt.activeShards
		leader := shardrpc.Status{ConfigRevision: tt.revisionOfLeader, Shards: []shardrpc.ShardStatus{{Shard: 0, IsReadyLeader: true}}}
		if got := activeShardsHaveLeaders([]allocator.ShardID{0, 1}, cluster, []shardrpc.Status{leader}); got != tt.want {
			t.Errorf("activeShardsHaveLeaders returned %t without a leader of shard 1 for %+v", got, tt)
		}
	}
}

// TestActiveSegmentRemovedWhileStopped checks that the remaining segments are not mistaken for a complete log.
func TestActiveSegmentRemovedWhileStopped(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		for i := range 20 {
			c.createLargeSKU(c.waitForLeader(0), 0, fmt.Sprint("sku-", i))
		}
		time.Sleep(time.Second) // The log of n1 can lag behind, and its second segment would then still be a spare.
		c.stopAll()
		must(t, os.Remove(filepath.Join(c.config("n1").DataDir, "journal", "000002.log")))
		n, err := Open(t.Context(), c.config("n1"))
		if err == nil {
			c.nodes["n1"] = n
		}
		if _, isDamage := errors.AsType[*wal.DamageError](err); !isDamage {
			t.Errorf("Open returned %v, want a DamageError", err)
		}
	})
}

// TestStoppedReplicaServesNoEvents checks the last step of a read of events that began before the loss. The entries that a
// stopped replica applies may be uncommitted, so no consumer may receive their events.
func TestStoppedReplicaServesNoEvents(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newClusterOnRealFiles(t, 1)
		defer c.stopAll()
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "sold")
		r := leader.replica(0)
		uncommitted := events.Position{Index: r.AppliedIndex() + 2}
		c.net.Isolate(string(leader.ID()), true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		leader.Dispatcher().ProposeAndWait(ctx, 0, putSKU("uncommitted", 1).AppendTo(nil))
		c.removeDataDirs(string(leader.ID()))
		if !r.events.HasReached(uncommitted) {
			t.Fatal("the replica has not applied the uncommitted entry, so the test shows nothing")
		}
		if r.awaitPosition(t.Context(), uncommitted) {
			t.Error("a read of events may continue with an uncommitted entry")
		}
	})
}
