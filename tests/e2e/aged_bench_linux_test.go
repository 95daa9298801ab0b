package e2e

import (
	"errors"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/tests/harness/proctest"
)

// TestAgedBenchmark measures what a full cluster's snapshots cost. The parts share one cluster, and those that add the
// most orders come last. They observe snapshots on disk, so they measure every release in the same way.
func TestAgedBenchmark(t *testing.T) {
	orders := int(numberFromEnvOrSkip(t, "AGED_ORDERS", "bench PART=snapshots"))
	cfg := agedConfigFromEnv(t, orders, 1000)
	cfg.newOrders = 5_000_000 // Two parts sell at full speed until a snapshot is due.
	cfg.waitTimeout = time.Hour
	c := startAgedCluster(t, cfg)
	c.measure(t, "first-snapshot", atRate(cfg.rate), c.waitForFirstSnapshots)

	t.Run("load", func(t *testing.T) { c.measure(t, "load", noLoad, c.timeSnapshotLoad) })
	t.Run("sale", func(t *testing.T) { c.measure(t, "sale", atRate(cfg.rate), c.sellWithoutFollower) })
	t.Run("restart", func(t *testing.T) { c.measure(t, "restart", noLoad, c.timeRestartWithLongestLog) })
	c.reconcile(t)
	t.Run("throughput", c.compareThroughputWithEmptyCluster)
}

func (c *agedCluster) timeSnapshotLoad(t *testing.T) {
	_, followers := c.roles(t)
	c.kill(t, followers[0])
	c.timeStart(t, followers[0])
}

// timeStart starts a node of an idle cluster, and reports how long it takes to reach the other nodes' state. Readiness
// alone would favor a release that reports it too early.
func (c *agedCluster) timeStart(t *testing.T, p *proctest.Process) {
	snapshotIndex, _ := snapshotsOnDisk(p, 0)
	entries := c.appliedIndexes(t)[0] - snapshotIndex
	began := time.Now()
	p.Start(t)
	c.waitFor(t, p.ID+" is ready", func() error { return checkReportedReady(t, p) })
	c.waitUntilReplicasAgree(t)
	t.Logf("start from a snapshot and %d log entries of shard 0: %.1f s, with %.1f s of CPU time",
		entries, time.Since(began).Seconds(), readCounter(t, p, "process_cpu_seconds_total")[""])
}

func (c *agedCluster) sellWithoutFollower(t *testing.T) {
	absence := time.Duration(numberFromEnv(t, "AGED_ABSENT_SECONDS", 300)) * time.Second
	leader, followers := c.roles(t)
	absent := followers[0]
	sentBefore := c.countSnapshotsSentTo(t, absent)
	c.kill(t, absent)
	written := 0
	previous, _ := snapshotsOnDisk(leader, 0)
	for end := time.Now().Add(absence); time.Now().Before(end); {
		time.Sleep(agedPollInterval)
		if newest, _ := snapshotsOnDisk(leader, 0); newest != previous {
			written++
			previous = newest
		}
	}
	t.Logf("snapshots of shard 0 that the leader wrote in %v at %d checkouts/s: %d", absence, c.rate, written)
	c.bringBack(t, absent)
	c.waitUntilSettled(t)
	t.Logf("snapshots of shard 0 that the absent follower needed: %d", c.countSnapshotsSentTo(t, absent)-sentBefore)
}

// timeRestartWithLongestLog kills a follower when it starts to write a snapshot, which is when its log is longest.
func (c *agedCluster) timeRestartWithLongestLog(t *testing.T) {
	_, followers := c.roles(t)
	follower := followers[0]
	sales := c.buyers.start(atFullSpeed)
	defer sales.stop()
	await.EventuallyWithin(t, follower.ID+" starts a snapshot", c.waitTimeout, func() error {
		if _, writing := snapshotsOnDisk(follower, 0); !writing {
			return errors.New("no snapshot is due")
		}
		return nil
	})
	follower.Kill(t)
	sales.stop()
	t.Logf("a snapshot was due after %d more checkouts in %.0f s, of which %d failed",
		sales.succeeded+sales.failed, sales.duration.Seconds(), sales.failed)
	// The nodes share the CPU, so their snapshots must not overlap with this measurement or the next.
	c.waitForDueSnapshots(t)
	c.timeStart(t, follower)
	c.waitForDueSnapshots(t)
}

// waitForDueSnapshots waits until the running nodes have checked whether a snapshot is due, and have written it.
func (c *agedCluster) waitForDueSnapshots(t *testing.T) {
	const longestCheckInterval = time.Minute
	time.Sleep(longestCheckInterval)
	c.waitFor(t, "no node writes a snapshot", func() error {
		for _, p := range c.runningNodes() {
			if _, writing := snapshotsOnDisk(p, 0); writing {
				return errors.New(p.ID + " is still writing")
			}
		}
		return nil
	})
}

// compareThroughputWithEmptyCluster sells until every node has written a snapshot. It then ends the cluster, and sells
// for as long on one that starts without orders.
func (c *agedCluster) compareThroughputWithEmptyCluster(t *testing.T) {
	t.Logf("the full cluster starts with %d orders", c.orders+int(c.buyers.count.Load()))
	full := c.measure(t, "throughput-full", atFullSpeed, func(t *testing.T) {
		c.waitForSnapshots(t, c.appliedIndexes(t), c.nodes)
	})
	c.reconcile(t)
	for _, p := range c.nodes {
		p.Kill(t)
	}
	cfg := c.agedConfig
	cfg.orders = 0
	empty := startAgedCluster(t, cfg).measure(t, "throughput-empty", atFullSpeed, func(*testing.T) {
		time.Sleep(full.duration)
	})
	t.Logf("checkouts/s: %.0f full, %.0f empty, ratio %.2f", full.perSecond(), empty.perSecond(), full.perSecond()/empty.perSecond())
	fullP99, emptyP99 := full.latency(99), empty.latency(99)
	t.Logf("p99: %v full, %v empty, ratio %.2f", fullP99, emptyP99, fullP99.Seconds()/emptyP99.Seconds())
}
