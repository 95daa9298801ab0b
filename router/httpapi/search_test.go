package httpapi

import (
	"fmt"
	"net/http"
	"testing"

	"stockade/router/api"
)

// TestFindOrdersAfterRetention finds orders in several shards by a reference or a buyer ID as people type them.
func TestFindOrdersAfterRetention(t *testing.T) {
	h := newHarness(t)
	h.createSKU("hat", 100)
	for _, buyer := range []string{"Buyer.One@example.com", "two@example.com", "three@example.com"} {
		body := fmt.Sprintf(`{"sku":"hat","quantity":1,"buyer_id":%q,"reference":"#W-1"}`, buyer)
		id := h.do("POST", "/v1/reservations", body).wantReservation(http.StatusCreated).ID
		h.do("POST", "/v1/reservations/"+id+"/confirm", "").wantStatus(http.StatusOK)
	}
	h.shards.AdvanceTime(20 * 60 * 1000)
	h.shards.TickAll()
	for query, want := range map[string]int{
		"reference=%23W-1":                         3,
		"reference=w-1":                            0,
		"reference=+w-1+&spelling=any":             3,
		"buyer=buyer.one@example.com":              0,
		"buyer=buyer.one@example.com&spelling=any": 1,
		"buyer=Two@example.com&spelling=any":       1,
	} {
		var page api.ReservationPage
		h.do("GET", "/v1/reservations?"+query, "").wantStatus(http.StatusOK).decode(&page)
		if len(page.Data) != want || page.IncompleteUntil != 0 || want > 0 && page.Data[0].Reference != "" {
			t.Errorf("%s returns %+v, want a complete result with %d purged orders", query, page, want)
		}
	}
}
