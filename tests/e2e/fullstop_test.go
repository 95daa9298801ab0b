package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"stockade/cmd/stockade/inspect"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/recovery"
)

// fullStopCommits are the releases whose stopped clusters are recorded in testdata/fullstop.
var fullStopCommits = []string{"3bb0ae7", "041913fe"}

// Each fixture has the data directories of these nodes. The calls in its manifest are the acknowledged reserve requests.
var fullStopNodeIDs = []string{"n1", "n2", "n3"}

// fullStopStock is the number of units on hand of each SKU in the fixtures.
const fullStopStock = 6000

func fullStopFixturePath(commit, situation string) string {
	return filepath.Join("testdata", "fullstop", commit+"-"+situation+".zip")
}

// TestFullStopDuringTransfer opens a cluster that was killed while units moved between its shards. A quorum must
// deliver those units, and the third node must catch up when it returns later.
func TestFullStopDuringTransfer(t *testing.T) {
	withStoppedClusters(t, "transfer", func(t *testing.T, c *stoppedCluster) {
		skus := skusInTransit(t, c.dir)
		if len(skus) == 0 {
			t.Fatal("the fixture has no units in transit")
		}
		c.open("n2", "n3")
		c.expectReservations()
		for _, sku := range skus {
			c.sellOut(sku)
		}
		c.open("n1")
		c.waitUntilReplicasAgree()
	})
}

// TestFullStopDuringRestore opens a cluster that was killed after some of its shards had loaded a backup. The shards
// must stay closed until the restore is repeated.
func TestFullStopDuringRestore(t *testing.T) {
	withStoppedClusters(t, "restore", func(t *testing.T, c *stoppedCluster) {
		c.open(fullStopNodeIDs...)
		await.Until(t, "all shards have replayed the start of the restore", func() bool {
			return !slices.ContainsFunc(c.status().Shards, func(shard api.Shard) bool { return !shard.Restoring })
		})
		time.Sleep(time.Minute)
		view := c.status()
		if loaded := countLoadedShards(&view); loaded == 0 || loaded == len(view.Shards) {
			t.Fatalf("%d of %d shards have loaded the backup, want some but not all", loaded, len(view.Shards))
		}
		for _, shard := range view.Shards {
			if !shard.Restoring {
				t.Errorf("shard %d is open, want it closed until the restore is repeated", shard.Shard)
			}
		}
		backup, err := os.Open(filepath.Join(c.dir, fixtureBackup))
		noError(t, err)
		defer backup.Close()
		restoreAndResume(t, c.first.Node, backup)
		c.expectReservations()
		c.sellOut(fillerSKU)
		c.waitUntilReplicasAgree()
	})
}

// TestFullStopWithLaggingFollower opens a cluster whose third node lacks entries that the others have trimmed from
// their logs. That node can only catch up from the snapshots that the release wrote.
func TestFullStopWithLaggingFollower(t *testing.T) {
	withStoppedClusters(t, "lagging", func(t *testing.T, c *stoppedCluster) {
		noError(t, checkThirdNodeNeedsSnapshots(c.dir))
		c.open(fullStopNodeIDs...)
		c.waitUntilReplicasAgree()
		c.network.Isolate(c.addresses["n2"], true) // Every quorum now includes the third node.
		c.expectReservations()
		c.sellOut(fillerSKU)
	})
}

// stoppedCluster is an unpacked fixture, whose nodes run in virtual time once they are opened.
type stoppedCluster struct {
	t         *testing.T
	dir       string
	reserves  []recordedCall
	network   *memnet.Network
	addresses map[string]string // by node ID
	first     *virtualNode      // the node that was opened first
	driver    *scenarioDriver   // sends requests to that node
}

// withStoppedClusters calls f with each release's fixture of a situation.
func withStoppedClusters(t *testing.T, situation string, f func(*testing.T, *stoppedCluster)) {
	suite.Require(t, suite.Full)
	for _, commit := range fullStopCommits {
		t.Run(commit, func(t *testing.T) {
			withFixture(t, fullStopFixturePath(commit, situation), func(t *testing.T, dir string, manifest *releaseManifest) {
				f(t, &stoppedCluster{t: t, dir: dir, reserves: manifest.Calls, network: memnet.New(), addresses: map[string]string{}})
			})
		})
	}
}

// open opens nodes, each of which must use the oldest served format from the start.
func (c *stoppedCluster) open(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		cfg := restartConfig(c.t, filepath.Join(c.dir, id))
		c.addresses[id] = cfg.Listen
		node := openInVirtualTime(c.t, c.network, cfg)
		if got := node.Cluster().Format; got != format.OldestServed {
			c.t.Errorf("%s uses format %d, want %d", id, got, format.OldestServed)
		}
		if c.first == nil {
			c.first = node
			c.driver = node.serve(c.t, nil)
		}
	}
}

// read decodes the response to a GET request on the admin port.
func (c *stoppedCluster) read(path string, result any) {
	c.t.Helper()
	call := c.driver.send(recordedCall{Admin: true, Method: http.MethodGet, Path: path})
	if call.Status != http.StatusOK {
		c.t.Fatalf("want 200, but %v", call)
	}
	noError(c.t, json.Unmarshal(call.Response, result))
}

func (c *stoppedCluster) status() (view api.Cluster) {
	c.t.Helper()
	c.read("/v1/cluster", &view)
	return view
}

// expectReservations checks that the retry of each acknowledged request returns its reservation.
func (c *stoppedCluster) expectReservations() {
	c.t.Helper()
	for _, first := range c.reserves {
		if again := c.driver.send(first); again.Status != first.Status || again.field("id") != first.field("id") {
			c.t.Errorf("first %v, but the retry returned %d %s", first, again.Status, again.Response)
		}
	}
}

// sellOut waits until no units of a SKU are in transit, and reserves the available ones. All units must then be reserved.
func (c *stoppedCluster) sellOut(sku string) {
	c.t.Helper()
	var stock api.Audit
	await.Until(c.t, "the units of "+sku+" arrive", func() bool {
		c.read("/v1/skus/"+sku+"/audit", &stock)
		return stock.InTransit == 0
	})
	if call := reserveUnits(c.driver, sku, "rest-of-"+sku, stock.Available); call.Status != http.StatusCreated {
		c.t.Fatalf("want 201, but %v", call)
	}
	c.read("/v1/skus/"+sku+"/audit", &stock)
	if !stock.Balanced || stock.OnHand != fullStopStock || stock.Reserved != fullStopStock {
		c.t.Errorf("%s has the stock %+v and the problems %v, want all %d units reserved", sku, stock.Sums, stock.Problems, fullStopStock)
	}
}

// waitUntilReplicasAgree waits until every shard has a leader, and three replicas with the same state hash.
func (c *stoppedCluster) waitUntilReplicasAgree() {
	c.t.Helper()
	await.Eventually(c.t, "the replicas agree", func() error {
		view := c.status()
		if err := checkAppliedCountsEqual(&view); err != nil {
			return err
		}
		for _, shard := range view.Shards {
			differs := func(r api.Replica) bool {
				return r.Hash != shard.Replicas[0].Hash || r.AppliedIndex == 0 || r.AppliedIndex != shard.Replicas[0].AppliedIndex
			}
			if shard.Leader == nil || slices.ContainsFunc(shard.Replicas, differs) {
				return fmt.Errorf("the status of a shard is %+v", shard)
			}
		}
		return nil
	})
}

func reserveUnits(driver *scenarioDriver, sku, key string, units int64) recordedCall {
	driver.t.Helper()
	body := fmt.Appendf(nil, `{"sku":%q,"quantity":%d}`, sku, units)
	return driver.send(recordedCall{Method: http.MethodPost, Path: "/v1/reservations", Key: key, Body: body})
}

// skusInTransit returns the SKUs that have units in transit according to the log of every node in dir. The departure of
// those units is therefore committed, and their arrival is not.
func skusInTransit(t *testing.T, dir string) (skus []string) {
	t.Helper()
	nodesBySKU := make(map[string]int)
	for _, id := range fullStopNodeIDs {
		recovered, err := recovery.Recover([]string{filepath.Join(dir, id)}, "")
		noError(t, err)
		backup := filepath.Join(t.TempDir(), fixtureBackup)
		noError(t, writeFile(backup, func(w io.Writer) error { return recovered.WriteBackup(w, "test") }))
		contents, err := inspect.Read(backup, false, true)
		noError(t, err)
		for _, stock := range contents.SKUs {
			if stock.InTransit > 0 {
				nodesBySKU[stock.SKU]++
			}
			if nodesBySKU[stock.SKU] == len(fullStopNodeIDs) {
				skus = append(skus, stock.SKU)
			}
		}
	}
	return skus
}

// countLoadedShards returns the number of shards that have loaded the fixture's backup. A shard takes over the backup's
// count of applied commands, and an empty shard has applied only a few.
func countLoadedShards(view *api.Cluster) (loaded int) {
	const minCommandsInBackup = 100
	for _, shard := range view.Shards {
		if slices.ContainsFunc(shard.Replicas, func(r api.Replica) bool { return r.Applied >= minCommandsInBackup }) {
			loaded++
		}
	}
	return loaded
}

// checkThirdNodeNeedsSnapshots returns an error if another node's log has the next entry that the third node needs.
func checkThirdNodeNeedsSnapshots(dir string) error {
	lagging, err := inspect.Read(filepath.Join(dir, "n3"), false, false)
	if err != nil {
		return err
	}
	for _, id := range []string{"n1", "n2"} {
		current, err := inspect.Read(filepath.Join(dir, id), false, false)
		if err != nil {
			return err
		}
		for i, shard := range lagging.Shards {
			if first := current.Shards[i].FirstIndex; first <= shard.LastIndex+1 {
				return fmt.Errorf("shard %d ends at entry %d on n3, and starts at entry %d on %s, want a gap", shard.Shard, shard.LastIndex, first, id)
			}
		}
	}
	return nil
}
