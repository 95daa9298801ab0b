package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/agedshop"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// followerAbsentAfter is longer than a leader keeps its log for a follower that does not respond.
const followerAbsentAfter = 5 * time.Second

// TestAged takes a cluster that is full of orders through failures and maintenance during a sale. See tests/README.md.
func TestAged(t *testing.T) {
	orders := int(numberFromEnvOrSkip(t, "AGED_ORDERS", "aged"))
	runAgedSteps(t, agedConfigFromEnv(t, orders, 300))
}

// TestAgedSmall is TestAged for a small machine. The shop is just large enough to make up most of a node's heap, so
// that a second copy stands out.
//
// This test runs alone. It waits for leadership to return to a restarted node, and a node that other processes starve
// postpones that transfer for as long as the sale lasts.
func TestAgedSmall(t *testing.T) {
	cfg := agedConfigFromEnv(t, 250_000, 100)
	cfg.shortLog = true
	cfg.maxInstallHeapRatio = 1.5 // The garbage of a slow collection counts as live, which matters in a small heap.
	cfg.commandAttempts = 3       // An election can interrupt a command.
	cfg.callTimeout = clitest.Timeout
	runAgedSteps(t, cfg, "rolling-restart") // Most of that step is a wait for leaders to move.
}

func runAgedSteps(t *testing.T, cfg agedConfig, skipped ...string) {
	c := startAgedCluster(t, cfg)
	load := atRate(cfg.rate)
	c.measure(t, "first-snapshot", load, c.waitForFirstSnapshots)
	stepsRun := 0
	// The two steps after absent-follower restart the nodes whose logs it has shortened, with their usual settings.
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"restart-follower", c.restartFollower},
		{"absent-follower", c.keepFollowerDownUntilSnapshot},
		{"kill-leader", c.killLeader},
		{"replace-node", c.replaceNode},
		{"backup", c.takeBackup},
		{"rolling-restart", c.restartAllNodes},
		{"return-window", c.endReturnWindowOfSale},
	} {
		if !slices.Contains(skipped, step.name) {
			t.Run(step.name, func(t *testing.T) {
				stepsRun++
				c.measure(t, step.name, load, step.run)
			})
		}
	}
	if stepsRun == 0 {
		t.Error("no step has the selected name; tests/README.md lists the steps")
	}
	c.reconcile(t)
}

func (c *agedCluster) restartFollower(t *testing.T) {
	_, followers := c.roles(t)
	c.stop(t, followers[0])
	c.bringBack(t, followers[0])
}

func (c *agedCluster) keepFollowerDownUntilSnapshot(t *testing.T) {
	leader, followers := c.roles(t)
	absent := followers[0]
	leaders := c.nodesExcept(absent)
	if !c.shortLog {
		// Outrunning the default log would take so many orders that the nodes would need more memory.
		if c.activeShards == 1 {
			leaders = []*proctest.Process{leader}
		}
		c.shortenLogs(t, leaders)
	}
	steadyHeap := measureLiveHeap(t, absent)
	c.kill(t, absent)
	time.Sleep(followerAbsentAfter)
	outOfReach := c.appliedIndexes(t)
	for shard := range outOfReach {
		outOfReach[shard] += 2 * shortLogEntries
	}
	c.waitForSnapshots(t, outOfReach, leaders)

	sentBefore := c.countSnapshotsSentTo(t, absent)
	logOffset := len(readProcessLog(t, absent))
	stopCollecting := keepCollectingGarbage(absent)
	defer stopCollecting()
	c.bringBack(t, absent)
	c.waitUntilSettled(t)
	if c.countSnapshotsSentTo(t, absent) == sentBefore {
		t.Errorf("%s caught up from the log, want it to need a snapshot", absent.ID)
	}

	peakHeap := peakLiveHeap(t, absent, logOffset)
	steadyHeap = max(steadyHeap, measureLiveHeap(t, absent)) // The sale has added orders.
	ratio := float64(peakHeap) / float64(steadyHeap)
	t.Logf("peak live heap while installing: %d MiB, which is %.2f times the steady %d MiB", peakHeap>>20, ratio, steadyHeap>>20)
	if ratio > c.maxInstallHeapRatio {
		t.Errorf("the live heap of %s grew to %.2f times its steady size, want at most %v", absent.ID, ratio, c.maxInstallHeapRatio)
	}
}

func (c *agedCluster) shortenLogs(t *testing.T, nodes []*proctest.Process) {
	for _, p := range nodes {
		c.stop(t, p)
		c.configure(p, true)
		c.startAndCheckReadiness(t, p)
		c.waitUntilSettled(t)
	}
}

// countSnapshotsSentTo returns how many snapshots of shard 0 the other nodes have sent to a node since they started.
func (c *agedCluster) countSnapshotsSentTo(t *testing.T, receiver *proctest.Process) (count int) {
	for _, p := range c.nodesExcept(receiver) {
		count += int(readCounter(t, p, snapshotsSentMetric)["peer="+receiver.ID+" shard=0"])
	}
	return count
}

func (c *agedCluster) killLeader(t *testing.T) {
	leader, _ := c.roles(t)
	c.kill(t, leader)
	c.waitFor(t, "the other nodes sell", c.buyers.checkOut)
	c.bringBack(t, leader)
}

func (c *agedCluster) replaceNode(t *testing.T) {
	_, followers := c.roles(t)
	lost := followers[1]
	c.kill(t, lost)
	if err := os.RemoveAll(lost.DataDir()); err != nil {
		t.Fatal(err)
	}
	c.waitFor(t, "the cluster accepts the replacement", func() error { return c.tryCommand(t, "cluster", "replace", lost.ID) })
	c.bringBack(t, lost)
}

func (c *agedCluster) takeBackup(t *testing.T) {
	dir := t.TempDir()
	c.runCommand(t, "backup", filepath.Join(dir, "sale.backup"))
	snapshotBytes := readMetrics(t, c.nodes[0].Ops).sum("stockade_snapshot_size_bytes")
	t.Logf("the backup takes %d MB, and a node's latest snapshots take %.0f MB", directoryBytes(dir)/1e6, snapshotBytes/1e6)
}

// restartAllNodes continues with the next node as soon as the previous one is ready, as an operator does.
func (c *agedCluster) restartAllNodes(t *testing.T) {
	for _, p := range c.nodes {
		c.runCommand(t, "cluster", "drain", p.ID, "--wait")
		c.stop(t, p)
		c.bringBack(t, p)
		c.runCommand(t, "cluster", "undrain", p.ID)
	}
}

// endReturnWindowOfSale shortens the return window, so that all orders of the large sale reach its end at once.
func (c *agedCluster) endReturnWindowOfSale(t *testing.T) {
	if got := c.countOrdersOlderThan(t, agedshop.SaleAge); got != c.shop.SaleOrders {
		t.Errorf("the cluster has %d orders of the large sale, want %d", got, c.shop.SaleOrders)
	}
	c.runCommand(t, "cluster", "set", "returns-for", agedshop.SaleAge.String(), "--yes")
	c.waitFor(t, "the orders of the large sale are purged", func() error {
		return expectCount(int64(c.countOrdersOlderThan(t, agedshop.SaleAge)), 0)
	})
}

func (c *agedCluster) countOrdersOlderThan(t *testing.T, age time.Duration) int {
	var preview api.ReturnsFor
	request := api.ReturnsForRequest{Seconds: int64(age.Seconds())}
	apitest.MustCall(t, http.StatusOK, http.MethodPut, c.nodes[0].Ops, "/v1/cluster/returns-for?dry_run=1", "", request).Decode(t, &preview)
	return preview.Forgets
}

// reconcile compares the cluster's stock with the generated orders and the checkouts, and the replicas with each other.
// It covers every SKU that the test has changed, and a sample of the others.
func (c *agedCluster) reconcile(t *testing.T) {
	const sampledSKUs = 100
	skus := append([]allocator.SKU{agedshop.SaleSKU}, c.buyers.skus...)
	for group := range slices.Chunk(c.shop.SKUs[agedSKUsOnSale:], len(c.shop.SKUs)/sampledSKUs) {
		skus = append(skus, group[0])
	}
	correct := 0
	for _, sku := range skus {
		want := c.shop.UnitsSold[sku]
		var sold, unknown int64
		if i := slices.Index(c.buyers.skus, sku); i >= 0 {
			want += c.buyers.confirmed[i].Load()
			unknown = c.buyers.maybeConfirmed[i].Load()
		}
		audit := reconcileStock(t, c.runningNodes()[0].Addresses, string(sku))
		for _, shard := range audit.Shards {
			sold += shard.Committed + shard.Shipped
		}
		if sold < want || sold > want+unknown {
			t.Errorf("%d units of %s are sold, want %d and at most %d with an unknown outcome", sold, sku, want, unknown)
		} else if audit.Balanced {
			correct++
		}
	}
	c.waitUntilReplicasAgree(t)
	t.Logf("reconciliation: %d of %d SKUs are correct after %d checkouts, and the replicas agree", correct, len(skus), c.buyers.count.Load())
}
