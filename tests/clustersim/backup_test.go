package clustersim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"stockade/shard/backup"
)

// savedBackup is a backup, and the reservations that were answered before it began.
type savedBackup struct {
	backup         []byte
	reservationIDs []string
}

// TestBackupAndRestoreUnderFaults backs up a cluster while it sells and moves units, while reservations expire and while
// leaders die. Each backup comes back in a new cluster of another size, also when a node dies
// meanwhile: all units are accounted for, and each reservation is there that was answered before.
func TestBackupAndRestoreUnderFaults(t *testing.T) {
	seed := uintFromEnv(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestBackups$' ./tests/clustersim", seedEnv, seed)
	var all []savedBackup
	sim := simulate(t, seed, func(*simulation) {}, func(sim *simulation, rng *rand.Rand) {
		for i := range 4 {
			sim.waitUntilHealthy()
			<-time.After(time.Duration(rng.Int64N(int64(2 * time.Second))))
			all = append(all, sim.takeBackup(rng, i%2 == 1))
		}
	})
	for i, s := range all {
		size := []int{1, 2, 3, 5}[i]
		t.Run(fmt.Sprintf("%d nodes", size), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) { s.restoreAndVerify(t, newCluster(t, seed, size, defaultShards), sim.skus) })
		})
	}
}

// takeBackup takes a backup. The leader of a shard may die meanwhile.
func (sim *simulation) takeBackup(rng *rand.Rand, killLeader bool) (s savedBackup) {
	sim.reservations.mu.Lock()
	s.reservationIDs = slices.Clone(sim.reservations.ids)
	sim.reservations.mu.Unlock()
	leader, killErr := sim.waitForLeader(rng.IntN(defaultShards)), make(chan error, 1)
	go func() {
		<-time.After(time.Duration(rng.Int64N(int64(10 * time.Millisecond))))
		if killLeader {
			sim.logf("%s is killed during a backup", leader.name)
			killErr <- leader.kill()
		}
		close(killErr)
	}()
	sim.eventually("a backup is taken", startTimeout, func() error {
		n := sim.hosts[rand.IntN(defaultHosts)].runningNode()
		if n == nil {
			return errConnectionRefused
		}
		var b bytes.Buffer
		err := n.Backup(context.Background(), &b)
		s.backup = b.Bytes()
		return err
	})
	if err := <-killErr; err != nil {
		sim.t.Error(err)
	}
	return s
}

// restoreAndVerify brings the backup into a cluster, and looks at what is there.
func (s *savedBackup) restoreAndVerify(t *testing.T, c *cluster, skus []string) {
	defer c.close()
	sim := &simulation{cluster: c, deadline: time.Now().Add(maxVirtualTime)}
	if err := c.openAll(); err != nil {
		t.Fatal(err)
	}
	killErr := make(chan error, 1)
	if len(c.hosts) < defaultHosts { // no majority would be left
		killErr <- nil
	} else {
		go func() {
			<-time.After(50 * time.Millisecond)
			killErr <- sim.waitForLeader(0).kill()
		}()
	}
	attempts := 0
	sim.eventually("the backup is restored", startTimeout, func() error {
		n := c.hosts[attempts%len(c.hosts)].runningNode()
		attempts++
		if n == nil {
			sim.restartStoppedNodes()
			return errConnectionRefused
		}
		_, err := n.Restore(context.Background(), bytes.NewReader(s.backup))
		return err
	})
	if err := <-killErr; err != nil {
		t.Error(err)
	}
	sim.restartStoppedNodes()
	if _, err := c.hosts[0].runningNode().Restore(context.Background(), bytes.NewReader(s.backup)); !errors.Is(err, backup.ErrClusterInUse) {
		t.Errorf("once more: %v", err)
	}
	for _, sku := range skus {
		if sums := sim.readReconciliation(sku); !sums.Balanced {
			t.Errorf("%s: the cluster says %+v", sku, sums)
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
	t.Logf("%d reservations, %d tries", len(s.reservationIDs), attempts)
}
