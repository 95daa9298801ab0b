package clustersim

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
)

// maxLinesInFormat5 is the limit on the lines of a cart while a cluster uses format 5.
const maxLinesInFormat5 = 32

// A newerRequest is a request that needs format 6.
type newerRequest struct {
	method, path string
	body         any
	// status is the response once the cluster uses format 6.
	status int
}

// TestFormat5RejectsNewerFeatures sends requests that need format 6 during a rolling upgrade. They must be rejected
// without any effect, so that the node with the old version keeps running. After the upgrade, the same requests must
// succeed with the same idempotency keys.
func TestFormat5RejectsNewerFeatures(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		sim := newSimulation(t, 1)
		defer sim.close()
		for _, h := range sim.hosts {
			h.newestFormat = format.Version5
		}
		sim.waitUntilHealthy()
		sim.restartWithFormat(sim.hosts[:2], format.Version6)
		sim.waitForFormat(format.Version5)

		shop := apiClient{t, sim.hosts[0]}
		requests := shop.prepareNewerRequests()
		before := shop.readWholesaleStock()
		for i, r := range requests {
			var problem api.Problem
			shop.mustCall(http.StatusServiceUnavailable, r.method, r.path, fmt.Sprint("newer-", i), r.body, &problem)
			if !problem.Retryable {
				t.Errorf("%s %s returned %+v, want a retryable error", r.method, r.path, problem)
			}
		}
		if after := shop.readWholesaleStock(); after != before {
			t.Errorf("the rejected requests changed the stock from\n%s\nto\n%s", before, after)
		}
		sim.checkReplicasAgree()

		sim.restartWithFormat(sim.hosts[2:], format.Version6)
		sim.commitConfigChange(clusterconfig.Change{Op: clusterconfig.UpgradeFormat, Format: format.Version6})
		sim.waitForFormat(format.Version6)
		for i, r := range requests {
			if shop.mustCall(r.status, r.method, r.path, fmt.Sprint("newer-", i), r.body, nil).replayed {
				t.Errorf("%s %s was replayed after the upgrade, want it applied for the first time", r.method, r.path)
			}
		}
		sim.checkReplicasAgree()
	})
}

func (sim *simulation) restartWithFormat(hosts []*host, newest format.Version) {
	for _, h := range hosts {
		h.stop(sim.t)
		h.newestFormat = newest
		sim.waitUntilHealthy()
	}
}

// prepareNewerRequests creates SKUs and orders with the largest carts of format 5, and returns requests for them.
func (c apiClient) prepareNewerRequests() []newerRequest {
	const count = 2 * maxLinesInFormat5
	for i := range count + 1 {
		c.mustCall(http.StatusCreated, "PUT", "/v1/skus/"+wholesaleSKU(i), "", jsonObject{"on_hand": 20}, nil)
	}
	components := wholesaleLines(maxLinesInFormat5, 1)
	c.mustCall(http.StatusCreated, "PUT", "/v1/skus/kit", "", jsonObject{"components": components}, nil)
	var open, sold api.Reservation
	mergedToLimit := append(wholesaleLines(maxLinesInFormat5, 2), components...)
	c.mustCall(http.StatusCreated, "POST", "/v1/reservations", "open", jsonObject{"sku": "kit", "quantity": 1}, &open)
	c.mustCall(http.StatusCreated, "POST", "/v1/reservations", "sold", jsonObject{"lines": mergedToLimit}, &sold)
	soldPath := "/v1/reservations/" + sold.ID
	c.mustCall(http.StatusOK, "POST", soldPath+"/confirm", "", nil, nil)
	c.mustCall(http.StatusOK, "POST", soldPath+"/ship", "parcel", jsonObject{"lines": wholesaleLines(1, 2)}, nil)
	// This feature needs no newer format.
	elsewhere := []api.Line{{SKU: wholesaleSKU(0), Quantity: 1, RestockSKU: wholesaleSKU(count)}}
	refund := api.ReturnRequest{Lines: elsewhere, From: api.FromShipped, HappenedAt: api.TimeOf(time.Now())}
	c.mustCall(http.StatusOK, "POST", soldPath+"/return", "refund", refund, nil)

	large := jsonObject{"lines": wholesaleLines(maxLinesInFormat5+1, 1)}
	largeWithBundle := jsonObject{"lines": []api.Line{{SKU: "kit", Quantity: 1}, {SKU: wholesaleSKU(count), Quantity: 1}}}
	loss := jsonObject{"delta": -30, "reason": "flood", "allow_negative": true}
	return []newerRequest{
		{"POST", "/v1/reservations", large, http.StatusCreated},
		{"POST", "/v1/reservations", largeWithBundle, http.StatusCreated},
		{"POST", "/v1/reservations/" + open.ID + "/change", large, http.StatusOK},
		{"POST", soldPath + "/exchange", large, http.StatusOK},
		{"POST", soldPath + "/ship", large, http.StatusOK},
		{"POST", soldPath + "/return", jsonObject{"lines": large["lines"], "from": api.FromShipped}, http.StatusOK},
		{"POST", soldPath + "/cancel-shipment", jsonObject{"happened_at": api.TimeOf(time.Now())}, http.StatusOK},
		{"POST", "/v1/skus/" + wholesaleSKU(0) + "/adjust", loss, http.StatusOK},
		{"PUT", "/v1/skus/postage", jsonObject{"tracked": false}, http.StatusCreated},
		{"PUT", "/v1/skus/oversold", jsonObject{"on_hand": -3}, http.StatusCreated},
	}
}

// readWholesaleStock returns the stock levels of all SKUs as text. They exclude transfers between the shards.
func (c apiClient) readWholesaleStock() string {
	var page api.SKUPage
	c.mustCall(http.StatusOK, "GET", "/v1/skus?limit=1000", "", nil, &page)
	var levels []string
	for _, summary := range page.Data {
		var sku api.SKU
		c.mustCall(http.StatusOK, "GET", "/v1/skus/"+summary.SKU+"?consistency=strong", "", nil, &sku)
		levels = append(levels, fmt.Sprintln(sku.SKU, sku.OnHand, sku.Short, sku.Reserved, sku.Committed))
	}
	return fmt.Sprint(levels)
}
