package clustersim

import (
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/shard/shardrpc"
)

// TestSeedFixesHashSecret checks that the seed determines the secret from which routers derive the home shards.
func TestSeedFixesHashSecret(t *testing.T) {
	suite.Require(t, suite.Slow)
	secretOf := func(seed uint64) (secret string) {
		inVirtualTime(t, func(t *testing.T) {
			sim := newSimulation(t, seed)
			defer sim.close()
			sim.start()
			secret = sim.hosts[0].runningNode().Cluster().HashSecret
		})
		return secret
	}
	seed := testseed.Seed(t)
	first := secretOf(seed)
	if again := secretOf(seed); again != first {
		t.Errorf("the same seed gave the secrets %s and %s, want one secret", first, again)
	}
	if secretOf(seed+1) == first {
		t.Errorf("two seeds gave the secret %s, want different secrets", first)
	}
}

// TestReplacedNodeHasNewIncarnation checks that the simulated replacement of a node is a new node, as a real one is.
func TestReplacedNodeHasNewIncarnation(t *testing.T) {
	suite.Require(t, suite.Slow)
	seed := testseed.Seed(t)
	inVirtualTime(t, func(t *testing.T) {
		sim := newSimulation(t, seed)
		defer sim.close()
		sim.start()
		replaced := sim.hosts[2]
		incarnation := func() string {
			member, _ := replaced.runningNode().Cluster().Member(shardrpc.NodeID(replaced.name))
			return member.Incarnation
		}
		before := incarnation()
		sim.replaceNode(replaced)
		if after := incarnation(); after == "" || after == before {
			t.Errorf("the incarnation is %q after the replacement and was %q before, want a new one", after, before)
		}
	})
}
