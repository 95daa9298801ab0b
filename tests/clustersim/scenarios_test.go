package clustersim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/shard/shardrpc"
)

// successionCount is enough to fail one run in three if the RPC filter in shard/raftgroup does not cap a follower's
// commit index.
const successionCount = 10

// TestOldLeaderRejoinsBeforeSuccessorCommits reconnects a former leader that has entries which no other replica
// has, while a stalled disk blocks the first entry of its successor. The former leader's entry at that index was
// never committed, so no replica may apply it.
func TestOldLeaderRejoinsBeforeSuccessorCommits(t *testing.T) {
	suite.Require(t, suite.Full)
	seed := testseed.Seed(t)
	simulate(t, seed, func(*simulation) {}, func(sim *simulation, rng *rand.Rand) {
		for range successionCount {
			sim.rejoinDuringSuccession(rng)
		}
	})
}

// rejoinDuringSuccession isolates the leader of shard 0, and reconnects it while its successor waits for its disk.
func (sim *simulation) rejoinDuringSuccession(rng *rand.Rand) {
	sim.waitUntilHealthy()
	old := sim.waitForLeader(0)
	sim.logf("%s, which leads, is partitioned, and the disks of the others stall", old.name)
	sim.net.Isolate(old.name, true)
	for _, h := range sim.hosts {
		if h != old {
			h.disk.StallSyncs(true)
		}
	}
	<-time.After(2*time.Second + time.Duration(rng.Int64N(int64(2*time.Second))))
	sim.logf("%s is reconnected", old.name)
	sim.net.Isolate(old.name, false)
	<-time.After(time.Duration(rng.Int64N(int64(200 * time.Millisecond))))
	sim.logf("the disks work again")
	for _, h := range sim.hosts {
		h.disk.StallSyncs(false)
	}
	sim.waitForProgress()
}

// waitForLeader waits until a shard has a ready leader, and returns the leader's host.
func (sim *simulation) waitForLeader(shard int) (leader *host) {
	sim.eventually(fmt.Sprintf("shard %d has a leader", shard), startTimeout, func() error {
		for _, h := range sim.hosts {
			s, err := h.status()
			if err == nil && slices.ContainsFunc(s.Shards, func(s shardrpc.ShardStatus) bool { return int(s.Shard) == shard && s.IsReadyLeader }) {
				leader = h
				return nil
			}
		}
		return fmt.Errorf("no leader is ready")
	})
	return leader
}

// TestStopWithAHungDisk stops nodes just after their disks have stalled. A node with unwritten data must report why
// it cannot stop in time, and must lose no acknowledged write.
func TestStopWithAHungDisk(t *testing.T) {
	suite.Require(t, suite.Full)
	seed := testseed.Seed(t)
	simulate(t, seed, func(*simulation) {}, func(sim *simulation, rng *rand.Rand) {
		for range 15 {
			sim.waitUntilHealthy()
			h := sim.randomHost(rng)
			sim.logf("%s is stopped while its disk stalls", h.name)
			h.disk.StallSyncs(true)
			<-time.After(time.Duration(rng.Int64N(int64(30 * time.Millisecond))))
			h.stop(sim.t)
			h.disk.StallSyncs(false)
			sim.restartStoppedNodes()
			sim.waitForProgress()
		}
	})
}

// TestCatchUpBySnapshots partitions hosts until they need snapshots, and injects another fault while they receive
// those snapshots.
func TestCatchUpBySnapshots(t *testing.T) {
	suite.Require(t, suite.Full)
	seed := testseed.Seed(t)
	prepare := func(sim *simulation) {
		sim.maxOrderPause = 40 * time.Millisecond
		// The logs retain only a few seconds of entries.
		sim.baseConfig.Storage.Snapshots.CheckInterval = time.Second
		sim.baseConfig.Storage.Snapshots.Entries = 8
		sim.baseConfig.Storage.Snapshots.Trailing = 4
	}
	simulate(t, seed, prepare, func(sim *simulation, rng *rand.Rand) {
		for range 5 {
			sim.faultDuringCatchUp(rng)
		}
	})
}

// faultDuringCatchUp partitions a host until it needs snapshots, and reconnects it. It then pauses, kills, powers
// off or stops that host.
func (sim *simulation) faultDuringCatchUp(rng *rand.Rand) {
	sim.waitUntilHealthy()
	h := sim.randomHost(rng)
	sim.logf("%s is partitioned until it needs snapshots", h.name)
	sim.net.Isolate(h.name, true)
	<-time.After(20 * time.Second)
	sim.logf("%s is reconnected", h.name)
	sim.net.Isolate(h.name, false)
	<-time.After(time.Duration(rng.Int64N(int64(2 * time.Second))))
	switch rng.IntN(4) {
	case 0:
		sim.logf("%s is paused", h.name)
		h.setPaused(true)
		<-time.After(time.Duration(rng.Int64N(int64(30 * time.Second))))
		h.setPaused(false)
	case 1:
		sim.logf("%s is killed", h.name)
		if err := h.kill(); err != nil {
			sim.t.Error(err)
		}
	case 2:
		sim.logf("%s loses power", h.name)
		if err := h.losePower(h.disk.RandomCrashMode()); err != nil {
			sim.t.Error(err)
		}
	case 3:
		sim.logf("%s is stopped", h.name)
		h.stop(sim.t)
	}
	sim.restartStoppedNodes()
	sim.waitForProgress()
}
