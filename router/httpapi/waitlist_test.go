package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"stockade/router/api"
)

// TestWaitlist puts buyers from several shards on the waitlist of a sold-out SKU. Units must go to them in order,
// before any new buyer.
func TestWaitlist(t *testing.T) {
	h := newHarness(t)
	sold := h.sellUnits("mug", 10, "zoe")
	ids, after := make(map[string]string), h.currentEventCursor()
	for i, buyer := range []string{"ann", "bob", "cyd", "dan", "eve"} {
		body := fmt.Sprintf(`{"sku":"mug","quantity":1,"buyer_id":%q}`, buyer)
		for range 2 {
			r := h.do("POST", "/v1/waitlist", body, "Idempotency-Key: w").wantReservation(http.StatusCreated)
			ids[buyer] = r.ID
			if r.Status != api.StatusWaiting || r.Place != int64(i+1) {
				t.Fatalf("%s joined the waitlist and got %+v, want status waiting at position %d", buyer, r, i+1)
			}
		}
	}
	want := func(buyer string, status api.Status, place int64) {
		t.Helper()
		if r := h.do("GET", "/v1/reservations/"+ids[buyer], "").wantReservation(http.StatusOK); r.Status != status || r.Place != place {
			t.Errorf("the entry of %s is %+v, want status %s at position %d", buyer, r, status, place)
		}
	}
	var sku api.SKU
	if h.do("GET", "/v1/skus/mug", "").wantStatus(http.StatusOK).decode(&sku); sku.Waiting != 5 {
		t.Errorf("the SKU is %+v, want 5 waiting", sku)
	}
	var page api.ReservationPage
	if h.do("GET", "/v1/reservations?buyer=bob", "").wantStatus(http.StatusOK).decode(&page); len(page.Data) != 1 || page.Data[0].Status != api.StatusWaiting {
		t.Errorf("the reservations of bob are %+v, want one waitlist entry", page)
	}
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":1}`, "Idempotency-Key: r").wantStatus(http.StatusOK)
	want("ann", api.StatusReserved, 0)
	want("bob", api.StatusWaiting, 1)
	h.do("POST", "/v1/reservations/"+ids["cyd"]+"/cancel", "").wantReservation(http.StatusOK)
	want("dan", api.StatusWaiting, 2)
	h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"buyer_id":"new"}`).wantProblem(http.StatusConflict, "insufficient-stock")
	h.do("POST", "/v1/reservations/"+ids["ann"]+"/cancel", "").wantReservation(http.StatusOK)
	want("bob", api.StatusReserved, 0)
	h.do("POST", "/v1/reservations/"+ids["dan"]+"/confirm", "").wantProblem(http.StatusConflict, "reservation-waiting")
	h.do("POST", sold+"/return", `{"lines":[{"sku":"mug","quantity":3}]}`, "Idempotency-Key: back").wantReservation(http.StatusOK)
	want("dan", api.StatusReserved, 0)
	want("eve", api.StatusReserved, 0)
	h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"buyer_id":"new"}`).wantReservation(http.StatusCreated)
	h.do("POST", "/v1/reservations/"+ids["eve"]+"/confirm", "").wantReservation(http.StatusOK)
	if s := h.stockLevels("mug"); s.Available != 0 || s.Reserved != 3 {
		t.Errorf("the final levels are %+v, want 0 available and 3 reserved", s)
	}
	var offered []string
	for _, e := range h.eventsAfter(after) {
		if e.Type == api.EventOffered {
			offered = append(offered, e.Data.Reservation.BuyerID)
		}
	}
	if slices.Sort(offered); !slices.Equal(offered, []string{"ann", "bob", "dan", "eve"}) {
		t.Errorf("units were offered to %v, want ann, bob, dan and eve", offered)
	}
}
