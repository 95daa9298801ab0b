package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestMovedNodeIsFound restarts a node at new addresses. The node must rejoin the cluster without a restart of any
// other process.
func TestMovedNodeIsFound(t *testing.T) {
	t.Parallel()
	nodes := proctest.StartCluster(t)
	router, moved := proctest.StartRouter(t, "r1", "--join", nodes[0].Gossip), nodes[2]
	moved.Kill(t)
	old, _, _ := strings.Cut(moved.Peer, ":")
	host := clitest.RandomLoopbackPrefix() + "1"
	for _, p := range nodes { // The other nodes get the new address at their next start.
		for i := range p.Args {
			p.Args[i] = strings.ReplaceAll(p.Args[i], old+":", host+":")
		}
	}
	moved.Addresses = proctest.Addresses{}
	moved.Start(t)
	moved.WaitUntilReady(t)
	for _, p := range []*proctest.Process{nodes[0], nodes[1], router} {
		await.Eventually(t, p.ID+" finds the node that moved", func() error {
			var c api.Cluster
			resp, err := apitest.Call(http.MethodGet, p.Ops, "/v1/cluster", "", nil)
			if err != nil {
				return err
			}
			resp.Decode(t, &c)
			for _, n := range c.Nodes {
				if n.ID == moved.ID && n.Alive && n.Peer == moved.Peer && n.HTTP == moved.HTTP {
					return nil
				}
			}
			return fmt.Errorf("the node list is %+v", c.Nodes)
		})
	}
	checkReplicasAgree(t, nodes)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/moved", "", map[string]any{"on_hand": 10})
	apitest.ReserveOne(t, router.HTTP, "moved", "through-a-router")
	apitest.ReserveOne(t, moved.HTTP, "moved", "through-the-node")
}
