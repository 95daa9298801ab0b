package clustersim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/testseed"
	"stockade/shard/backup"
)

// savedBackup is a backup, with the IDs of the reservations that were acknowledged before the backup began.
type savedBackup struct {
	backup         []byte
	reservationIDs []string
	activeShards   int
	checkRestored  func(*simulation) // makes further checks of the restored cluster; optional
}

// TestBackupAndRestoreUnderFaults backs up a grown cluster while it sells and transfers units, reservations expire and
// leaders are killed. It restores each backup into a new cluster, of a different size each time, and kills a node
// during the restore if a quorum remains. All units must be accounted for, and every reservation that was
// acknowledged before the backup must exist.
func TestBackupAndRestoreUnderFaults(t *testing.T) {
	seed := testseed.Seed(t)
	var all []savedBackup
	sim := simulate(t, seed, func(sim *simulation) { sim.useLayout(grown) }, func(sim *simulation, rng *rand.Rand) {
		for i := range 4 {
			sim.waitUntilHealthy()
			<-time.After(time.Duration(rng.Int64N(int64(2 * time.Second))))
			all = append(all, sim.takeBackup(rng, i%2 == 1))
		}
	})
	for i, s := range all {
		size := []int{1, 2, 3, 5}[i]
		t.Run(fmt.Sprintf("%d nodes", size), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c := newCluster(t, restoreSeed(seed), size, defaultShards)
				c.baseConfig.Replicas = max(size, defaultHosts) // A restore is the way from three replicas to five.
				s.restoreAndVerify(t, c, sim.skus)
			})
		})
	}
}

// takeBackup takes a backup through a random node. If killLeader is true, the leader of a random shard is killed
// meanwhile.
func (sim *simulation) takeBackup(rng *rand.Rand, killLeader bool) (s savedBackup) {
	sim.reservations.mu.Lock()
	s.reservationIDs = slices.Clone(sim.reservations.ids)
	sim.reservations.mu.Unlock()
	leader, killErr := sim.waitForLeader(rng.IntN(defaultShards)), make(chan error, 1)
	killDelay := time.Duration(rng.Int64N(int64(10 * time.Millisecond)))
	go func() {
		<-time.After(killDelay)
		if killLeader {
			sim.logf("%s is killed during a backup", leader.name)
			killErr <- leader.kill()
		}
		close(killErr)
	}()
	sim.eventually("a backup is taken", startTimeout, func() error {
		n := sim.hosts[rng.IntN(len(sim.hosts))].runningNode()
		if n == nil {
			return errConnectionRefused
		}
		var b bytes.Buffer
		err := n.Backup(context.Background(), &b)
		s.backup, s.activeShards = b.Bytes(), int(sim.activeShards.Load())
		return err
	})
	if err := <-killErr; err != nil {
		sim.t.Error(err)
	}
	return s
}

// restoreAndVerify restores the backup into an empty cluster. It checks that a second restore is rejected, that the
// stock of each SKU is balanced, and that the acknowledged reservations exist.
func (s *savedBackup) restoreAndVerify(t *testing.T, c *cluster, skus []string) {
	defer c.close()
	sim := &simulation{cluster: c, deadline: time.Now().Add(maxVirtualTime)}
	if err := c.openAll(); err != nil {
		t.Fatal(err)
	}
	killErr := make(chan error, 1)
	if len(c.hosts) < defaultHosts { // Killing a node would leave no quorum.
		killErr <- nil
	} else {
		go func() {
			<-time.After(50 * time.Millisecond)
			killErr <- sim.waitForLeader(0).kill()
		}()
	}
	waitForKill := sync.OnceFunc(func() {
		if err := <-killErr; err != nil {
			t.Error(err)
		}
	})
	attempts := 0
	sim.eventually("the backup is restored", startTimeout, func() error {
		n := c.hosts[attempts%len(c.hosts)].runningNode()
		attempts++
		if n == nil {
			waitForKill()
			sim.restartStoppedNodes()
			return errConnectionRefused
		}
		_, err := n.Restore(context.Background(), bytes.NewReader(s.backup))
		return err
	})
	waitForKill()
	sim.restartStoppedNodes()
	if _, err := c.hosts[0].runningNode().Restore(context.Background(), bytes.NewReader(s.backup)); !errors.Is(err, backup.ErrClusterNotEmpty) {
		t.Errorf("a second Restore returned %v, want ErrClusterNotEmpty", err)
	}
	if got := c.hosts[0].runningNode().Cluster().ActiveShards(); got != s.activeShards {
		t.Errorf("the restored cluster has %d active shards, want %d", got, s.activeShards)
	}
	wantReplicas := min(len(c.hosts), max(c.baseConfig.Replicas, defaultHosts))
	if hosts := c.hosts[0].runningNode().Cluster().Hosts[0]; len(hosts) != wantReplicas {
		t.Errorf("the restored shard 0 has the hosts %v, want %d", hosts, wantReplicas)
	}
	for _, sku := range skus {
		if sums := sim.readReconciliation(sku); !sums.Balanced {
			t.Errorf("the stock reconciliation of %s is %+v, want it balanced", sku, sums)
		}
	}
	for _, id := range s.reservationIDs {
		sim.eventually("reservation "+id+" is read", recoveryTimeout, func() error {
			resp, err := c.hosts[0].call(false, http.MethodGet, "/v1/reservations/"+id, "", nil)
			if err == nil && resp.status != http.StatusOK {
				err = fmt.Errorf("%d %s", resp.status, resp.body)
			}
			return err
		})
	}
	if s.checkRestored != nil {
		s.checkRestored(sim)
	}
	t.Logf("restored %d reservations in %d attempts", len(s.reservationIDs), attempts)
}
