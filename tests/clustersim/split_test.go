package clustersim

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/shard/cluster/clusterconfig"
)

// TestSplitUnderFaults starts with one active shard, and activates some or all of the others while faults are
// injected. A retry of each earlier request must then return the original reservation. Odd seeds use five nodes, so
// some nodes lead a shard without having a replica of shard 0.
func TestSplitUnderFaults(t *testing.T) {
	suite.Require(t, suite.Full)
	seeds := uintFromEnv(t, seedsEnv, defaultSeeds)
	for seed := range testseed.Seeds(t, int(seeds), seedsEnv) {
		for _, activeShards := range []int{2, defaultShards} {
			simulateSplit(t, seed, activeShards)
		}
	}
}

// simulateSplit runs one simulation. It then restores a backup of the split cluster, which must have the same active
// shards.
func simulateSplit(t *testing.T, seed uint64, activeShards int) {
	var saved savedBackup
	finished := simulate(t, seed, func(sim *simulation) {
		sim.faultCount = int(uintFromEnv(t, faultsEnv, 8)) / 2
		sim.sendsBuyerIDs = true
		sim.baseConfig.InUse = 1
		sim.activeShards.Store(1)
		sim.addSpareHosts(2 * int(seed%2))
	}, func(sim *simulation, rng *rand.Rand) {
		sim.splitDuringFaults(rng, activeShards)
		sim.waitUntilHealthy()
		saved = sim.takeBackup(rng, false)
	})
	if t.Failed() {
		return
	}
	inVirtualTime(t, func(t *testing.T) {
		restored := newCluster(t, restoreSeed(seed), 1, defaultShards)
		saved.restoreAndVerify(t, restored, finished.skus)
	})
}

func (sim *simulation) splitDuringFaults(rng *rand.Rand, activeShards int) {
	for _, h := range sim.hosts[defaultHosts:] {
		h.setNonMember(false)
		sim.restartStoppedNodes()
		sim.waitForPlacement()
	}
	var split sync.WaitGroup
	after := time.Duration(rng.Int64N(int64(8 * time.Second)))
	split.Go(func() {
		<-time.After(after)
		sim.commitConfigChange(clusterconfig.Change{Op: clusterconfig.Split, SplitTo: activeShards})
	})
	sim.injectFaults(rng)
	split.Wait()
	sim.replayAcceptedRequests()
	sim.waitUntilHealthy()
	sim.activeShards.Store(int32(activeShards))
	sim.waitForProgress()
	sim.injectFaults(rng)
}

// replayAcceptedRequests retries every reserve request that has succeeded so far, and expects the same reservation.
func (sim *simulation) replayAcceptedRequests() {
	sim.reservations.mu.Lock()
	before := sim.reservations.accepted
	sim.reservations.mu.Unlock()
	c := sim.newClient(clientCount + 1)
	for _, req := range before {
		if got, err := c.sendWithRetries(req.request); err != nil || got.ID != req.id {
			sim.t.Errorf("key %s created reservation %s, but its retry returned %s (error %v)", req.Key, req.id, got.ID, err)
		}
	}
}
