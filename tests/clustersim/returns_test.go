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

// apiClient is a shop that talks to a cluster without faults.
type apiClient struct {
	t    *testing.T
	host *host
}

// mustCall sends a request, wants a status, and reads the answer.
func (c apiClient) mustCall(want int, method, path, key string, body, into any) httpResponse {
	c.t.Helper()
	resp, err := c.host.call(strings.HasPrefix(path, "/v1/skus"), method, path, key, body)
	if err != nil || resp.status != want {
		c.t.Fatalf("%s %s: %v, %d instead of %d: %s", method, path, err, resp.status, want, resp.body)
	}
	if into != nil {
		if err := json.Unmarshal(resp.body, into); err != nil {
			c.t.Fatalf("%s %s: %v: %s", method, path, err, resp.body)
		}
	}
	return resp
}

// TestReturnAfterRetentionPeriod returns units a day after they were sold, when the record of their
// reservation is gone: over HTTP, once for each key, never more than it bought, and off the buyer's count.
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

// waitForPurge has the records of ann's reservations go: they do so together with those
// that were made next in the same shard.
func (c apiClient) waitForPurge() {
	c.t.Helper()
	var filler api.ReserveBatchRequest
	for range 256 {
		filler.Reservations = append(filler.Reservations, api.ReserveBatchItem{
			ReserveRequest: api.ReserveRequest{SKU: "pin", Quantity: 1, BuyerID: "ann", TTLSeconds: 1},
		})
	}
	var reserveCall api.BatchAnswer
	c.mustCall(200, "POST", "/v1/reservations/batch", "", filler, &reserveCall)
	next := "/v1/reservations/" + reserveCall.Results[0].Reservation.ID // of a sale more is known
	for range 60 {
		<-time.After(time.Second)
		if resp, err := c.host.call(false, http.MethodGet, next, "", nil); err == nil && resp.status == http.StatusNotFound {
			return
		}
	}
	c.t.Fatal("the record is still there")
}

// checkLateConfirmReplay repeats a confirmation, which is known for as long as the units can be returned.
func (c apiClient) checkLateConfirmReplay(path string) {
	c.t.Helper()
	var r api.Reservation
	if resp := c.mustCall(200, "POST", path+"/confirm", "", nil, &r); !resp.replayed || r.Status != api.StatusConfirmed {
		c.t.Errorf("a late confirm is told: %s", resp.body)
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
			c.t.Errorf("the limit counts %+v, want %d", b, want)
		}
	}
	more := api.ReserveRequest{SKU: "drop", Quantity: 1, BuyerID: "ann"}
	c.mustCall(409, "POST", "/v1/reservations", "", more, nil)
	expectCounted(2)
	c.mustCall(400, "POST", path+"/return", "much", returnRequest(3), nil)
	for i := range 2 {
		if resp := c.mustCall(200, "POST", path+"/return", "one", returnRequest(1), nil); resp.replayed != (i == 1) {
			c.t.Errorf("return %d: replayed is %v", i, resp.replayed)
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
