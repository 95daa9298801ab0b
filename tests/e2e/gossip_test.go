package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// startRouter starts a router for the time of the test.
func startRouter(t *testing.T, id string, args ...string) *process {
	t.Helper()
	p := newRouter(t, id, args...)
	p.startWithCleanup(t)
	p.waitUntilReady(t)
	return p
}

// newRouter prepares the process of a router.
func newRouter(t *testing.T, id string, args ...string) *process {
	t.Helper()
	host := clitest.LoopbackPrefix() + "1"
	return &process{id: id, dir: t.TempDir(), args: append([]string{"router", "--id", id, "--http", host + ":8400", "--ops", host + ":8401"}, args...)}
}

// TestMovedNodeIsFound: a node that comes back at other addresses takes part again, and
// nobody else is restarted.
func TestMovedNodeIsFound(t *testing.T) {
	nodes := sharedNodes(t)
	router, moved := startRouter(t, "r1", "--join", nodes[0].Gossip), nodes[2]
	moved.kill(t)
	old, _, _ := strings.Cut(moved.Peer, ":")
	host := clitest.LoopbackPrefix() + "1"
	for _, p := range nodes { // the others get its new address with their next start
		for i := range p.args {
			p.args[i] = strings.ReplaceAll(p.args[i], old+":", host+":")
		}
	}
	moved.addresses = addresses{}
	moved.start(t)
	moved.waitUntilReady(t)
	for _, p := range []*process{nodes[0], nodes[1], router} {
		await.Eventually(t, p.id+" finds the node that moved", clitest.Timeout, func() error {
			var c api.Cluster
			resp, err := apitest.Call(http.MethodGet, p.Ops, "/v1/cluster", "", nil)
			if err != nil {
				return err
			}
			resp.Decode(t, &c)
			for _, n := range c.Nodes {
				if n.ID == moved.id && n.Alive && n.Peer == moved.Peer && n.HTTP == moved.HTTP {
					return nil
				}
			}
			return fmt.Errorf("it sees %+v", c.Nodes)
		})
	}
	checkReplicasAgree(t, nodes)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/moved", "", map[string]any{"on_hand": 10})
	apitest.ReserveOne(t, router.HTTP, "moved", "through-a-router")
	apitest.ReserveOne(t, moved.HTTP, "moved", "through-the-node")
}
