package clustersim

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"stockade/shard/cluster/clusterconfig"
)

// TestSplit sells from one shard, and at some moment of a run full of faults from all of them. Then each key from before
// gets its first answer again. Every second run has five nodes, of which some lead a shard and have no replica of the
// first.
func TestSplit(t *testing.T) {
	long(t)
	seeds := number(t, seedsEnv, usualSeeds)
	first := number(t, seedEnv, rand.Uint64())
	for seed := first; seed != first+seeds && !t.Failed(); seed++ {
		t.Logf("again: %s=%d go test -count=1 -run '^TestSplit$' ./tests/clustersim", seedEnv, seed)
		simulate(t, seed, func(r *run) {
			r.faults, r.buyers, r.base.InUse = int(number(t, faultsEnv, 8))/2, true, 1
			r.selling.Store(1)
			for i := range 2 * int(seed%2) {
				h := newHost(r.cluster, hosts+i)
				h.leaves(true)
				r.hosts = append(r.hosts, h)
			}
		}, (*run).troubledSplit)
	}
}

func (r *run) troubledSplit(d *rand.Rand) {
	for _, h := range r.hosts[hosts:] {
		h.leaves(false)
		r.revive()
		r.placed()
	}
	var split sync.WaitGroup
	after := time.Duration(d.Int64N(int64(8 * time.Second)))
	split.Go(func() {
		<-time.After(after)
		r.decide(clusterconfig.Change{Op: clusterconfig.Split})
	})
	r.trouble(d)
	split.Wait()
	r.repeat()
	r.whole()
	r.selling.Store(shards)
	r.progress()
	r.trouble(d)
}

// repeat sends again what was asked for until now.
func (r *run) repeat() {
	r.ids.mu.Lock()
	before := r.ids.kept
	r.ids.mu.Unlock()
	c := r.newClient(clients + 1)
	for _, q := range before {
		if got, err := c.insist(q.request); err != nil || got.ID != q.id {
			r.t.Errorf("key %s got %s, and then %s: %v", q.Key, q.id, got.ID, err)
		}
	}
}
