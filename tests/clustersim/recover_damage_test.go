package clustersim

import (
	"bytes"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator/ledger"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/raftfsm"
	"stockade/router"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/recovery"
	"stockade/shard/storage/snapshots"
	"stockade/tests/harness/datadirtest"
)

// TestRecoverFromDamagedDisks damages the three disks of an active shard, which have two snapshots and a log.
func TestRecoverFromDamagedDisks(t *testing.T) {
	suite.Require(t, suite.Full)
	var hosts []string
	rareSnapshots := func(cfg *shard.Config) { cfg.Storage.Snapshots.Entries = 256 }
	d := simulateQuietDisaster(t, rareSnapshots, func(d *disaster) {
		d.sellUntilSnapshots(2)
		d.restock()
		<-time.After(time.Minute) // The event history stores the events.
		for _, h := range d.sim.hostsOf(0) {
			hosts = append(hosts, filepath.Join(d.dir, h.name))
		}
	})
	otherHosts := slices.DeleteFunc(slices.Clone(d.dirs), func(dir string) bool { return slices.Contains(hosts, dir) })
	oneDisk := append([]string{hosts[0]}, otherHosts...)
	intact := d.recoverAllOrders(t, d.dirs)
	if len(intact.Damage) > 0 || !intact.HasQuorum() {
		t.Fatalf("the intact disks have the damage %v, want none and a quorum", intact.Damage)
	}
	expectNewestState := func(t *testing.T, found *recovery.Recovery) {
		t.Helper()
		if got, want := found.Shards[0].Newest.StateHash, intact.Shards[0].Newest.StateHash; got != want || len(found.Damage) == 0 {
			t.Errorf("shard 0 has the state hash %x and the damage %v, want %x and damage", got, found.Damage, want)
		}
	}
	damage := func(t *testing.T, path string, offset int64) {
		datadirtest.FlipByte(t, path, offset)
		t.Cleanup(func() { datadirtest.FlipByte(t, path, offset) })
	}
	// The log has these buyers of shard 0 after its newest snapshot.
	lastBuyers := d.lastBuyersOfShard(intact, 0, len(hosts))

	t.Run("any file of the only disk", func(t *testing.T) {
		random := testseed.Rand(t)
		for path, size := range fileSizes(t, hosts[0]) {
			for _, offset := range []int64{0, random.Int64N(size), random.Int64N(size)} {
				t.Logf("damaging offset %d of %s", offset, path)
				datadirtest.FlipByte(t, path, offset)
				d.recoverAllOrders(t, oneDisk)
				datadirtest.FlipByte(t, path, offset)
			}
		}
	})
	t.Run("different entries of all logs", func(t *testing.T) {
		for i, dir := range hosts {
			path, offset := findInLog(t, dir, lastBuyers[i])
			damage(t, path, offset)
		}
		found := d.recoverAllOrders(t, d.dirs)
		expectNewestState(t, found)
		if found.HasQuorum() || found.Shards[0].ReplicasFound != 0 {
			t.Errorf("%d damaged replicas count toward a quorum, want none", found.Shards[0].ReplicasFound)
		}
	})
	t.Run("the same entry of all logs", func(t *testing.T) {
		for _, dir := range hosts {
			path, offset := findInLog(t, dir, lastBuyers[0])
			damage(t, path, offset)
		}
		found := d.recoverAllOrders(t, d.dirs)
		changes := found.StockChanges()
		if len(found.OrdersToReenter()) < len(lastBuyers) || changes[len(changes)-1].Operation() != "restock" || len(found.Damage) == 0 {
			t.Errorf("the recovery lists the orders %v and the changes %v, and reports %v, want all that follow the hole, and damage",
				found.OrdersToReenter(), changes, found.Damage)
		}
		want := disasterStock + restockUnits
		if totals := found.Totals(); len(totals) != 1 || int(totals[0].OnHand) != want {
			t.Errorf("the totals are %v, want %d units of one SKU", totals, want)
		}
	})
	t.Run("the snapshots of the only log", func(t *testing.T) {
		stored, _ := snapshots.Find(clusterconfig.ReplicaDir(hosts[0], 0))
		for _, snapshot := range stored {
			damage(t, snapshot.StatePath, 100)
		}
		hide(t, filepath.Join(hosts[1], clusterconfig.WALDir))
		expectNewestState(t, d.recoverAllOrders(t, append([]string{hosts[1]}, oneDisk...)))
	})
	for _, name := range []string{"node.json", "cluster.json"} {
		t.Run("without "+name, func(t *testing.T) {
			hide(t, filepath.Join(hosts[0], name))
			expectNewestState(t, d.recoverAllOrders(t, oneDisk))
		})
	}
	t.Run("a directory without an identity", func(t *testing.T) {
		hide(t, filepath.Join(hosts[0], "node.json"))
		hide(t, filepath.Join(hosts[0], "cluster.json"))
		found := d.recoverAllOrders(t, d.dirs)
		if !slices.ContainsFunc(found.Damage, func(err error) bool { return strings.Contains(err.Error(), "was skipped") }) {
			t.Errorf("the damage is %v, want a skipped directory", found.Damage)
		}
		if _, err := recovery.Recover(append([]string{t.TempDir()}, d.dirs...), ""); err == nil {
			t.Error("Recover accepted a foreign directory, want an error")
		}
	})
}

// recoverAllOrders checks that each order is either in the recovered backup or in the list.
func (d *disaster) recoverAllOrders(t *testing.T, dirs []string) *recovery.Recovery {
	t.Helper()
	found, err := recovery.Recover(dirs, "")
	if err != nil {
		t.Fatal(err)
	}
	salt := router.IDSaltOf(found.Cluster.HashSecretKey())
	buyers := make(map[string][]string)
	for _, order := range found.OrdersToReenter() {
		buyers[salt.Format(order.ID)] = append(buyers[salt.Format(order.ID)], order.BuyerID)
	}
	if found.Header != nil {
		var backup bytes.Buffer
		if err = found.WriteBackup(&backup, "test"); err == nil {
			_, _, err = raftfsm.VerifyBackup(&backup, func(state *ledger.State) {
				for sale := range state.ConfirmedReservations() {
					buyers[salt.Format(sale.ID)] = append(buyers[salt.Format(sale.ID)], sale.BuyerID)
				}
			})
		}
		if err != nil {
			t.Fatalf("the recovered backup is invalid: %v", err)
		}
	}
	for id, want := range d.buyerByOrder {
		if !slices.Equal(buyers[id], []string{want}) {
			t.Fatalf("the backup and the list have order %s for the buyers %q, want only %s (damage: %v)", id, buyers[id], want, found.Damage)
		}
	}
	return found
}

// lastBuyersOfShard returns the buyers of a shard's newest orders, oldest first.
func (d *disaster) lastBuyersOfShard(found *recovery.Recovery, shard, count int) (buyers []string) {
	var ids []string
	for id := range d.buyerByOrder {
		if parsed, _ := router.IDSaltOf(found.Cluster.HashSecretKey()).Parse(id); int(parsed.Shard) == shard {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for _, id := range ids[len(ids)-count:] {
		buyers = append(buyers, d.buyerByOrder[id])
	}
	return buyers
}

// findInLog returns the place of a text in a node's write-ahead log.
func findInLog(t *testing.T, dir, text string) (path string, offset int64) {
	t.Helper()
	for path := range fileSizes(t, filepath.Join(dir, clusterconfig.WALDir)) {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if at := bytes.Index(content, []byte(text)); at >= 0 {
			return path, int64(at)
		}
	}
	t.Fatalf("the log in %s lacks %q", dir, text)
	return "", 0
}

// fileSizes iterates over the path and size of the files below a directory that are not empty.
func fileSizes(t *testing.T, dir string) iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err == nil && info.Mode().IsRegular() && info.Size() > 0 && !yield(path, info.Size()) {
				return filepath.SkipAll
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// hide renames a file or directory until the test ends.
func hide(t *testing.T, path string) {
	t.Helper()
	if err := os.Rename(path, path+".hidden"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Rename(path+".hidden", path); err != nil {
			t.Error(err)
		}
	})
}
