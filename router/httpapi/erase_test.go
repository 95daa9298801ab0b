package httpapi

import (
	"net/http"
	"testing"

	"stockade/router/api"
)

// TestEraseBuyer checks that an erasure removes the buyer ID from all reservations, and that the buyer's purchases
// stay sold.
func TestEraseBuyer(t *testing.T) {
	h := newHarness(t)
	after := h.currentEventCursor()
	sold := h.sellUnits("demo", 2, "ann")
	held := h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"buyer_id":"ann"}`).wantReservation(http.StatusCreated).ID
	h.do("POST", "/v1/buyers/erase", `{"buyer_id":"ann"}`).wantProblem(http.StatusConflict, "buyer-has-reservations")
	if h.do("GET", sold, "").wantReservation(http.StatusOK).BuyerID != "ann" {
		t.Error("the erasure was rejected, but the buyer ID was removed")
	}
	h.do("POST", "/v1/reservations/"+held+"/cancel", "").wantReservation(http.StatusOK)
	var done api.ErasedBuyer
	if h.do("POST", "/v1/buyers/erase", `{"buyer_id":"ann"}`).wantStatus(http.StatusOK).decode(&done); done.Erased != 2 {
		t.Errorf("the erasure returned %+v, want 2 erased reservations", done)
	}
	var page api.ReservationPage
	if h.do("GET", "/v1/reservations?buyer=ann", "").wantStatus(http.StatusOK).decode(&page); len(page.Data) > 0 {
		t.Errorf("a search for the erased buyer returned %+v, want nothing", page)
	}
	if r := h.do("POST", sold+"/return", "").wantReservation(http.StatusOK); r.BuyerID != "" || r.Returned[0].Quantity != 2 {
		t.Errorf("the return responded with %+v, want 2 returned units and no buyer ID", r)
	}
	eventCount := 0
	for _, e := range h.eventsAfter(after) {
		if e.Type == api.EventBuyerErased && e.Data.BuyerID == "ann" {
			eventCount++
		}
	}
	if eventCount == 0 {
		t.Error("got no event for the erasure, want at least one")
	}
}
