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

// saved is a backup, and the reservations that were answered before it began.
type saved struct {
	backup []byte
	ids    []string
}

// TestBackups backs up a cluster while it sells and moves units, while reservations expire and while
// leaders die. Each backup comes back in a new cluster of another size, also when a node dies
// meanwhile: all units are accounted for, and each reservation is there that was answered before.
func TestBackups(t *testing.T) {
	seed := number(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestBackups$' ./tests/clustersim", seedEnv, seed)
	var all []saved
	r := simulate(t, seed, func(*run) {}, func(r *run, d *rand.Rand) {
		for i := range 4 {
			r.whole()
			<-time.After(time.Duration(d.Int64N(int64(2 * time.Second))))
			all = append(all, r.save(d, i%2 == 1))
		}
	})
	for i, s := range all {
		size := []int{1, 2, 3, 5}[i]
		t.Run(fmt.Sprintf("%d nodes", size), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) { s.restore(t, newCluster(t, seed, size, shards), r.skus) })
		})
	}
}

// save takes a backup. The leader of a shard may die meanwhile.
func (r *run) save(d *rand.Rand, dies bool) (s saved) {
	r.ids.mu.Lock()
	s.ids = slices.Clone(r.ids.all)
	r.ids.mu.Unlock()
	leader, died := r.leads(d.IntN(shards)), make(chan error, 1)
	go func() {
		<-time.After(time.Duration(d.Int64N(int64(10 * time.Millisecond))))
		if dies {
			r.note("%s is killed during a backup", leader.name)
			died <- leader.kill()
		}
		close(died)
	}()
	r.eventually("a backup is taken", startLimit, func() error {
		n := r.hosts[rand.IntN(hosts)].running()
		if n == nil {
			return errRefused
		}
		var b bytes.Buffer
		err := n.Backup(context.Background(), &b)
		s.backup = b.Bytes()
		return err
	})
	if err := <-died; err != nil {
		r.t.Error(err)
	}
	return s
}

// restore brings the backup into a cluster, and looks at what is there.
func (s *saved) restore(t *testing.T, c *cluster, skus []string) {
	defer c.close()
	r := &run{cluster: c, end: time.Now().Add(limit)}
	if err := c.openAll(); err != nil {
		t.Fatal(err)
	}
	died := make(chan error, 1)
	if len(c.hosts) < hosts { // no majority would be left
		died <- nil
	} else {
		go func() {
			<-time.After(50 * time.Millisecond)
			died <- r.leads(0).kill()
		}()
	}
	tries := 0
	r.eventually("the backup is restored", startLimit, func() error {
		n := c.hosts[tries%len(c.hosts)].running()
		tries++
		if n == nil {
			r.revive()
			return errRefused
		}
		_, err := n.Restore(context.Background(), bytes.NewReader(s.backup))
		return err
	})
	if err := <-died; err != nil {
		t.Error(err)
	}
	r.revive()
	if _, err := c.hosts[0].running().Restore(context.Background(), bytes.NewReader(s.backup)); !errors.Is(err, backup.ErrClusterInUse) {
		t.Errorf("once more: %v", err)
	}
	for _, sku := range skus {
		if sums := r.audit(sku); !sums.Balanced {
			t.Errorf("%s: the cluster says %+v", sku, sums)
		}
	}
	for _, id := range s.ids {
		r.eventually("reservation "+id+" is read", recovery, func() error {
			a, err := c.hosts[0].call(false, http.MethodGet, "/v1/reservations/"+id, "", nil)
			if err == nil && a.status != http.StatusOK {
				err = fmt.Errorf("%d %s", a.status, a.body)
			}
			return err
		})
	}
	t.Logf("%d reservations, %d tries", len(s.ids), tries)
}
