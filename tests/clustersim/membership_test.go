package clustersim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// placementTimeout is how soon the replicas must be in place after a change of the members.
const placementTimeout = 2 * time.Minute

// TestMembershipChanges changes the members of a cluster under load:
//   - The cluster grows from three nodes to five, and two of the original nodes are removed. A fault is injected
//     during each change.
//   - A node loses its disk and is replaced, once for each step of a replacement. The leader is killed after that
//     step.
//   - All nodes are drained and restarted in turn.
//
// After each change, the leaders must be spread evenly.
func TestMembershipChanges(t *testing.T) {
	suite.Require(t, suite.Full)
	seed := testseed.Seed(t)
	simulate(t, seed, func(sim *simulation) { sim.addSpareHosts(2) }, func(sim *simulation, rng *rand.Rand) {
		for _, h := range sim.hosts[defaultHosts:] {
			sim.logf("%s joins", h.name)
			h.setNonMember(false)
			sim.changeWithFault(rng, sim.restartStoppedNodes)
		}
		for _, h := range sim.hosts[1:3] {
			sim.logf("%s is removed", h.name)
			h.setNonMember(true)
			sim.changeWithFault(rng, func() { sim.changeMember(clusterconfig.Remove, h) })
		}
		for steps := 1; steps <= 3; steps++ { // The steps are: add a learner, promote it, remove the old replica.
			sim.replaceNodeAndKillLeader(steps)
		}
		sim.rollingRestart()
	})
}

// replaceNodeAndKillLeader wipes the disk of a node and replaces the node. It kills the leader of shard 0 after the
// given number of changes to that shard's Raft configuration.
func (sim *simulation) replaceNodeAndKillLeader(changes int) {
	leader := sim.waitForLeader(0)
	members := sim.members()
	h := members[(slices.Index(members, leader)+1)%len(members)]
	sim.logf("%s loses its disk", h.name)
	if err := h.loseDisk(); err != nil {
		sim.t.Error(err)
	}
	sim.changeMember(clusterconfig.Replace, h)
	sim.restartStoppedNodes()
	sim.eventually("the Raft configuration of shard 0 changes", startTimeout, func() error {
		leader = sim.waitForLeader(0)
		s, err := leader.status()
		if err != nil {
			return err
		}
		member, _ := leader.runningNode().Cluster().Member(shardrpc.NodeID(h.name))
		if done := replacementSteps(&s.Shards[0], member); done < changes {
			return fmt.Errorf("only %d steps are done", done)
		}
		return nil
	})
	sim.logf("%s, which leads, is killed after %d steps", leader.name, changes)
	if err := leader.kill(); err != nil {
		sim.t.Error(err)
	}
	sim.restartStoppedNodes()
	sim.waitForPlacement()
	sim.waitForProgress()
}

// replacementSteps returns how many changes a leader has made to replace the replica of a lost member.
func replacementSteps(leader *shardrpc.ShardStatus, member clusterconfig.Member) int {
	switch {
	case member.State == clusterconfig.DataLost:
		return 0
	case len(leader.Voters) > defaultHosts:
		return 2
	case slices.Contains(leader.Voters, member.ID):
		return 3
	case len(leader.RaftServerIDs) > defaultHosts:
		return 1
	}
	return 0
}

// rollingRestart drains, restarts and undrains each node in turn.
func (sim *simulation) rollingRestart() {
	for _, h := range sim.members() {
		sim.logf("%s is drained and restarted", h.name)
		sim.changeMember(clusterconfig.Drain, h)
		sim.eventually(h.name+" leads nothing", startTimeout, func() error {
			if led := sim.leaderCounts()[h.name]; led > 0 {
				return fmt.Errorf("the node still leads %d shards", led)
			}
			return nil
		})
		h.stop(sim.t)
		sim.restartStoppedNodes()
		sim.changeMember(clusterconfig.Undrain, h)
		sim.waitForPlacement()
	}
}

// leaderCounts returns the number of active shards that each node leads.
func (sim *simulation) leaderCounts() map[string]int {
	led := make(map[string]int)
	for shard := range sim.waitForLeader(0).runningNode().Cluster().ActiveShards() {
		led[sim.waitForLeader(shard).name]++
	}
	return led
}

// changeMember commits a change of the cluster configuration that concerns one host.
func (sim *simulation) changeMember(op clusterconfig.Op, target *host) {
	sim.commitConfigChange(clusterconfig.Change{Op: op, Node: shardrpc.NodeID(target.name)})
}

// commitConfigChange retries a change of the cluster configuration until it succeeds. It never sends the change
// through the node that the change concerns.
func (sim *simulation) commitConfigChange(change clusterconfig.Change) {
	sim.eventually(fmt.Sprintf("%s %s is committed", change.Op, change.Node), 5*time.Minute, func() error {
		err := errors.New("no node is running")
		for _, h := range sim.members() {
			if n := h.runningNode(); n != nil && h.name != string(change.Node) {
				ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second) // A paused host uses all of it.
				_, err = n.Change(ctx, change)
				cancel()
				// An earlier attempt with an unknown outcome can have removed the node.
				if rejected, ok := errors.AsType[*clusterconfig.RejectedError](err); err == nil || change.Op == clusterconfig.Remove && ok && rejected.NotFound {
					return nil
				}
			}
		}
		return err
	})
}

// changeWithFault calls change, injects a random fault while the change is in progress, and waits until all
// replicas are in place.
func (sim *simulation) changeWithFault(rng *rand.Rand, change func()) {
	change()
	<-time.After(time.Duration(rng.Int64N(int64(4 * time.Second))))
	leader := sim.waitForLeader(0)
	heal := noHeal
	switch rng.IntN(4) {
	case 0:
		sim.logf("%s, which leads, is killed", leader.name)
		if err := leader.kill(); err != nil {
			sim.t.Error(err)
		}
	case 1:
		sim.logf("%s, which leads, is partitioned", leader.name)
		sim.net.Isolate(leader.name, true)
		heal = func() error { sim.net.Isolate(leader.name, false); return nil }
	case 2:
		sim.logf("%s, which leads, is stopped", leader.name)
		leader.stop(sim.t)
	case 3:
		heal, _ = breakConnections(sim, rng)
	}
	<-time.After(time.Duration(rng.Int64N(int64(4 * time.Second))))
	if err := heal(); err != nil {
		sim.t.Error(err)
	}
	sim.restartStoppedNodes()
	sim.waitForPlacement()
	sim.waitForProgress()
}

// waitForPlacement waits until all replicas are in place, and each node leads its share of the active shards.
func (sim *simulation) waitForPlacement() {
	sim.eventually("all replicas and leaders are in place", placementTimeout, func() error {
		if err := sim.checkReplicasInPlace(); err != nil {
			return err
		}
		members, led := sim.members(), sim.leaderCounts()
		share := members[0].runningNode().Cluster().ActiveShards() / len(members)
		for _, h := range members {
			if led[h.name] < share {
				return fmt.Errorf("the leader counts are %v, want an even spread", led)
			}
		}
		return nil
	})
}

// waitUntilSettled restarts stopped nodes, and waits until all replicas are in place and every shard has a ready leader.
// The cluster then tolerates the loss of a node.
func (sim *simulation) waitUntilSettled() {
	sim.eventually("all replicas are in place", placementTimeout, func() error {
		sim.restartStoppedNodes()
		return sim.checkReplicasInPlace()
	})
	sim.waitUntilHealthy()
}

// checkReplicasInPlace returns nil if each shard has the voters that the cluster configuration assigns to it, and all
// removed members are gone.
func (sim *simulation) checkReplicasInPlace() error {
	members := sim.members()
	for _, h := range members {
		n := h.runningNode()
		if n == nil {
			return fmt.Errorf("%s is not running", h.name)
		}
		c := n.Cluster()
		if len(c.Members) != len(members) {
			return fmt.Errorf("%s knows %d members", h.name, len(c.Members))
		}
		status, err := h.status()
		if err != nil {
			return err
		}
		for _, s := range status.Shards {
			want := slices.Sorted(slices.Values(c.Hosts[s.Shard]))
			var have []string
			for _, v := range s.Voters {
				have = append(have, string(v))
			}
			slices.Sort(have)
			if !slices.Equal(want, have) || !slices.Contains(want, h.name) || s.Rebuilding {
				return fmt.Errorf("shard %d has the voters %v on %s, want %v", s.Shard, have, h.name, want)
			}
		}
	}
	return nil
}
