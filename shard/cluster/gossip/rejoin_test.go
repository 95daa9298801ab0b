package gossip

import (
	"errors"
	"testing"
)

// TestRoutersFindNodeThatLeftAndMoved covers routers that miss no member, because the node has left gracefully and each
// router still sees the other.
func TestRoutersFindNodeThatLeftAndMoved(t *testing.T) {
	a := startMember(t, nodeConfig("a"))
	first := startMember(t, routerConfig("r1", a.Addr()))
	second := startMember(t, routerConfig("r2", a.Addr()))
	for _, p := range []*testMember{a, first, second} {
		p.waitForView("all three", exactlyAlive("a", "r1", "r2"))
	}
	cfg := nodeConfig("a")
	cfg.Port = openPort(t, "127.0.0.1:0")
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*testMember{first, second} {
		p.waitForView("that a has left", nodeInState("a", Departed))
	}
	moved := startMember(t, cfg)
	first.AddSeeds(moved.Addr()) // A host name in --join now leads there.
	for _, p := range []*testMember{moved, first, second} {
		p.waitForView("all three again", exactlyAlive("a", "r1", "r2"))
	}
}

func TestRouterRefersToNode(t *testing.T) {
	a := startMember(t, nodeConfig("a"))
	r := startMember(t, routerConfig("r", a.Addr()))
	r.waitForView("the node", exactlyAlive("a", "r"))
	nodes, err := FindNodes(t.Context(), []string{r.Addr()})
	if err != nil || len(nodes) != 1 || nodes[0] != a.currentMeta() {
		t.Errorf("FindNodes returned %+v and error %v, want %+v", nodes, err, a.currentMeta())
	}
}

// TestDepartedNodeIsSearchedFor restarts a node without seeds after a graceful stop. The router has no working seed either.
func TestDepartedNodeIsSearchedFor(t *testing.T) {
	for _, at := range []string{"last address", "configured address"} {
		t.Run(at, func(t *testing.T) {
			seed := startMember(t, nodeConfig("a"))
			cfg := nodeConfig("b", seed.Addr())
			cfg.Port = openPort(t, "127.0.0.2:0") // On this address, no outgoing connection can take the port.
			b, r := startMember(t, cfg), startMember(t, routerConfig("r", seed.Addr()))
			for _, p := range []*testMember{seed, b, r} {
				p.waitForView("all three", exactlyAlive("a", "b", "r"))
			}
			if err := errors.Join(seed.Close(), b.Close()); err != nil {
				t.Fatal(err)
			}
			r.waitForView("that b has left", nodeInState("b", Departed))
			cfg = nodeConfig("b")
			configured := ""
			if at == "last address" {
				cfg.Port = openPort(t, b.Addr())
			} else {
				cfg.Port = openPort(t, "127.0.0.3:0")
				configured = cfg.Port.addr().String()
			}
			r.SearchForNodes(func() map[string]string { return map[string]string{"b": configured} })
			startMember(t, cfg)
			r.waitForView("b again", nodeInState("b", Alive))
		})
	}
}

// TestCompleteClusterJoinsNobody checks that seeds cost no connection while their members are alive.
func TestCompleteClusterJoinsNobody(t *testing.T) {
	_, b, _ := startThreeNodes(t)
	if attempts := b.joinMissing(t.Context()); len(attempts) > 0 {
		t.Errorf("b attempted %+v, want nothing", attempts)
	}
}
