package clusterconfig

import (
	"testing"

	"stockade/internal/testutil/simtime"
)

func TestFiveReplicasNeedFiveInitialNodes(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newTestNetwork(t, "n1", "n2", "n3", "n4")
		h.base.Replicas = 5
		assertErrorContains(t, h.mustFailToStart(h.config("n1"))[0], "lists only n1, n2, n3, n4", "at least 5 nodes")
	})
}

func TestInitialNodesMustAgreeOnReplicas(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newTestNetwork(t, "n1", "n2", "n3", "n4", "n5")
		other := h.config("n2")
		other.Replicas = 5
		for _, err := range h.mustFailToStart(h.config("n1"), other) {
			assertErrorContains(t, err, "conflicting cluster settings", "--replicas")
		}
	})
}

// TestFiveReplicasArePermanent checks that no removal, join or restart changes the number of replicas.
func TestFiveReplicasArePermanent(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		names := []string{"n1", "n2", "n3", "n4", "n5"}
		h := newTestNetwork(t, names...)
		h.base.Replicas = 5
		_, err := h.formCluster(names...)[0].cluster.ApplyChange(Change{Op: Remove, Node: "n5"})
		assertErrorContains(t, err, "requires 5 replicas")

		cfg := h.config("n6")
		cfg.Address = "n6"
		for _, step := range []string{"join", "restart"} {
			before := h.current.Load()
			cfg.Replicas = 3
			assertErrorContains(t, h.mustFailToStart(cfg)[0], "start with --replicas 5")
			if h.current.Load() != before {
				t.Errorf("the rejected %s changed the cluster, want no change", step)
			}

			cfg.Replicas = 0
			node, err := h.start(cfg, cfg.Address, h.net.Host(cfg.Address))
			check(t, err)
			node.stop(t)
			if hosts := node.cluster.Hosts[0]; len(hosts) != 5 {
				t.Errorf("after a %s without the setting, shard 0 has the hosts %v, want five", step, hosts)
			}
		}
	})
}
