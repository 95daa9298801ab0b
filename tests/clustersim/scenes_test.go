package clustersim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/shard/shardrpc"
)

// successions is enough for one run in three to fail without the fix, which is in
// shard/raftgroup/gate.go.
const successions = 10

// TestLeaderReturnsToItsSuccessor: a leader returns with entries that no other replica has,
// while its successor's first entry is blocked by a slow disk. The leader's entry at that
// index was never committed, and no replica may apply it.
func TestLeaderReturnsToItsSuccessor(t *testing.T) {
	long(t)
	seed := number(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestLeaderReturnsToItsSuccessor$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(*run) {}, func(r *run, d *rand.Rand) {
		for range successions {
			r.succeed(d)
		}
	})
}

// succeed isolates the leader of shard 0, and reconnects it while its successor waits for
// its disk.
func (r *run) succeed(d *rand.Rand) {
	r.whole()
	old := r.leads(0)
	r.note("%s, which leads, is cut off, and the disks of the others stall", old.name)
	r.net.Isolate(old.name, true)
	for _, h := range r.hosts {
		if h != old {
			h.disk.Stall(true)
		}
	}
	<-time.After(2*time.Second + time.Duration(d.Int64N(int64(2*time.Second))))
	r.note("%s is back", old.name)
	r.net.Isolate(old.name, false)
	<-time.After(time.Duration(d.Int64N(int64(200 * time.Millisecond))))
	r.note("the disks are back")
	for _, h := range r.hosts {
		h.disk.Stall(false)
	}
	r.progress()
}

// leads returns the host that leads a shard.
func (r *run) leads(shard int) (leader *host) {
	r.eventually(fmt.Sprintf("shard %d has a leader", shard), startLimit, func() error {
		for _, h := range r.hosts {
			s, err := h.status()
			if err == nil && slices.ContainsFunc(s.Shards, func(s shardrpc.ShardStatus) bool { return int(s.Shard) == shard && s.Ready }) {
				leader = h
				return nil
			}
		}
		return fmt.Errorf("none is ready")
	})
	return leader
}

// TestStopWithAHungDisk stops nodes whose disks have just begun to hang. A node with
// unwritten data must report why it can't stop in time, and lose nothing.
func TestStopWithAHungDisk(t *testing.T) {
	long(t)
	seed := number(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestStopWithAHungDisk$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(*run) {}, func(r *run, d *rand.Rand) {
		for range 15 {
			r.whole()
			h := r.draw(d)
			r.note("%s is stopped while its disk stalls", h.name)
			h.disk.Stall(true)
			<-time.After(time.Duration(d.Int64N(int64(30 * time.Millisecond))))
			h.stop(r.t)
			h.disk.Stall(false)
			r.revive()
			r.progress()
		}
	})
}

// TestCatchUpBySnapshots: hosts miss more than the logs keep, and have another fault while
// they receive snapshots.
func TestCatchUpBySnapshots(t *testing.T) {
	long(t)
	seed := number(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestCatchUpBySnapshots$' ./tests/clustersim", seedEnv, seed)
	prepare := func(r *run) {
		r.pace = 40 * time.Millisecond
		// Logs keep only seconds.
		r.base.Storage.SnapshotEvery, r.base.Storage.SnapshotAfter, r.base.Storage.Trailing = time.Second, 8, 4
	}
	simulate(t, seed, prepare, func(r *run, d *rand.Rand) {
		for range 5 {
			r.catchUp(d)
		}
	})
}

// catchUp reconnects a host, which is isolated, paused or stopped meanwhile.
func (r *run) catchUp(d *rand.Rand) {
	r.whole()
	h := r.draw(d)
	r.note("%s is cut off until it needs snapshots", h.name)
	r.net.Isolate(h.name, true)
	<-time.After(20 * time.Second)
	r.note("%s is back", h.name)
	r.net.Isolate(h.name, false)
	<-time.After(time.Duration(d.Int64N(int64(2 * time.Second))))
	switch d.IntN(4) {
	case 0:
		r.note("%s stands still", h.name)
		h.pause(true)
		<-time.After(time.Duration(d.Int64N(int64(30 * time.Second))))
		h.pause(false)
	case 1:
		r.note("%s is killed", h.name)
		if err := h.kill(); err != nil {
			r.t.Error(err)
		}
	case 2:
		r.note("%s loses its power", h.name)
		if err := h.crash(h.disk.Draw()); err != nil {
			r.t.Error(err)
		}
	case 3:
		r.note("%s is stopped", h.name)
		h.stop(r.t)
	}
	r.revive()
	r.progress()
}

// long leaves a test to make check: TestCluster runs the same code for the race detector.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("simulates for long: make check")
	}
}
