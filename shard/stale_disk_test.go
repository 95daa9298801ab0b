package shard

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestQuorumFromStaleDisks has n3 come back from an old copy of its disk beside n2, which was away
// meanwhile. Nobody who is there can know what n1 and n3 have acknowledged since. When n1 returns it must
// not mix the two histories: it ends, says why, and keeps what it has; the others go on. Either log may have
// the place where the histories part, or begin behind it.
func TestQuorumFromStaleDisks(t *testing.T) {
	for name, tt := range map[string]divergenceCase{
		"whole logs":                      {1, false, false},
		"their snapshot ends before":      {1, true, false},
		"their snapshot ends behind":      {40, true, false},
		"both have snapshots, theirs old": {1, true, true},
		"both have snapshots, theirs new": {40, true, true},
		"only the lost one has":           {1, false, true},
	} {
		t.Run(name, func(t *testing.T) { testQuorumFromStaleDisks(t, tt) })
	}
}

// divergenceCase is what the others write when n1 is gone, and whose logs begin behind a snapshot.
type divergenceCase struct {
	entries                       int
	compacted, returningCompacted bool
}

func testQuorumFromStaleDisks(t *testing.T, other divergenceCase) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Storage.Trailing = 0 })
		clear(c.disks) // their files are to be copied
		c.startAll()
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "before")
		c.stop("n2")
		c.stop("n3")
		dir, old := c.config("n3").DataDir, t.TempDir()
		copyDir(t, dir, old)
		c.start("n3")
		for i := range 20 {
			c.createSKU(c.waitForLeader(0), 0, fmt.Sprintf("lost-%d", i))
		}
		if other.returningCompacted {
			must(t, c.nodes["n1"].replica(0).group.Raft.Snapshot().Error())
		}
		c.stop("n1")
		c.stop("n3")

		must(t, os.RemoveAll(dir))
		copyDir(t, old, dir)
		c.start("n2", "n3")
		for i := range other.entries {
			c.createSKU(c.waitForLeader(0), 0, fmt.Sprintf("after-%d", i))
		}
		if other.compacted {
			must(t, c.waitForLeader(0).replica(0).group.Raft.Snapshot().Error())
		}
		for range 2 { // a restart does not help
			c.start("n1")
			n := c.nodes["n1"]
			delete(c.nodes, "n1")
			select {
			case err := <-n.Fatal():
				assertContains(t, err.Error(), "differs from the other nodes", "older copies of their disks", "the only record")
			case <-time.After(time.Minute):
				t.Error("n1 goes on")
			}
			must(t, n.Close(context.Background()))
		}
		c.createSKU(c.waitForLeader(0), 0, "goes-on")
		if hasSKU(c.waitForLeader(0), 0, "lost-1") {
			t.Error("the histories are mixed")
		}
	})
}

// TestStaleDiskIsDetectedByPeer has n3 come back from an old copy while n1 runs, which knows that it had more.
// When n1 is cut off before n3 has caught up, n3 and n2, which was away, must not elect each other.
func TestStaleDiskIsDetectedByPeer(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var log logBuffer
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		clear(c.disks)
		c.startAll()
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "before")
		c.stop("n2")
		c.stop("n3")
		dir, old := c.config("n3").DataDir, t.TempDir()
		copyDir(t, dir, old)
		c.start("n3")
		c.createSKU(c.waitForLeader(0), 0, "sold")
		c.stop("n3")
		must(t, os.RemoveAll(dir))
		copyDir(t, old, dir)

		c.start("n3")
		eventually(t, "n3 knows that it lacks something", func() bool { return strings.Contains(log.take(), "is missing entries that it had acknowledged") })
		c.net.Isolate("n1", true)
		c.start("n2")
		never := time.After(time.Minute)
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for waiting := true; waiting; {
			for name, n := range c.nodes {
				if n.replica(0).isReadyLeader() && !hasSKU(n, 0, "sold") {
					t.Fatalf("%s leads, and what was sold is gone", name)
				}
			}
			select {
			case <-tick.C:
			case <-never:
				waiting = false
			}
		}
		c.net.Isolate("n1", false)
		if leader := c.waitForLeader(0); !hasSKU(leader, 0, "sold") {
			t.Errorf("%s leads without what was sold", leader.ID())
		}
		eventually(t, "n3 votes again", func() bool { return !c.nodes["n3"].replica(0).group.Rebuilding() })
	})
}
