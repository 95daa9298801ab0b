package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// maxCrashAttempts limits how often a cluster is killed until the crash hits the wanted moment.
const maxCrashAttempts = 20

// TestWriteFullStopFixtures has releases write the fixtures in testdata/fullstop. It runs only with -update.
func TestWriteFullStopFixtures(t *testing.T) {
	if !*update {
		t.Skip("builds old releases, so it runs only with -update")
	}
	for _, r := range releases {
		if slices.Contains(fullStopCommits, r.commit) {
			t.Run(r.commit+"-transfer", func(t *testing.T) { writeTransferFixture(t, r) })
			t.Run(r.commit+"-restore", func(t *testing.T) { writeInterruptedRestoreFixture(t, r) })
			t.Run(r.commit+"-lagging", func(t *testing.T) { writeLaggingFixture(t, r) })
		}
	}
}

// recordedCluster is a running cluster of a release, whose data directories become a fixture.
type recordedCluster struct {
	t        *testing.T
	nodes    []*proctest.Process
	driver   *scenarioDriver // sends requests to the first node
	reserves []recordedCall
}

func startRecordedCluster(t *testing.T, r *release, shards int, flags ...string) *recordedCluster {
	t.Helper()
	c := &recordedCluster{t: t, nodes: proctest.NewNodes(t.TempDir(), append(r.shardFlags(shards, shards), flags...)...)}
	for _, node := range c.nodes {
		node.Program = r.binaryPath(t)
	}
	startTogether(t, c.nodes)
	c.driver = &scenarioDriver{t: t, client: apitest.Client, servers: []proctest.Addresses{c.nodes[0].Addresses}}
	return c
}

// reserve makes reservations of one unit, and records them.
func (c *recordedCluster) reserve(sku string, count int) {
	c.t.Helper()
	for range count {
		call := reserveUnits(c.driver, sku, fmt.Sprint("order-", len(c.reserves)), 1)
		if call.Status != http.StatusCreated {
			c.t.Fatalf("want 201, but %v", call)
		}
		c.reserves = append(c.reserves, call)
	}
}

// crash kills all running nodes at once, and returns a new directory with their data directories.
func (c *recordedCluster) crash() string {
	c.t.Helper()
	for _, node := range c.nodes {
		if node.IsRunning() {
			node.Signal(c.t, syscall.SIGKILL)
		}
	}
	dir := c.t.TempDir()
	for _, node := range c.nodes {
		<-node.Exited
		noError(c.t, os.Rename(node.DataDir(), filepath.Join(dir, node.ID)))
	}
	return dir
}

// pack writes a fixture with the given directory and the recorded reservations.
func (c *recordedCluster) pack(path, dir string) {
	c.t.Helper()
	packFixture(c.t, path, dir, releaseManifest{StoppedAt: time.Now().UTC(), Calls: c.reserves})
}

// writeTransferFixture kills a cluster while it creates SKUs, and reserves more units than one shard has.
func writeTransferFixture(t *testing.T, r *release) {
	const callers, requestsBeforeCrash = 12, 30
	for range maxCrashAttempts {
		c := startRecordedCluster(t, r, proctest.ActiveShardCount)
		proctest.CreateSKU(t, c.nodes[0], fillerSKU, fullStopStock)
		c.reserve(fillerSKU, 20)
		isBusy := make(chan struct{})
		reportBusy := sync.OnceFunc(func() { close(isBusy) })
		load := startLoad(fromCallers(callers, 0), func(number int) error {
			if number >= requestsBeforeCrash {
				reportBusy()
			}
			sku := fmt.Sprint("lamp-", number)
			if _, err := apitest.Call(http.MethodPut, c.nodes[0].Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": fullStopStock}); err != nil {
				return err
			}
			_, err := apitest.Call(http.MethodPost, c.nodes[0].HTTP, "/v1/reservations", sku, api.ReserveRequest{SKU: sku, Quantity: fullStopStock / 4})
			return err
		})
		<-isBusy
		var dir string
		load.stopAfter(func() { dir = c.crash() })
		if len(skusInTransit(t, dir)) > 0 {
			c.pack(fullStopFixturePath(r.commit, "transfer"), dir)
			return
		}
	}
	t.Fatal("no crash left units in transit")
}

// writeInterruptedRestoreFixture kills a cluster when its first shards have loaded a backup.
func writeInterruptedRestoreFixture(t *testing.T, r *release) {
	const shards = proctest.ActiveShardCount
	source := startRecordedCluster(t, r, shards)
	proctest.CreateSKU(t, source.nodes[0], fillerSKU, fullStopStock)
	source.reserve(fillerSKU, 150*shards)
	source.reserves = source.reserves[:50] // The others only make a loaded shard recognizable.
	backup := filepath.Join(t.TempDir(), fixtureBackup)
	runOwnCommand(t, source.nodes[0], "backup", "--to", backup)
	source.crash()

	for range maxCrashAttempts {
		c := startRecordedCluster(t, r, shards)
		restore := exec.CommandContext(t.Context(), r.binaryPath(t), "restore", backup, "--ops-url", "http://"+c.nodes[0].Ops)
		noError(t, restore.Start())
		loaded := 0
		for deadline := time.Now().Add(clitest.Timeout); loaded == 0 && time.Now().Before(deadline); {
			view := getCluster(t, c.nodes[1])
			loaded = countLoadedShards(&view)
		}
		dir := c.crash()
		_ = restore.Process.Kill() // The command may be retrying.
		if err := restore.Wait(); err != nil && loaded > 0 && loaded <= shards/2 {
			noError(t, os.Rename(backup, filepath.Join(dir, fixtureBackup)))
			source.pack(fullStopFixturePath(r.commit, "restore"), dir)
			return
		}
	}
	t.Fatal("no crash interrupted the restore")
}

// writeLaggingFixture stops the third node, and sells until the others have trimmed the entries that it lacks.
func writeLaggingFixture(t *testing.T, r *release) {
	const shards = 2
	c := startRecordedCluster(t, r, shards, "--snapshot-entries", "100")
	proctest.CreateSKU(t, c.nodes[0], fillerSKU, fullStopStock)
	c.reserve(fillerSKU, 10)
	c.nodes[2].Stop(t)
	c.reserve(fillerSKU, 150*shards)
	since := time.Now()
	c.reserve(fillerSKU, 150*shards) // Each shard gets enough entries for another snapshot.
	for _, node := range c.nodes[:2] {
		waitForSnapshots(t, node, since, shards)
	}
	c.reserve(fillerSKU, 10)
	for _, node := range c.nodes[:2] {
		node.Stop(t)
	}
	dir := c.crash()
	c.reserves = slices.Concat(c.reserves[:30], c.reserves[len(c.reserves)-30:]) // A sample keeps the test quick.
	noError(t, checkThirdNodeNeedsSnapshots(dir))
	c.pack(fullStopFixturePath(r.commit, "lagging"), dir)
}
