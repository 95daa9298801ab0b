package httpapi

import (
	"net/http"
	"slices"
	"testing"

	"stockade/router/api"
)

// TestPreorders sells ahead at several shards. A delivery that is too small goes to the first orders, which say so and are listed.
func TestPreorders(t *testing.T) {
	h := newUpgradedHarness(t)
	h.do("PUT", "/v1/skus/game", `{"on_hand":0,"backorder_limit":9,"expected_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusCreated)
	wantAvailability := func(available, inStock int64) {
		t.Helper()
		var a api.Availability
		if h.do("GET", "/v1/skus/game/availability?consistency=strong", "").wantStatus(http.StatusOK).decode(&a); a.Available != available || a.InStock != inStock || a.ExpectedAt == 0 {
			t.Errorf("the shop window: %+v", a)
		}
	}
	wantPreorders := func(which string, want ...string) {
		t.Helper()
		var page api.ReservationPage
		h.do("GET", "/v1/reservations?sku=game&preorders="+which, "").wantStatus(http.StatusOK).decode(&page)
		var got []string
		for _, r := range page.Data {
			if got = append(got, r.BuyerID); (r.ReadyAt == 0) != (which == "waiting") || (len(r.Backordered) > 0) != (which == "waiting") {
				t.Errorf("%s: %+v", which, r)
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s are %v, not %v", which, got, want)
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
		t.Errorf("ready are %v, not %v", ready, want)
	}
}
