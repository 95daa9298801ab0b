package httpapi

import (
	"net/http"
	"slices"
	"testing"

	"stockade/router/api"
)

// TestPreorders sells backordered units on several shards. A restock that is too small must go to the earliest
// orders, which are then listed as ready.
func TestPreorders(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/game", `{"on_hand":0,"backorder_limit":9,"expected_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusCreated)
	wantAvailability := func(available, inStock int64) {
		t.Helper()
		var a api.Availability
		if h.do("GET", "/v1/skus/game/availability?consistency=strong", "").wantStatus(http.StatusOK).decode(&a); a.Available != available || a.InStock != inStock || a.ExpectedAt == 0 {
			t.Errorf("the availability is %+v, want %d available, %d in stock and an expected time", a, available, inStock)
		}
	}
	wantPreorders := func(which string, want ...string) {
		t.Helper()
		var page api.ReservationPage
		h.do("GET", "/v1/reservations?sku=game&preorders="+which, "").wantStatus(http.StatusOK).decode(&page)
		var got []string
		for _, r := range page.Data {
			got = append(got, r.BuyerID)
			if (r.ReadyAt == 0) != (which == "waiting") || (len(r.Backordered) > 0) != (which == "waiting") {
				t.Errorf("the %s list contains %+v, want ready_at only if ready and backordered lines only if waiting", which, r)
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("the %s pre-orders are %v, want %v", which, got, want)
		}
	}
	wantAvailability(9, 0)
	at, after := map[string]string{}, h.currentEventCursor()
	for _, buyer := range []string{"ann", "bob", "cyd"} {
		at[buyer] = h.sellUnits("game", 2, buyer)
	}
	h.do("POST", at["ann"]+"/ship", "").wantProblem(http.StatusConflict, "reservation-backordered")
	h.do("POST", "/v1/skus/game/restock", `{"quantity":5}`, "Idempotency-Key: 1").wantStatus(http.StatusOK)
	wantPreorders("ready", "ann", "bob")
	wantPreorders("waiting", "cyd")
	h.do("POST", at["ann"]+"/ship", "").wantReservation(http.StatusOK)
	wantPreorders("ready", "bob")
	h.do("POST", "/v1/skus/game/restock", `{"quantity":3}`, "Idempotency-Key: 2").wantStatus(http.StatusOK)
	wantAvailability(11, 2)
	var ready []string
	for _, e := range h.eventsAfter(after) {
		if r := e.Data.Receipt; e.Type == api.EventReady && r.ReadyAt != 0 && slices.Equal(r.Lines, []api.Line{{SKU: "game", Quantity: 2}}) {
			ready = append(ready, "/v1/reservations/"+r.ID)
		}
	}
	if want := []string{at["ann"], at["bob"], at["cyd"]}; !slices.Equal(slices.Sorted(slices.Values(ready)), slices.Sorted(slices.Values(want))) {
		t.Errorf("the ready events are for %v, want %v", ready, want)
	}
}
