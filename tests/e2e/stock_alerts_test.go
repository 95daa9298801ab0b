package e2e

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestStockAlertEvents sells a SKU on all shards, and expects the events for low stock, sold out and back in stock,
// each exactly once. The leader of the anchor shard is killed after the first event. The filter "low" must
// follow the events.
func TestStockAlertEvents(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	nodes := proctest.StartCluster(t)
	const sku = "supply"
	createSKU(t, nodes[0], sku, map[string]any{"on_hand": 12, "low_at": 5})
	createSKU(t, nodes[0], "no-threshold", map[string]any{"on_hand": 0})
	createSKU(t, nodes[0], "plenty", map[string]any{"on_hand": 6, "low_at": 5})
	expectLowStock := func(want ...string) {
		t.Helper()
		await.Eventually(t, "the filter follows the events", func() error {
			var page api.SKUPage
			if err := getJSON(nodes[0].Ops, "/v1/skus?filter=low&with=total", &page); err != nil {
				return err
			}
			var got []string
			for _, row := range page.Data {
				if row.LowStock {
					got = append(got, row.SKU)
				}
			}
			if !slices.Equal(got, want) || len(page.Data) != len(want) || *page.Total != len(want) {
				return fmt.Errorf("the filter low returned %+v of %d SKUs, want %v with low_stock", page.Data, *page.Total, want)
			}
			return nil
		})
	}
	expectLowStock()
	shop, err := client.New(client.Config{Nodes: []string{nodes[0].HTTP, nodes[1].HTTP, nodes[2].HTTP}, Timeout: clitest.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer shop.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*clitest.Timeout)
	defer cancel()
	next, stop := iter.Pull2(shop.Events(ctx, ""))
	defer stop()
	// The stream opens only when it is first read. It must be open before the first event that the test expects.
	if _, err, _ := next(); err != nil {
		t.Fatal(err)
	}
	buyers := 0
	for i, step := range []struct {
		buy  int
		want string
	}{
		{7, "sku.low 5"}, {5, "sku.sold_out 0"}, {-4, "sku.back 4"}, {4, "sku.sold_out 0"},
	} {
		for range step.buy {
			buyers++
			r, err := shop.Reserve(ctx, client.NewKey(), api.ReserveRequest{SKU: sku, Quantity: 1, BuyerID: fmt.Sprint("buyer-", buyers)})
			if err == nil {
				_, err = shop.Confirm(ctx, r.ID)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if step.buy < 0 {
			apitest.MustCall(t, http.StatusOK, http.MethodPost, nodes[0].Ops, "/v1/skus/"+sku+"/restock", "supply", map[string]int{"quantity": -step.buy})
		}
		for got := ""; got == ""; {
			e, err, _ := next()
			if err != nil {
				t.Fatal(err)
			}
			if e.Data.SKU == nil || e.Data.SKU.SKU != sku || !slices.Contains([]api.EventType{api.EventSKULow, api.EventSKUSoldOut, api.EventSKUBack}, e.Type) {
				continue
			}
			if got = fmt.Sprint(e.Type, " ", e.Data.Left); got != step.want {
				t.Fatalf("step %d: received the event %q, want %q", i, got, step.want)
			}
		}
		if i == 0 {
			expectLowStock(sku)
			nodes[leaderIndex(t, nodes, int(allocator.AnchorShard(sku, proctest.ActiveShardCount)))].Kill(t)
		} else {
			proctest.StartAll(t, nodes)
		}
	}
	expectLowStock(sku)
}
