package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestEraseBuyer: what a buyer has bought stays sold, and nothing names him any more.
func TestEraseBuyer(t *testing.T) {
	h := newUpgradedHarness(t)
	after := h.currentEventCursor()
	sold := h.sellUnits("demo", 2, "ann")
	held := h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"buyer_id":"ann"}`).wantReservation(http.StatusCreated).ID
	h.do("POST", "/v1/buyers/erase", `{"buyer_id":"ann"}`).wantProblem(http.StatusConflict, "buyer-has-reservations")
	if h.do("GET", sold, "").wantReservation(http.StatusOK).BuyerID != "ann" {
		t.Error("refused, but erased")
	}
	h.do("POST", "/v1/reservations/"+held+"/cancel", "").wantReservation(http.StatusOK)
	var done api.ErasedBuyer
	if h.do("POST", "/v1/buyers/erase", `{"buyer_id":"ann"}`).wantStatus(http.StatusOK).decode(&done); done.Erased != 2 {
		t.Errorf("erased: %+v", done)
	}
	var page api.ReservationPage
	if h.do("GET", "/v1/reservations?buyer=ann", "").wantStatus(http.StatusOK).decode(&page); len(page.Data) > 0 {
		t.Errorf("she is found: %+v", page)
	}
	if r := h.do("POST", sold+"/return", "").wantReservation(http.StatusOK); r.BuyerID != "" || r.Returned[0].Quantity != 2 {
		t.Errorf("returned: %+v", r)
	}
	eventCount := 0
	for _, e := range h.eventsAfter(after) {
		if e.Type == api.EventBuyerErased && e.Data.BuyerID == "ann" {
			eventCount++
		}
	}
	if eventCount == 0 {
		t.Error("no event tells of it")
	}
	first := h.do("GET", "/v1/events?after="+after, "", "User-Agent: Go-http-client/1.1").wantStatus(http.StatusOK)
	if text := string(first.body); strings.Contains(text, string(api.EventBuyerErased)) || !strings.Contains(text, string(api.EventReturned)) {
		t.Errorf("the first client gets %s", text)
	}
}
