package clustersim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/shard/shardrpc"
)

// successionCount is enough for one run in three to fail without the fix, which is in
// shard/raftgroup/gate.go.
const successionCount = 10

// TestOldLeaderRejoinsBeforeSuccessorCommits: a leader returns with entries that no other replica has,
// while its successor's first entry is blocked by a slow disk. The leader's entry at that
// index was never committed, and no replica may apply it.
func TestOldLeaderRejoinsBeforeSuccessorCommits(t *testing.T) {
	skipIfShort(t)
	seed := uintFromEnv(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestLeaderReturnsToItsSuccessor$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(*simulation) {}, func(sim *simulation, rng *rand.Rand) {
		for range successionCount {
			sim.rejoinDuringSuccession(rng)
		}
	})
}

// rejoinDuringSuccession isolates the leader of shard 0, and reconnects it while its successor waits for
// its disk.
func (sim *simulation) rejoinDuringSuccession(rng *rand.Rand) {
	sim.waitUntilHealthy()
	old := sim.waitForLeader(0)
	sim.logf("%s, which leads, is cut off, and the disks of the others stall", old.name)
	sim.net.Isolate(old.name, true)
	for _, h := range sim.hosts {
		if h != old {
			h.disk.Stall(true)
		}
	}
	<-time.After(2*time.Second + time.Duration(rng.Int64N(int64(2*time.Second))))
	sim.logf("%s is back", old.name)
	sim.net.Isolate(old.name, false)
	<-time.After(time.Duration(rng.Int64N(int64(200 * time.Millisecond))))
	sim.logf("the disks are back")
	for _, h := range sim.hosts {
		h.disk.Stall(false)
	}
	sim.waitForProgress()
}

// waitForLeader returns the host that leads a shard.
func (sim *simulation) waitForLeader(shard int) (leader *host) {
	sim.eventually(fmt.Sprintf("shard %d has a leader", shard), startTimeout, func() error {
		for _, h := range sim.hosts {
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
	skipIfShort(t)
	seed := uintFromEnv(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestStopWithAHungDisk$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(*simulation) {}, func(sim *simulation, rng *rand.Rand) {
		for range 15 {
			sim.waitUntilHealthy()
			h := sim.randomHost(rng)
			sim.logf("%s is stopped while its disk stalls", h.name)
			h.disk.Stall(true)
			<-time.After(time.Duration(rng.Int64N(int64(30 * time.Millisecond))))
			h.stop(sim.t)
			h.disk.Stall(false)
			sim.restartStoppedNodes()
			sim.waitForProgress()
		}
	})
}

// TestCatchUpBySnapshots: hosts miss more than the logs keep, and have another fault while
// they receive snapshots.
func TestCatchUpBySnapshots(t *testing.T) {
	skipIfShort(t)
	seed := uintFromEnv(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestCatchUpBySnapshots$' ./tests/clustersim", seedEnv, seed)
	prepare := func(sim *simulation) {
		sim.maxOrderPause = 40 * time.Millisecond
		// Logs keep only seconds.
		sim.baseConfig.Storage.SnapshotEvery, sim.baseConfig.Storage.SnapshotAfter, sim.baseConfig.Storage.Trailing = time.Second, 8, 4
	}
	simulate(t, seed, prepare, func(sim *simulation, rng *rand.Rand) {
		for range 5 {
			sim.faultDuringCatchUp(rng)
		}
	})
}

// faultDuringCatchUp reconnects a host, which is isolated, paused or stopped meanwhile.
func (sim *simulation) faultDuringCatchUp(rng *rand.Rand) {
	sim.waitUntilHealthy()
	h := sim.randomHost(rng)
	sim.logf("%s is cut off until it needs snapshots", h.name)
	sim.net.Isolate(h.name, true)
	<-time.After(20 * time.Second)
	sim.logf("%s is back", h.name)
	sim.net.Isolate(h.name, false)
	<-time.After(time.Duration(rng.Int64N(int64(2 * time.Second))))
	switch rng.IntN(4) {
	case 0:
		sim.logf("%s stands still", h.name)
		h.setPaused(true)
		<-time.After(time.Duration(rng.Int64N(int64(30 * time.Second))))
		h.setPaused(false)
	case 1:
		sim.logf("%s is killed", h.name)
		if err := h.kill(); err != nil {
			sim.t.Error(err)
		}
	case 2:
		sim.logf("%s loses its power", h.name)
		if err := h.losePower(h.disk.Draw()); err != nil {
			sim.t.Error(err)
		}
	case 3:
		sim.logf("%s is stopped", h.name)
		h.stop(sim.t)
	}
	sim.restartStoppedNodes()
	sim.waitForProgress()
}

// skipIfShort leaves a test to make check: TestRandomFaults runs the same code for the race detector.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("simulates for long: make check")
	}
}
