package clustersim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/recovery"
	"stockade/shard/storage/snapshots"
	"stockade/tests/harness/datadirtest"
)

// TestRecoverAfterQuorumLoss destroys two disks of one shard of a grown cluster under load. The shard's third node was
// partitioned earlier, and the other shard keeps selling. Whether or not a consistent cut remains, each surviving order and
// restock must be either in the backup or in a list.
func TestRecoverAfterQuorumLoss(t *testing.T) {
	suite.Require(t, suite.Full)
	seed := testseed.Seed(t)
	for lostShard := range grownActiveShards {
		t.Run(fmt.Sprintf("shard %d", lostShard), func(t *testing.T) {
			var d *disaster
			dir := t.TempDir()
			sim := simulate(t, seed, func(sim *simulation) {
				sim.useLayout(grown)
				sim.maxOrderPause = 30 * time.Millisecond
				sim.baseConfig.Storage.Snapshots.Adaptive = seed%2 == 0
			}, func(sim *simulation, rng *rand.Rand) {
				d = newDisaster(sim, lostShard, dir)
				d.failShard()
				d.sellUntilSnapshots(rng.IntN(3))
				d.copySurvivingDisks()
			})
			if !t.Failed() {
				d.checkRestore(t, d.recover(t, d.lastBackup), sim.skus)
			}
		})
	}
}

// TestRecoverFromOlderSnapshot lets the healthy shard take a snapshot that depends on lost entries. All replicas of the
// inactive shard are lost too.
func TestRecoverFromOlderSnapshot(t *testing.T) {
	suite.Require(t, suite.Full)
	// Only sellUntilSnapshots writes this many entries, so exactly one snapshot precedes the failure, and one follows it.
	rareSnapshots := func(cfg *shard.Config) { cfg.Storage.Snapshots.Entries = 256 }
	d := simulateQuietDisaster(t, rareSnapshots, func(d *disaster) {
		d.sellUntilSnapshots(1)
		d.failShard()
		d.sellUntilSnapshots(1)
	})
	for _, dir := range d.dirs {
		datadirtest.RemoveReplica(t, dir, grownActiveShards)
	}
	found := d.recover(t, d.lastBackup)
	if found.CutProblem != nil || found.Shards[0].OmittedEntries() == 0 || found.Shards[grownActiveShards].SourceNode != "" {
		t.Fatalf("the recovery has the problem %v and the shards %+v, want a cut that rewinds shard 0 and lacks the inactive shard", found.CutProblem, found.Shards)
	}
	d.checkRestore(t, found, nil)

	// Now the source node lacks its older snapshot, and the other replicas have not taken the newer one.
	for _, dir := range d.dirs {
		stored, _ := snapshots.Find(clusterconfig.ReplicaDir(dir, 0))
		for i, snapshot := range stored {
			isSource, isNewest := filepath.Base(dir) == string(found.Shards[0].SourceNode), i == 0
			if isSource == isNewest {
				continue
			}
			if err := os.RemoveAll(filepath.Dir(snapshot.StatePath)); err != nil {
				t.Fatal(err)
			}
		}
	}
	again := d.recover(t, "")
	if got, want := again.Shards[0].OmittedEntries(), found.Shards[0].OmittedEntries(); again.CutProblem != nil || got != want {
		t.Errorf("with the logs of the other replicas, the recovery omits %d entries (problem: %v), want %d", got, again.CutProblem, want)
	}
}

// TestRecoverWithoutCut lets the healthy shard run until its log and its records of the orders are gone.
func TestRecoverWithoutCut(t *testing.T) {
	suite.Require(t, suite.Full)
	shortRetention := func(cfg *shard.Config) { cfg.Retention = time.Minute }
	d := simulateQuietDisaster(t, shortRetention, func(d *disaster) {
		d.failShard()
		d.sellUntilSnapshots(3)
		<-time.After(3 * time.Minute)
	})
	alone := d.recover(t, "")
	if listed := len(alone.OrdersToReenter()); alone.Header != nil || listed != len(d.buyerByOrder) {
		t.Errorf("without a last backup, the recovery has the backup %v and lists %d orders, want none and %d", alone.Header, listed, len(d.buyerByOrder))
	}
	d.checkRestore(t, d.recover(t, d.lastBackup), nil)
}

// TestRecoverDirectlyAfterBackup loses all disks of shard 1. The log of shard 0 ends with the barrier of the last backup,
// which is not a write that the backup lacks.
func TestRecoverDirectlyAfterBackup(t *testing.T) {
	suite.Require(t, suite.Full)
	inVirtualTime(t, func(t *testing.T) {
		sim := newSimulation(t, 1)
		sim.useLayout(grown)
		defer sim.close()
		sim.start()
		sim.growAndSplit()
		<-time.After(commitTime)
		d := &disaster{sim: sim, dir: t.TempDir(), lost: sim.hostsOf(1)}
		d.takeLastBackup()
		d.copySurvivingDisks()
		if found := d.recover(t, d.lastBackup); found.CutProblem == nil || found.Shards[0].OmittedEntries() > 0 {
			t.Errorf("the cut has the problem %v, and shard 0 omits %d entries, want a problem and no entry", found.CutProblem, found.Shards[0].OmittedEntries())
		}
	})
}

// simulateQuietDisaster runs a scenario that loses shard 1 of a grown cluster that has no other clients.
func simulateQuietDisaster(t *testing.T, configure func(*shard.Config), scenario func(*disaster)) (d *disaster) {
	dir := t.TempDir()
	inVirtualTime(t, func(t *testing.T) {
		sim := newSimulation(t, 1)
		sim.useLayout(grown)
		configure(&sim.baseConfig)
		sim.baseConfig.Storage.Snapshots.Adaptive = true
		defer sim.close()
		sim.start()
		sim.growAndSplit()
		d = newDisaster(sim, 1, dir)
		scenario(d)
		d.copySurvivingDisks()
	})
	if t.Failed() {
		t.FailNow()
	}
	return d
}

const (
	disasterSKU   = "mug"
	disasterStock = 100_000
	restockUnits  = 500
)

// disaster is the permanent loss of one shard's quorum, with the shop's own records of the acknowledged writes.
type disaster struct {
	sim          *simulation
	dir          string // For the files that outlive the simulation.
	healthyShard int
	lost         []*host
	lastBackup   string
	dirs         []string // Copies of the surviving disks.
	// These reservations of the other clients were acknowledged before the last backup, and before the partition.
	idsBeforeBackup, idsBeforePartition []string
	restocks                            int
	buyers                              int

	mu           sync.Mutex
	buyerByOrder map[string]string // The confirmed orders, all of which are on a surviving disk.
}

func newDisaster(sim *simulation, lostShard int, dir string) *disaster {
	d := &disaster{sim: sim, dir: dir, healthyShard: 1 - lostShard, buyerByOrder: map[string]string{}}
	d.administer(http.MethodPut, "", map[string]any{"on_hand": disasterStock})
	return d
}

// failShard sells before and after a backup, and then fails the shard. The shard's surviving node misses a policy change,
// so the newest states of the shards disagree.
func (d *disaster) failShard() {
	sim, lostShard := d.sim, 1-d.healthyShard
	d.sell()
	d.restock()
	d.takeLastBackup()
	d.sell()
	d.restock()
	sim.reservations.mu.Lock()
	d.idsBeforePartition = slices.Clone(sim.reservations.ids)
	sim.reservations.mu.Unlock()
	<-time.After(commitTime)

	leader := sim.waitForLeader(lostShard)
	followers := slices.DeleteFunc(sim.hostsOf(lostShard), func(h *host) bool { return h == leader })
	sim.net.Isolate(followers[0].name, true)
	d.administer(http.MethodPatch, "", map[string]any{"max_per_reservation": 5})
	<-time.After(commitTime)
	d.lost = []*host{leader, followers[1]}
	for _, h := range d.lost {
		if err := h.kill(); err != nil {
			sim.t.Fatal(err)
		}
	}
	if d.healthyShard == 0 {
		d.restock()
	}
}

func (d *disaster) takeLastBackup() {
	d.lastBackup = filepath.Join(d.dir, "last.backup")
	saved := d.sim.takeBackup(rand.New(rand.NewPCG(d.sim.seed, 2)), false)
	d.idsBeforeBackup = saved.reservationIDs
	if err := os.WriteFile(d.lastBackup, saved.backup, 0o600); err != nil {
		d.sim.t.Fatal(err)
	}
}

// hostsOf returns the hosts that are assigned to a shard.
func (sim *simulation) hostsOf(shard int) []*host {
	names := sim.waitForLeader(shard).runningNode().Cluster().Hosts[shard]
	return slices.DeleteFunc(slices.Clone(sim.hosts), func(h *host) bool { return !slices.Contains(names, h.name) })
}

func (d *disaster) administer(method, suffix string, body any) {
	resp, err := d.sim.routers[0].call(true, method, "/v1/skus/"+disasterSKU+suffix, fmt.Sprintf("%s-%d", method, d.restocks), body)
	if err != nil || resp.status >= http.StatusMultipleChoices {
		d.sim.stopping.Store(true)
		d.sim.t.Fatalf("%s %s returned %d %s and the error %v, want success", method, suffix, resp.status, resp.body, err)
	}
}

func (d *disaster) restock() {
	d.administer(http.MethodPost, "/restock", map[string]any{"quantity": restockUnits})
	d.restocks++
}

// sell lets a few buyers check out. The buyers of a lost shard fail.
func (d *disaster) sell() {
	var checkouts sync.WaitGroup
	for range 24 {
		d.buyers++
		buyer := fmt.Sprintf("collector-%d", d.buyers)
		checkouts.Go(func() { d.checkOut(buyer) })
		<-time.After(50 * time.Millisecond)
	}
	checkouts.Wait()
}

func (d *disaster) checkOut(buyer string) {
	h := d.sim.routers[0]
	resp, _ := h.call(false, http.MethodPost, "/v1/reservations", buyer, map[string]any{"sku": disasterSKU, "quantity": 1, "buyer_id": buyer})
	var reserved api.Reservation
	if resp.status != http.StatusCreated || json.Unmarshal(resp.body, &reserved) != nil {
		return
	}
	if resp, _ = h.call(false, http.MethodPost, "/v1/reservations/"+reserved.ID+"/confirm", "", nil); resp.status == http.StatusOK {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.buyerByOrder[reserved.ID] = buyer
	}
}

// sellUntilSnapshots sells until every replica of the healthy shard has taken a number of snapshots.
func (d *disaster) sellUntilSnapshots(count int) {
	hosts := d.sim.hostsOf(d.healthyShard)
	newestSnapshot := func(h *host) uint64 {
		stored, _ := snapshots.Find(clusterconfig.ReplicaDir(h.dir(), d.healthyShard))
		return append(stored, snapshots.Info{})[0].Index
	}
	ordersBefore := len(d.buyerByOrder)
	for range count {
		before := map[*host]uint64{}
		for _, h := range hosts {
			before[h] = newestSnapshot(h)
		}
		for slices.ContainsFunc(hosts, func(h *host) bool { return newestSnapshot(h) == before[h] }) {
			d.sell()
			<-time.After(2 * d.sim.baseConfig.Storage.Snapshots.CheckInterval)
		}
	}
	d.sell()
	if len(d.buyerByOrder) == ordersBefore {
		d.sim.t.Errorf("shard %d sold nothing during the outage", d.healthyShard)
	}
}

// copySurvivingDisks kills all nodes and copies their disks. It then revives the whole cluster, so that the simulation can end.
func (d *disaster) copySurvivingDisks() {
	for _, h := range d.sim.hosts {
		if err := h.kill(); err != nil {
			d.sim.t.Error(err)
		}
		if !slices.Contains(d.lost, h) {
			d.dirs = append(d.dirs, h.copyDisk(d.dir))
		}
	}
	d.sim.waitUntilHealthy()
}

func (d *disaster) recover(t *testing.T, lastBackup string) *recovery.Recovery {
	found, err := recovery.Recover(d.dirs, lastBackup)
	if err != nil {
		t.Fatal(err)
	}
	if found.HasQuorum() {
		t.Error("HasQuorum returned true after the loss of two disks")
	}
	return found
}

// checkRestore restores the backup, and compares the new cluster and the lists with the shop's records.
func (d *disaster) checkRestore(t *testing.T, found *recovery.Recovery, otherSKUs []string) {
	var backup bytes.Buffer
	if err := found.WriteBackup(&backup, "test"); err != nil {
		t.Fatal(err)
	}
	saved := savedBackup{backup: backup.Bytes(), activeShards: grownActiveShards, reservationIDs: d.idsBeforeBackup}
	// Only an adaptive policy keeps the log between the snapshots, so that a cut can end right at the partition.
	if found.CutProblem == nil && d.sim.baseConfig.Storage.Snapshots.Adaptive {
		saved.reservationIDs = d.idsBeforePartition
	}
	saved.checkRestored = func(restored *simulation) {
		d.checkOrders(restored, found)
		d.checkRestocks(restored, found)
	}
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, restoreSeed(d.sim.seed), 1, defaultShards)
		c.baseConfig.Retention = d.sim.baseConfig.Retention
		saved.restoreAndVerify(t, c, append(otherSKUs, disasterSKU))
	})
}

func (d *disaster) checkOrders(restored *simulation, found *recovery.Recovery) {
	listedBuyers := map[string][]string{}
	for _, order := range found.OrdersToReenter() {
		id := router.IDSaltOf(found.Cluster.HashSecretKey()).Format(order.ID)
		listedBuyers[id] = append(listedBuyers[id], order.BuyerID)
	}
	restored.t.Logf("%d orders are listed; problem of the cut: %v", len(listedBuyers), found.CutProblem)
	for id, want := range d.buyerByOrder {
		buyers := listedBuyers[id]
		resp, _ := restored.hosts[0].call(false, http.MethodGet, "/v1/reservations/"+id, "", nil)
		var order api.Reservation
		if json.Unmarshal(resp.body, &order) == nil && order.Status == api.StatusConfirmed {
			buyers = append(buyers, order.BuyerID)
		}
		if !slices.Equal(buyers, []string{want}) {
			restored.t.Errorf("the list and the restored cluster have order %s for the buyers %q, want only %s", id, buyers, want)
		}
	}
}

func (d *disaster) checkRestocks(restored *simulation, found *recovery.Recovery) {
	stock := restored.readReconciliation(disasterSKU)
	units := stock.Available + stock.Reserved + stock.Committed + stock.InTransit
	listed := 0
	for _, change := range found.StockChanges() {
		if change.SKU.SKU != disasterSKU || change.Operation() != "restock" {
			continue
		}
		listed++
		if !change.InBackup {
			units += int(change.Units)
		}
	}
	if want := disasterStock + d.restocks*restockUnits; units != want || listed != d.restocks {
		restored.t.Errorf("%d restocks are listed, and repeating the missing ones gives %d units, want %d and %d", listed, units, d.restocks, want)
	}
}
