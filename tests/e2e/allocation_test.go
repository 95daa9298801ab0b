package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestAllocationSurvivesFailover moves units to partner SKUs with different anchor shards, and kills the leader of
// the source's anchor shard meanwhile. It then makes a timed allocation, and kills the leader that must move the
// unsold units back. Each move is sent twice.
func TestAllocationSurvivesFailover(t *testing.T) {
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
	check := func(when string, lamps, others int64) {
		t.Helper()
		await.Eventually(t, when, func() error {
			sum := int64(0)
			for i := range partners {
				sum += reconcileStock(t, nodes[0].Addresses, fmt.Sprint("aside-", i)).OnHand
			}
			if now := reconcileStock(t, nodes[0].Addresses, lamp); now.OnHand != lamps || sum != others {
				return fmt.Errorf("the source has %d units on hand and the partners have %d, want %d and %d", now.OnHand, sum, lamps, others)
			}
			return nil
		})
	}
	for i := range partners {
		if i == 2 {
			nodes[leaderIndex(t, nodes, int(allocator.AnchorShard(lamp, proctest.ActiveShardCount)))].Kill(t)
		}
		move(i, fmt.Sprint("aside-", i), api.MoveRequest{ToSKU: fmt.Sprint("aside-", i), Quantity: 5})
	}
	proctest.StartAll(t, nodes)
	check("the partners have received their units", 30, partners*6)

	// The test waits for this time. Only the move and the reservation must precede it.
	backAt := time.Now().Add(20 * time.Second)
	move(0, "aside-back", api.MoveRequest{ToSKU: "aside-0", Quantity: 20, BackAt: api.TimeOf(backAt)})
	sold, p := reserveLines(t, nodes[0], "aside-sold", "ann", api.Line{SKU: "aside-0", Quantity: 18})
	if p.Code != "" {
		t.Fatalf("reserving the allocated units was rejected with %s, want success", p.Code)
	}
	apitest.MustCall(t, http.StatusOK, http.MethodPost, nodes[0].HTTP, "/v1/reservations/"+sold.ID+"/confirm", "", nil)
	nodes[leaderIndex(t, nodes, int(allocator.AnchorShard("aside-0", proctest.ActiveShardCount)))].Kill(t)
	proctest.StartAll(t, nodes)
	check("the unsold units are back", 18, partners*6+12)

	move(0, "aside-all", api.MoveRequest{ToSKU: "aside-1", Quantity: 18, BackAt: api.TimeOf(time.Now().Add(time.Hour))})
	await.Eventually(t, "visitors keep waiting for the allocated units", func() error {
		var got api.Admission
		if err := getJSON(nodes[0].HTTP, "/v1/skus/"+lamp+"/admission", &got); err != nil {
			return err
		}
		if got.Admit != 0 || !got.MoreLater {
			return fmt.Errorf("got %+v, want admit 0 and more_later", got)
		}
		return nil
	})
}
