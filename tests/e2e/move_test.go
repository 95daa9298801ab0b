package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestMoveSurvivesFailover moves units to partner SKUs with different anchor shards, and kills the leader of
// the source's anchor shard meanwhile. Each move is sent twice.
func TestMoveSurvivesFailover(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	nodes := proctest.StartCluster(t)
	const lamp, partners = "aside-lamp", 6
	createSKU(t, nodes[0], lamp, map[string]any{"on_hand": 60})
	for i := range partners {
		createSKU(t, nodes[0], fmt.Sprint("aside-", i), map[string]any{"on_hand": 1})
	}
	move := func(first int, key string, req api.MoveRequest) {
		t.Helper()
		for range 2 {
			resp, err := sendWithRetries(nodes, first, clitest.Timeout, func(n *proctest.Process) (apitest.Response, error) {
				return apitest.Call(http.MethodPost, n.Ops, "/v1/skus/"+lamp+"/move", key, req)
			})
			if err != nil || resp.Status != http.StatusOK {
				t.Fatalf("the move %+v returned error %v and status %d, want 200: %s", req, err, resp.Status, resp.Body)
			}
		}
	}
	for i := range partners {
		if i == 2 {
			nodes[leaderIndex(t, nodes, int(allocator.AnchorShard(lamp, proctest.ActiveShardCount)))].Kill(t)
		}
		move(i, fmt.Sprint("aside-", i), api.MoveRequest{ToSKU: fmt.Sprint("aside-", i), Quantity: 5})
	}
	proctest.StartAll(t, nodes)
	await.Eventually(t, "the partners have received their units", func() error {
		sum := int64(0)
		for i := range partners {
			sum += reconcileStock(t, nodes[0].Addresses, fmt.Sprint("aside-", i)).OnHand
		}
		if now := reconcileStock(t, nodes[0].Addresses, lamp); now.OnHand != 30 || sum != partners*6 {
			return fmt.Errorf("the source has %d units on hand and the partners have %d, want 30 and %d", now.OnHand, sum, partners*6)
		}
		return nil
	})
}
