package clustersim

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"stockade/shard/cluster/clusterconfig"
)

// doubleFailure is a fault that only a cluster with five replicas tolerates.
var doubleFailure = fault{name: "two hosts fail", inject: failTwoHosts, losesData: true}

func faultsOfFiveReplicas() []fault { return slices.Concat(allFaults, []fault{doubleFailure}) }

// failTwoHosts fails the leader of a shard and a second host. The other hosts must sell before either is repaired.
func failTwoHosts(sim *simulation, rng *rand.Rand) (func() error, error) {
	sim.waitUntilSettled()
	first := sim.waitForLeader(rng.IntN(defaultShards))
	others := slices.DeleteFunc(sim.members(), func(h *host) bool { return h == first })
	rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	second, survivors := others[0], others[1:]

	repairFirst := sim.failHost(first, rng)
	if rng.IntN(2) == 0 { // The second failure can interrupt the election.
		sleepUpTo(rng, time.Second)
	}
	repairSecond := sim.failHost(second, rng)
	sim.waitUntilLedBy(survivors)
	sim.waitForProgress()

	sim.logf("both hosts are repaired")
	repairFirst()
	repairSecond()
	sim.waitUntilSettled()
	return noHeal, nil
}

// failHost takes a host out of service in a random way. It returns a function that prepares the host for
// restartStoppedNodes.
func (sim *simulation) failHost(h *host, rng *rand.Rand) (repair func()) {
	check := func(err error) {
		if err != nil {
			sim.t.Error(err)
		}
	}
	switch rng.IntN(5) {
	case 0:
		sim.logf("%s is partitioned", h.name)
		sim.net.Isolate(h.name, true)
		return func() { sim.net.Isolate(h.name, false) }
	case 1:
		sim.logf("%s is paused", h.name)
		h.setPaused(true)
		return func() { h.setPaused(false) }
	case 2:
		sim.logf("%s loses power", h.name)
		check(h.losePower(h.disk.RandomCrashMode()))
		return func() {}
	case 3:
		sim.logf("%s loses its write-ahead log", h.name)
		check(h.kill())
		return func() { check(os.RemoveAll(filepath.Join(h.dir(), clusterconfig.WALDir))) }
	default:
		sim.logf("%s loses its disk", h.name)
		check(h.loseDisk())
		return func() { sim.changeMember(clusterconfig.Replace, h) }
	}
}

// waitUntilLedBy waits until every shard has a ready leader on one of the given hosts.
func (sim *simulation) waitUntilLedBy(hosts []*host) {
	sim.eventually("the remaining hosts lead all shards", recoveryTimeout, func() error {
		isLed := make([]bool, defaultShards)
		for _, h := range hosts {
			status, err := h.status()
			if err != nil {
				return err
			}
			for _, s := range status.Shards {
				isLed[s.Shard] = isLed[s.Shard] || s.IsReadyLeader
			}
		}
		if shard := slices.Index(isLed, false); shard >= 0 {
			return fmt.Errorf("shard %d has no ready leader", shard)
		}
		return nil
	})
}
