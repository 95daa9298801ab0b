package clustersim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

// apiClient sends requests to one host of a cluster without faults.
type apiClient struct {
	t    *testing.T
	host *host
}

// mustCall sends a request, and fails the test unless the response has the status want. It decodes the body if into
// is not nil.
func (c apiClient) mustCall(want int, method, path, key string, body, into any) httpResponse {
	c.t.Helper()
	resp, err := c.host.call(strings.HasPrefix(path, "/v1/skus"), method, path, key, body)
	if err != nil || resp.status != want {
		c.t.Fatalf("%s %s: error %v, status %d, want status %d: %s", method, path, err, resp.status, want, resp.body)
	}
	if into != nil {
		if err := json.Unmarshal(resp.body, into); err != nil {
			c.t.Fatalf("decoding the response to %s %s failed: %v: %s", method, path, err, resp.body)
		}
	}
	return resp
}

// TestReturnAfterRetentionPeriod returns units over HTTP after the full record of their reservation was purged.
// Each idempotency key must take effect once. A return must not exceed the units sold, and must reduce the buyer's
// count.
func TestReturnAfterRetentionPeriod(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, defaultHosts, defaultShards)
		c.baseConfig.Retention = 2 * time.Second
		defer c.close()
		if err := c.openAll(); err != nil {
			t.Fatal(err)
		}
		shop := apiClient{t, c.hosts[0]}
		shop.mustCall(201, "PUT", "/v1/skus/drop", "", map[string]any{"on_hand": 10, "max_per_buyer": 2}, nil)
		shop.mustCall(201, "PUT", "/v1/skus/pin", "", map[string]any{"on_hand": 1000}, nil)
		var sold api.Reservation
		shop.mustCall(201, "POST", "/v1/reservations", "order", api.ReserveRequest{SKU: "drop", Quantity: 2, BuyerID: "ann"}, &sold)
		path := "/v1/reservations/" + sold.ID
		shop.mustCall(200, "POST", path+"/confirm", "", nil, nil)
		shop.waitForPurge()
		shop.checkLateConfirmReplay(path)
		shop.checkLateReturns(path)
	})
}

// waitForPurge waits until the records of the buyer ann are purged. A shard purges records in blocks, so
// waitForPurge first fills the current block with short reservations.
func (c apiClient) waitForPurge() {
	c.t.Helper()
	var filler api.ReserveBatchRequest
	for range 256 {
		filler.Reservations = append(filler.Reservations, api.ReserveBatchItem{
			ReserveRequest: api.ReserveRequest{SKU: "pin", Quantity: 1, BuyerID: "ann", TTLSeconds: 1},
		})
	}
	var created api.BatchAnswer
	c.mustCall(200, "POST", "/v1/reservations/batch", "", filler, &created)
	// Unlike a sale, this reservation leaves no receipt.
	next := "/v1/reservations/" + created.Results[0].Reservation.ID
	for range 60 {
		<-time.After(time.Second)
		if resp, err := c.host.call(false, http.MethodGet, next, "", nil); err == nil && resp.status == http.StatusNotFound {
			return
		}
	}
	c.t.Fatal("the expired reservation is still readable after 60 seconds, want it purged")
}

// checkLateConfirmReplay checks that a retry of the confirmation is replayed throughout the return window.
func (c apiClient) checkLateConfirmReplay(path string) {
	c.t.Helper()
	var r api.Reservation
	if resp := c.mustCall(200, "POST", path+"/confirm", "", nil, &r); !resp.replayed || r.Status != api.StatusConfirmed {
		c.t.Errorf("a retry of the confirmation returned %s, want a replay with the status confirmed", resp.body)
	}
}

func (c apiClient) checkLateReturns(path string) {
	c.t.Helper()
	returnRequest := func(units int64) api.ReturnRequest {
		return api.ReturnRequest{Lines: []api.Line{{SKU: "drop", Quantity: units}}, BuyerID: "ann"}
	}
	expectCounted := func(want int64) {
		c.t.Helper()
		var b api.Buyer
		if c.mustCall(200, "GET", "/v1/skus/drop/buyers/ann", "", nil, &b); b.Counted != want || b.MaxPerBuyer != 2 {
			c.t.Errorf("the buyer's usage is %+v, want %d counted units and a limit of 2", b, want)
		}
	}
	more := api.ReserveRequest{SKU: "drop", Quantity: 1, BuyerID: "ann"}
	c.mustCall(409, "POST", "/v1/reservations", "", more, nil)
	expectCounted(2)
	c.mustCall(400, "POST", path+"/return", "much", returnRequest(3), nil)
	for i := range 2 {
		if resp := c.mustCall(200, "POST", path+"/return", "one", returnRequest(1), nil); resp.replayed != (i == 1) {
			c.t.Errorf("attempt %d of the return has replayed=%v, want only the second attempt replayed", i, resp.replayed)
		}
	}
	expectCounted(1)
	c.mustCall(400, "POST", path+"/return", "much", returnRequest(2), nil)
	c.mustCall(201, "POST", "/v1/reservations", "", more, nil)
	c.mustCall(204, "DELETE", "/v1/skus/drop/buyers/ann", "", nil, nil)
	expectCounted(0)
	var s api.SKU
	c.mustCall(200, "GET", "/v1/skus/drop?consistency=strong", "", nil, &s)
	if got, want := fmt.Sprint(s.Available, s.Reserved, s.Committed), "8 1 1"; got != want {
		c.t.Errorf("available, reserved and committed are %s, want %s", got, want)
	}
}
