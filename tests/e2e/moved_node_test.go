package e2e

import (
	"net/http"
	"testing"

	"stockade/internal/testutil/clitest"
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
	changeHost(moved, clitest.RandomLoopbackPrefix()+"1", nodes)
	moved.StartVersion(t, "")
	for _, p := range []*proctest.Process{nodes[0], nodes[1], router} {
		awaitAllNodes(t, p, nodes)
	}
	checkReplicasAgree(t, nodes)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/moved", "", map[string]any{"on_hand": 10})
	apitest.ReserveOne(t, router.HTTP, "moved", "through-a-router")
	apitest.ReserveOne(t, moved.HTTP, "moved", "through-the-node")
}
