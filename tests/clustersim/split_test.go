package clustersim

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"stockade/shard/cluster/clusterconfig"
)

// TestSplitUnderFaults sells from one shard, and at some moment of a run full of faults from all of them. Then each key from before
// gets its first answer again. Every second run has five nodes, of which some lead a shard and have no replica of the
// first.
func TestSplitUnderFaults(t *testing.T) {
	skipIfShort(t)
	seeds := uintFromEnv(t, seedsEnv, defaultSeeds)
	first := uintFromEnv(t, seedEnv, rand.Uint64())
	for seed := first; seed != first+seeds && !t.Failed(); seed++ {
		t.Logf("again: %s=%d go test -count=1 -run '^TestSplit$' ./tests/clustersim", seedEnv, seed)
		simulate(t, seed, func(sim *simulation) {
			sim.faultCount, sim.sendsBuyerIDs, sim.baseConfig.InUse = int(uintFromEnv(t, faultsEnv, 8))/2, true, 1
			sim.activeShards.Store(1)
			for i := range 2 * int(seed%2) {
				h := newHost(sim.cluster, defaultHosts+i)
				h.setNonMember(true)
				sim.hosts = append(sim.hosts, h)
			}
		}, (*simulation).splitDuringFaults)
	}
}

func (sim *simulation) splitDuringFaults(rng *rand.Rand) {
	for _, h := range sim.hosts[defaultHosts:] {
		h.setNonMember(false)
		sim.restartStoppedNodes()
		sim.waitForPlacement()
	}
	var split sync.WaitGroup
	after := time.Duration(rng.Int64N(int64(8 * time.Second)))
	split.Go(func() {
		<-time.After(after)
		sim.commitConfigChange(clusterconfig.Change{Op: clusterconfig.Split})
	})
	sim.injectFaults(rng)
	split.Wait()
	sim.replayAcceptedRequests()
	sim.waitUntilHealthy()
	sim.activeShards.Store(defaultShards)
	sim.waitForProgress()
	sim.injectFaults(rng)
}

// replayAcceptedRequests sends again what was asked for until now.
func (sim *simulation) replayAcceptedRequests() {
	sim.reservations.mu.Lock()
	before := sim.reservations.accepted
	sim.reservations.mu.Unlock()
	c := sim.newClient(clientCount + 1)
	for _, req := range before {
		if got, err := c.sendWithRetries(req.request); err != nil || got.ID != req.id {
			sim.t.Errorf("key %s got %s, and then %s: %v", req.Key, req.id, got.ID, err)
		}
	}
}
