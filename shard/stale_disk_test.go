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
	"stockade/internal/testutil/suite"
)

// TestQuorumFromStaleDisks restarts n3 from a stale copy of its disk, together with n2, which was down meanwhile.
// Neither can know what n1 and n3 acknowledged after the copy was taken. When n1 returns, it must not mix the two
// logs. It must exit with an explanation and keep its data, while the other nodes continue. On either side, the
// point of divergence may be in the log or already compacted into a snapshot.
func TestQuorumFromStaleDisks(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, tt := range map[string]divergenceCase{
		"no snapshots":                                 {1, false, false},
		"the quorum has a short snapshot":              {1, true, false},
		"the quorum has a long snapshot":               {40, true, false},
		"both have snapshots, the quorum's is shorter": {1, true, true},
		"both have snapshots, the quorum's is longer":  {40, true, true},
		"only the returning node has a snapshot":       {1, false, true},
	} {
		t.Run(name, func(t *testing.T) { testQuorumFromStaleDisks(t, tt) })
	}
}

// divergenceCase sets how many entries the quorum writes while n1 is down, and which side compacts its log.
type divergenceCase struct {
	entries                       int
	compacted, returningCompacted bool
}

func testQuorumFromStaleDisks(t *testing.T, other divergenceCase) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) { keepEntries(cfg, 0) })
		clear(c.disks) // Use real files, which can be copied.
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
			snapshotWithoutAbsentees(t, c.nodes["n1"])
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
			must(t, c.waitForLeader(0).replica(0).group.TakeSnapshot(t.Context()))
		}
		for range 2 { // A restart must fail in the same way.
			c.start("n1")
			n := c.nodes["n1"]
			delete(c.nodes, "n1")
			select {
			case err := <-n.Fatal():
				assertContains(t, err.Error(), "differs from the other nodes", "older copies of their disks", "the only record")
			case <-time.After(time.Minute):
				t.Error("n1 is still running after a minute, want a fatal error")
			}
			must(t, n.Close(context.Background()))
		}
		c.createSKU(c.waitForLeader(0), 0, "goes-on")
		if hasSKU(c.waitForLeader(0), 0, "lost-1") {
			t.Error("the leader has an entry from n1's log, want the logs to stay separate")
		}
	})
}

// TestStaleDiskIsDetectedByPeer restarts n3 from a stale copy of its disk while n1, which knows what n3
// acknowledged, is running. If n1 is isolated before n3 has caught up, n3 and the outdated n2 must not elect a
// leader.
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
		eventually(t, "n3 detects its missing entries", func() bool { return strings.Contains(log.take(), "is missing entries that it had acknowledged") })
		c.net.Isolate("n1", true)
		c.start("n2")
		never := time.After(time.Minute)
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for waiting := true; waiting; {
			for name, n := range c.nodes {
				if n.replica(0).isReadyLeader() && !hasSKU(n, 0, "sold") {
					t.Fatalf("%s leads without an acknowledged write, want no such leader", name)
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
			t.Errorf("%s leads without an acknowledged write, want the write to survive", leader.ID())
		}
		eventually(t, "n3 votes again", func() bool { return !c.nodes["n3"].replica(0).group.IsRebuilding() })
	})
}
