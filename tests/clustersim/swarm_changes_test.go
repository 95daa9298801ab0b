package clustersim

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// A clusterChange starts an operator's change of the cluster, just before a group of faults. The swarm calls finish after
// those faults have ended. Replicas can still be moving then, so they also meet the following faults.
type clusterChange func(rng *rand.Rand) (finish func())

// planChanges adds the hosts that will join, and returns the changes of the plan in a random order.
func (s *swarm) planChanges() (changes []clusterChange) {
	var procedures [][]clusterChange // The changes of one procedure keep their order.
	if s.plan.joiningHosts > 0 {
		procedure := []clusterChange{s.joinOf(s.addSpareHosts(s.plan.joiningHosts))}
		if s.plan.removesNode {
			procedure = append(procedure, s.removeNode)
		}
		procedures = append(procedures, procedure)
	}
	if s.plan.upgrades {
		procedures = append(procedures, s.upgradeProcedure())
	}
	if s.plan.splitTo != 0 {
		procedures = append(procedures, []clusterChange{s.split})
	}
	if s.plan.replacesNode {
		procedures = append(procedures, []clusterChange{s.replaceNode})
	}
	if s.plan.drainsNode {
		procedures = append(procedures, []clusterChange{s.drainNode})
	}
	for len(procedures) > 0 {
		i := s.rand.IntN(len(procedures))
		changes = append(changes, procedures[i][0])
		procedures[i] = procedures[i][1:]
		if len(procedures[i]) == 0 {
			procedures = slices.Delete(procedures, i, i+1)
		}
	}
	return changes
}

// startDuringFaults calls request in the background after a random delay. It returns a function that waits for its end.
func (s *swarm) startDuringFaults(rng *rand.Rand, what string, request func()) (wait func()) {
	delay := time.Duration(rng.Int64N(int64(3 * time.Second)))
	s.logf("in %v, the operator will request: %s", delay, what)
	done := make(chan struct{})
	s.clientsRunning.Go(func() {
		defer close(done)
		time.Sleep(delay)
		request()
	})
	return func() { <-done }
}

// commitDuringFaults is startDuringFaults for a change of the cluster configuration.
func (s *swarm) commitDuringFaults(rng *rand.Rand, change clusterconfig.Change) (wait func()) {
	return s.startDuringFaults(rng, fmt.Sprintf("%s %s", change.Op, change.Node), func() {
		s.commitConfigChange(change)
		s.occurred.add(string(change.Op))
	})
}

func (s *swarm) joinOf(hosts []*host) clusterChange {
	return func(*rand.Rand) func() {
		for _, h := range hosts {
			s.logf("%s joins", h.name)
			h.setNonMember(false)
		}
		s.restartStoppedNodes()
		s.occurred.add("join")
		return func() {}
	}
}

// removeNode removes a node. If a fault stops that node, the test does not restart it.
func (s *swarm) removeNode(rng *rand.Rand) func() {
	s.waitUntilSettled()
	h := pick(rng, s.members()[1:]...) // The final checks call the first host.
	h.setNonMember(true)
	s.removed = h
	return s.commitDuringFaults(rng, clusterconfig.Change{Op: clusterconfig.Remove, Node: shardrpc.NodeID(h.name)})
}

// replaceNode replaces a node that has lost its disk. The faults meet the rebuild of its replicas.
func (s *swarm) replaceNode(rng *rand.Rand) func() {
	s.waitUntilSettled()
	h := pick(rng, s.members()...)
	s.logf("%s loses its disk, and is replaced", h.name)
	if err := h.loseDisk(); err != nil {
		s.t.Error(err)
	}
	s.changeMember(clusterconfig.Replace, h)
	s.occurred.add("replace")
	s.restartStoppedNodes()
	return func() {}
}

func (s *swarm) drainNode(rng *rand.Rand) func() {
	h := pick(rng, s.members()...)
	waitForDrain := s.commitDuringFaults(rng, clusterconfig.Change{Op: clusterconfig.Drain, Node: shardrpc.NodeID(h.name)})
	return func() {
		waitForDrain()
		s.changeMember(clusterconfig.Undrain, h)
	}
}

func (s *swarm) split(rng *rand.Rand) func() {
	waitForSplit := s.commitDuringFaults(rng, clusterconfig.Change{Op: clusterconfig.Split, SplitTo: s.plan.splitTo})
	return func() {
		waitForSplit()
		s.activeShards.Store(int32(s.plan.splitTo))
	}
}

// upgradeProcedure returns the two changes of an upgrade. Between them, the faults decide which nodes restart with the new
// version.
func (s *swarm) upgradeProcedure() []clusterChange {
	var oldNodes []*shard.Node
	install := func(*rand.Rand) func() {
		s.logf("the new version is installed")
		for _, h := range s.hosts {
			h.newestFormat = nextFormat
			oldNodes = append(oldNodes, h.runningNode())
		}
		return func() {}
	}
	finalize := func(rng *rand.Rand) func() {
		for _, h := range s.members() {
			if slices.Contains(oldNodes, h.runningNode()) {
				s.logf("%s restarts with the new version", h.name)
				h.stop(s.t)
				s.restartStoppedNodes()
			}
		}
		return s.startDuringFaults(rng, "upgrade", s.finalizeUpgrade)
	}
	return []clusterChange{install, finalize}
}

// finalizeUpgrade uses the API, because only the router checks that all members run the new version.
func (s *swarm) finalizeUpgrade() {
	s.isFinalizingUpgrade.Store(true)
	s.eventually("the upgrade is finalized", placementTimeout, func() error {
		resp := s.send(httpRequest{admin: true, method: http.MethodPost, path: "/v1/cluster/upgrade", key: "upgrade"})
		if resp.succeeded() || s.t.Failed() {
			return nil
		}
		time.Sleep(time.Second) // Each attempt asks all nodes.
		return fmt.Errorf("%d %s", resp.status, resp.body)
	})
	s.occurred.add("upgrade")
}

// awaitUpgradeEverywhere waits until all processes know of a finalized upgrade. The faults must have ended.
func (s *swarm) awaitUpgradeEverywhere() {
	if !s.isFinalizingUpgrade.Load() {
		return
	}
	s.eventually("all processes use the new format", recoveryTimeout, func() error {
		for _, h := range s.members() {
			if h.runningNode().Cluster().Format != nextFormat {
				return fmt.Errorf("%s still uses the old format", h.name)
			}
		}
		for _, h := range s.routers {
			if h.router.Cluster().Format != nextFormat {
				return fmt.Errorf("%s still uses the old format", h.name)
			}
		}
		return nil
	})
}
