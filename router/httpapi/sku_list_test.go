package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/router/console"
	"stockade/shard/shardrpc"
)

// busyNode is a node whose only sample lists the given SKUs.
type busyNode struct {
	shardrpc.Node
	skus []api.BusySKU
}

func (n busyNode) ReadConsoleSamples(context.Context, int64) ([]byte, error) {
	return json.Marshal([]console.Sample{{At: time.Now().Unix(), SKUs: n.skus}})
}

// TestBusiestSKUsOmitADeletedSKU deletes a SKU that the latest samples still list. The next SKU takes its place.
func TestBusiestSKUsOmitADeletedSKU(t *testing.T) {
	h := newHarness(t)
	node := busyNode{skus: []api.BusySKU{{SKU: "demo", Rate: 90, Asked: 90}, {SKU: "mug", Rate: 10, Asked: 10}}}
	h.admin.(*portHandler).ConsoleAggregator.Nodes = func() map[shardrpc.NodeID]shardrpc.Node {
		return map[shardrpc.NodeID]shardrpc.Node{"n1": node}
	}
	wantBusiest := func(sku string) {
		t.Helper()
		var page api.SKUPage
		h.do("GET", "/v1/skus?top=rate&limit=1", "").wantStatus(http.StatusOK).decode(&page)
		if len(page.Data) != 1 || page.Data[0].SKU != sku {
			t.Errorf("the list has %+v, want only %s", page.Data, sku)
		}
	}
	wantBusiest("demo")
	h.do("POST", "/v1/skus/demo/pause", "").wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/demo", "").wantStatus(http.StatusNoContent)
	wantBusiest("mug")
}
