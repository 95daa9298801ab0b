package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/tests/harness/agedshop"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	// agedPollInterval is long enough that status requests take little CPU time from the cluster.
	agedPollInterval = 200 * time.Millisecond
	// shortLogEntries is the value of --snapshot-entries for a node with a short log.
	shortLogEntries = 256
)

// agedConfig describes a full cluster and its load.
type agedConfig struct {
	orders       int
	activeShards int
	binary       string        // Empty for the current version.
	fsyncDelay   time.Duration // Added to every fsync of every node.
	shortLog     bool          // All nodes always have a short log.
	withHistory  bool          // The nodes start with 60 days of sales history.
	rate         int           // The checkouts per second of the steady load.
	newOrders    int           // The number of checkouts for which the nodes need memory.
	callTimeout  time.Duration // Zero for the client's default.
	waitTimeout  time.Duration // Ends the wait for a cluster that is stuck.

	// maxInstallHeapRatio limits a node's live heap while it installs a snapshot, relative to its steady live heap.
	maxInstallHeapRatio float64
	commandAttempts     int
}

// agedConfigFromEnv reads the variables that all tests of a full cluster share.
func agedConfigFromEnv(t *testing.T, orders, rate int) agedConfig {
	return agedConfig{
		orders:       orders,
		activeShards: int(numberFromEnv(t, "AGED_SHARDS", 1)),
		binary:       os.Getenv("AGED_BINARY"),
		fsyncDelay:   time.Duration(numberFromEnv(t, "AGED_FSYNC_MS", 0)) * time.Millisecond,
		rate:         rate,
		newOrders:    rate * 15 * 60,
		waitTimeout:  5 * time.Minute,

		maxInstallHeapRatio: 1.2,
		commandAttempts:     1,
	}
}

// agedCluster is a cluster of three nodes that holds a generated shop.
type agedCluster struct {
	agedConfig
	shop        *agedshop.Shop // Its ledgers have been released.
	memoryLimit int64
	nodes       []*proctest.Process
	buyers      *agedBuyers
	meter       *agedMeter // Measures the current step.
}

// startAgedCluster generates a shop, and restores it into a new cluster that runs until the test ends.
func startAgedCluster(t *testing.T, cfg agedConfig) *agedCluster {
	shopConfig := agedshop.Config{Orders: cfg.orders, Seed: testseed.Seed(t), ActiveShards: cfg.activeShards}
	if cfg.binary == "" {
		cfg.binary = proctest.CurrentBinary(t)
	} else {
		shopConfig.Format = newestRelease.format // The other binary can be the previous release.
	}
	if cfg.withHistory {
		shopConfig.HistoryDir = t.TempDir()
	}
	c := &agedCluster{agedConfig: cfg, shop: agedshop.Generate(t, shopConfig), nodes: proctest.NewNodes(t.TempDir())}
	backup := c.shop.BackupFile(t)
	c.memoryLimit = memoryLimitFromManual(c.shop, cfg.newOrders)
	c.shop.Ledgers = nil
	debug.FreeOSMemory()
	t.Logf("orders: %d, active shards: %d, fsync delay: %v, memory limit: %d MiB, seed: %d",
		cfg.orders, cfg.activeShards, cfg.fsyncDelay, c.memoryLimit>>20, shopConfig.Seed)

	for _, p := range c.nodes {
		c.configure(p, cfg.shortLog)
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, c.nodes)
	if cfg.withHistory {
		c.installHistory(t)
	}
	c.buyers = newAgedBuyers(t, c)
	fmt.Fprintln(t.Output(), agedTableHeading)
	c.measure(t, "restore", noLoad, func(t *testing.T) {
		c.waitUntilSettled(t)
		c.runCommand(t, "restore", backup)
	})
	c.runCommand(t, "cluster", "resume-sales", "--allow", "missing-orders")
	return c
}

// memoryLimitFromManual returns the memory limit of a node whose machine is sized by docs/operations/sizing.md.
func memoryLimitFromManual(shop *agedshop.Shop, newOrders int) int64 {
	const (
		restOfNodeBytes     = 100e6
		reservationBytes    = 143
		unshippedOrderBytes = 83
		shippedOrderBytes   = 192
		referenceBytes      = 8
		furtherLineBytes    = 62
		limitedBuyerBytes   = 59
		skuBytes            = 657
		machineFactor       = 2.5
		limitShareOfMachine = 0.9
	)
	lines := 0
	for _, units := range shop.UnitsSold {
		lines += int(units)
	}
	sum := restOfNodeBytes + shop.Orders*(shippedOrderBytes+referenceBytes) + (lines-shop.Orders)*furtherLineBytes
	sum += newOrders * (reservationBytes + unshippedOrderBytes + referenceBytes)
	for _, state := range shop.Ledgers {
		stats := state.Stats()
		sum += stats.SKUs*skuBytes + stats.BuyerCounters*limitedBuyerBytes
	}
	return int64(float64(sum) * machineFactor * limitShareOfMachine)
}

// configure prepares the next start of a node.
func (c *agedCluster) configure(p *proctest.Process, shortLog bool) {
	p.Program = c.binary
	p.CommandPrefix = []string{"env", fmt.Sprintf("GOMEMLIMIT=%d", c.memoryLimit), "GODEBUG=gctrace=1"}
	if shortLog {
		p.CommandPrefix = append(p.CommandPrefix, "STOCKADE_SNAPSHOT_ENTRIES="+strconv.Itoa(shortLogEntries))
	}
	if c.fsyncDelay > 0 {
		// With -D, the node remains the test's child, and strace exits with it. The filter lets all other system
		// calls run at full speed.
		inject := fmt.Sprintf("inject=fsync,fdatasync,sync_file_range:delay_enter=%d", c.fsyncDelay.Microseconds())
		p.CommandPrefix = append(p.CommandPrefix,
			"strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", os.DevNull, "-e", "trace=fsync,fdatasync,sync_file_range", "-e", inject)
	}
}

func (c *agedCluster) runningNodes() []*proctest.Process {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(p *proctest.Process) bool { return !p.IsRunning() })
}

func (c *agedCluster) nodesExcept(excluded *proctest.Process) []*proctest.Process {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(p *proctest.Process) bool { return p == excluded })
}

// roles returns the leader and the followers of shard 0.
func (c *agedCluster) roles(t *testing.T) (leader *proctest.Process, followers []*proctest.Process) {
	leader = leaderOfFirstShard(t, c.runningNodes())
	return leader, c.nodesExcept(leader)
}

// runCommand runs a command of the cluster's binary, and fails the test if no attempt succeeds.
func (c *agedCluster) runCommand(t *testing.T, args ...string) {
	t.Helper()
	for range c.commandAttempts {
		err := c.tryCommand(t, args...)
		if err == nil {
			return
		}
		t.Log(err)
		c.waitUntilSettled(t)
	}
	t.Fatalf("stockade %v failed", args)
}

// tryCommand runs a command once. It returns a transient error, and fails the test after any other.
func (c *agedCluster) tryCommand(t *testing.T, args ...string) error {
	t.Helper()
	args = append(args, "--ops-url", "http://"+c.runningNodes()[0].Ops)
	if out, err := exec.CommandContext(t.Context(), c.binary, args...).CombinedOutput(); err != nil {
		return requireTransient(t, fmt.Errorf("stockade %v: %w: %s", args, err, out))
	}
	return nil
}

// waitFor is like await.Eventually, but polls less often.
func (c *agedCluster) waitFor(t *testing.T, condition string, check func() error) {
	t.Helper()
	await.EventuallyWithin(t, condition, c.waitTimeout, func() error {
		err := check()
		if err != nil {
			time.Sleep(agedPollInterval)
		}
		return err
	})
}

func clusterStatusAt(t *testing.T, p *proctest.Process) (status api.Cluster) {
	t.Helper()
	apitest.MustCall(t, http.StatusOK, http.MethodGet, p.Ops, "/v1/cluster", "", nil).Decode(t, &status)
	return status
}

// waitUntilSettled waits until all replicas have caught up and all leaders are in place.
func (c *agedCluster) waitUntilSettled(t *testing.T) {
	t.Helper()
	c.waitFor(t, "the cluster has settled", func() error {
		for _, p := range c.nodes {
			requireRunning(t, p)
		}
		status := clusterStatusAt(t, c.nodes[0])
		if len(status.Operations) > 0 || status.FailureTolerance < 1 {
			return fmt.Errorf("the pending operations are %+v, and the cluster tolerates %d failures", status.Operations, status.FailureTolerance)
		}
		for _, shard := range status.Shards {
			if shard.Leader == nil || shard.Lag > diagnose.MaxReplicaLag {
				return fmt.Errorf("a shard has no leader, or a replica lags: %+v", shard)
			}
		}
		return nil
	})
}

func requireRunning(t *testing.T, p *proctest.Process) {
	t.Helper()
	if !p.IsRunning() {
		t.Fatalf("%s exited:\n%s", p.ID, p.LogTail())
	}
}

func (c *agedCluster) kill(t *testing.T, p *proctest.Process) {
	c.meter.collect(t, p)
	p.Kill(t)
}

func (c *agedCluster) stop(t *testing.T, p *proctest.Process) {
	c.meter.collect(t, p)
	p.Stop(t)
}

// bringBack starts a node with the cluster's usual settings. See startAndCheckReadiness.
func (c *agedCluster) bringBack(t *testing.T, p *proctest.Process) {
	c.configure(p, c.shortLog)
	c.startAndCheckReadiness(t, p)
}

// waitForFirstSnapshots waits until every node would start from a snapshot, as in a cluster that grew by selling.
func (c *agedCluster) waitForFirstSnapshots(t *testing.T) {
	c.waitForSnapshots(t, make([]uint64, c.activeShards), c.nodes)
}

// waitForSnapshots waits until the nodes have a snapshot of each active shard that is newer than the shard's index.
func (c *agedCluster) waitForSnapshots(t *testing.T, indexes []uint64, nodes []*proctest.Process) {
	c.waitFor(t, "the nodes have written snapshots", func() (err error) {
		for _, p := range nodes {
			requireRunning(t, p)
			for shard, index := range indexes {
				if newest, _ := snapshotsOnDisk(p, shard); newest <= index {
					err = errors.Join(err, fmt.Errorf("%s has no snapshot of shard %d after index %d", p.ID, shard, index))
				}
			}
		}
		return err
	})
}
