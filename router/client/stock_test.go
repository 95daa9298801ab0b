package client

import (
	"net/http"
	"testing"

	"stockade/router/api"
)

// TestCountWithBookedZero checks that a Booked value of 0 can be sent, but not by omitting the time of the count.
func TestCountWithBookedZero(t *testing.T) {
	f := &fakeNodes{reply: func(*fakeRequest) fakeReply {
		return fakeReply{status: http.StatusOK, body: api.SKUVersion{SKU: "demo", Version: 1}}
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		stock := &Stock{c}
		if _, err := stock.Count(t.Context(), "", "demo", api.CountRequest{Counted: 3}); err == nil {
			t.Error("Count without a time succeeded, want an error")
		}
		if _, err := stock.CountByBooked(t.Context(), "", "demo", api.CountRequest{Counted: 3}); err != nil {
			t.Fatalf("CountByBooked: got %v, want success", err)
		}
		const want = `{"counted":3,"booked":0}`
		if got := string(f.requests()[0].body); got != want {
			t.Errorf("the request has the body %s, want %s", got, want)
		}
	})
}
