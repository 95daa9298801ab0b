package clustersim

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/shard/backup"
)

// TestRecoverAfterQuorumLoss permanently loses three of five nodes, and with them the quorum of some shards. It
// builds a backup from the data directories of the other two nodes, one of which was partitioned earlier. After a
// restore into a new cluster, the reservations that were acknowledged before the partition must exist, and all
// units must be accounted for.
func TestRecoverAfterQuorumLoss(t *testing.T) {
	skipIfShort(t)
	seed := chooseSeed(t)
	var found savedBackup
	sim := simulate(t, seed, func(sim *simulation) {
		sim.hosts = append(sim.hosts, newHost(sim.cluster, defaultHosts), newHost(sim.cluster, defaultHosts+1))
		sim.maxOrderPause = 30 * time.Millisecond
	}, func(sim *simulation, rng *rand.Rand) {
		sim.waitForPlacement()
		for attempt := 0; found.backup == nil; attempt++ {
			sim.waitUntilHealthy()
			var err error
			if found, err = sim.recoverFromSurvivors(rng); err != nil && attempt == 10 {
				t.Fatal(err)
			}
		}
	})
	inVirtualTime(t, func(t *testing.T) {
		found.restoreAndVerify(t, newCluster(t, seed, defaultHosts, defaultShards), sim.skus)
	})
}

// recoverFromSurvivors kills all nodes, builds a backup from the data directories of two of them, and restarts the
// cluster. The recovery can fail if one node took a snapshot while the other was partitioned.
func (sim *simulation) recoverFromSurvivors(rng *rand.Rand) (s savedBackup, err error) {
	first, second := sim.chooseSurvivors()
	sim.reservations.mu.Lock()
	s.reservationIDs = slices.Clone(sim.reservations.ids)
	sim.reservations.mu.Unlock()
	<-time.After(time.Second)
	sim.logf("%s is partitioned, and then all nodes are killed; the other survivor is %s", first.name, second.name)
	sim.net.Isolate(first.name, true)
	<-time.After(time.Duration(rng.Int64N(int64(time.Second))))
	for _, h := range sim.hosts {
		if err := h.kill(); err != nil {
			sim.t.Error(err)
		}
	}
	found, err := backup.Recover([]string{first.dir(), second.dir()})
	if err == nil {
		var b bytes.Buffer
		err = found.WriteBackup(&b, "test")
		s.backup, s.activeShards = b.Bytes(), defaultShards
		for i, shard := range found.Shards {
			sim.logf("shard %d comes from %s, %d entries are left out", i, shard.SourceNode, shard.OmittedEntries)
		}
	}
	sim.restartStoppedNodes()
	return s, err
}

// chooseSurvivors returns two hosts that together have replicas of all shards, although neither does alone.
func (sim *simulation) chooseSurvivors() (first, second *host) {
	table := sim.hosts[0].runningNode().Cluster().Hosts
	has := func(h *host) (shards int) {
		for shard, hosts := range table {
			if slices.Contains(hosts, h.name) {
				shards |= 1 << shard
			}
		}
		return shards
	}
	const all = 1<<defaultShards - 1
	for _, first := range sim.hosts {
		for _, second := range sim.hosts {
			if has(first) != all && has(second) != all && has(first)|has(second) == all {
				return first, second
			}
		}
	}
	sim.t.Fatalf("no two nodes have all shards together: %v", table)
	return nil, nil
}
