package clustersim

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/shard/backup"
)

// TestRecover loses three of five nodes for good, and with them the majority of some shards. The data
// directories of the other two, one of which was cut off before, make a backup. It comes back in a new
// cluster with all that was answered before, and all units are accounted for.
func TestRecover(t *testing.T) {
	long(t)
	seed := number(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestRecover$' ./tests/clustersim", seedEnv, seed)
	var found saved
	r := simulate(t, seed, func(r *run) {
		r.hosts = append(r.hosts, newHost(r.cluster, hosts), newHost(r.cluster, hosts+1))
		r.pace = 30 * time.Millisecond
	}, func(r *run, d *rand.Rand) {
		r.placed()
		for attempt := 0; found.backup == nil; attempt++ {
			r.whole()
			var err error
			if found, err = r.recover(d); err != nil && attempt == 10 {
				t.Fatal(err)
			}
		}
	})
	inVirtualTime(t, func(t *testing.T) { found.restore(t, newCluster(t, seed, hosts, shards), r.skus) })
}

// recover kills all nodes, and looks what two of them have. That may not fit together, if one took a
// snapshot while the other one was cut off.
func (r *run) recover(d *rand.Rand) (s saved, err error) {
	first, second := r.survivors()
	r.ids.mu.Lock()
	s.ids = slices.Clone(r.ids.all)
	r.ids.mu.Unlock()
	<-time.After(time.Second)
	r.note("%s is cut off, and then all nodes are killed but %s", first.name, second.name)
	r.net.Isolate(first.name, true)
	<-time.After(time.Duration(d.Int64N(int64(time.Second))))
	for _, h := range r.hosts {
		if err := h.kill(); err != nil {
			r.t.Error(err)
		}
	}
	found, err := backup.Recover([]string{first.dir(), second.dir()})
	if err == nil {
		var b bytes.Buffer
		err = found.Backup(&b, "test")
		s.backup = b.Bytes()
		for i, shard := range found.Shards {
			r.note("shard %d comes from %s, %d entries are left out", i, shard.Node, shard.LeftOut)
		}
	}
	r.revive()
	return s, err
}

// survivors are two nodes that have replicas of all shards, and neither has all.
func (r *run) survivors() (first, second *host) {
	table := r.hosts[0].running().Cluster().Hosts
	has := func(h *host) (shards int) {
		for shard, hosts := range table {
			if slices.Contains(hosts, h.name) {
				shards |= 1 << shard
			}
		}
		return shards
	}
	const all = 1<<shards - 1
	for _, first := range r.hosts {
		for _, second := range r.hosts {
			if has(first) != all && has(second) != all && has(first)|has(second) == all {
				return first, second
			}
		}
	}
	r.t.Fatalf("no two nodes have all shards together: %v", table)
	return nil, nil
}
