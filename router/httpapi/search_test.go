package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"stockade/raftfsm/format"
	"stockade/router/api"
)

// TestFindOrdersAfterRetention finds orders in several shards by a reference or a buyer ID as people type them.
func TestFindOrdersAfterRetention(t *testing.T) {
	h := newHarness(t)
	h.createSKU("hat", 100)
	for _, buyer := range []string{"Buyer.One@example.com", "two@example.com", "three@example.com"} {
		body := fmt.Sprintf(`{"sku":"hat","quantity":1,"buyer_id":%q,"reference":"#W-1"}`, buyer)
		// With 1 in 256 idempotency keys, an exact search also matches another spelling, so the keys are constant.
		id := h.do("POST", "/v1/reservations", body, "Idempotency-Key: order-of-"+buyer).wantReservation(http.StatusCreated).ID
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

// TestListOrdersOfSKU pages through old orders in several shards. They are confirmed in reverse order, which the
// receipts of format 4 report as the order of creation.
func TestListOrdersOfSKU(t *testing.T) {
	for _, version := range []format.Version{format.Version4, format.Version7} {
		h := newHarnessInFormat(t, version)
		h.createSKU("hat", 100)
		h.sellUnits("mug", 1, "ann")
		var want []string
		for range 20 {
			want = append(want, h.do("POST", "/v1/reservations", `{"sku":"hat","quantity":1}`).wantReservation(http.StatusCreated).ID)
		}
		for _, id := range slices.Backward(want) {
			h.shards.AdvanceTime(1000)
			h.do("POST", "/v1/reservations/"+id+"/confirm", "").wantStatus(http.StatusOK)
		}
		h.shards.AdvanceTime(20 * 60 * 1000)
		h.shards.TickAll()

		h.upgrade()
		const firstPage = "/v1/reservations?sku=hat&limit=3"
		var got []string
		for path := firstPage; ; {
			var page api.ReservationPage
			h.do("GET", path, "").wantStatus(http.StatusOK).decode(&page)
			for _, order := range page.Data {
				got = append(got, order.ID)
			}
			if page.NextCursor == nil {
				break
			}
			path = firstPage + "&cursor=" + *page.NextCursor
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("format %d: the pages list %v, want %v", version, got, want)
		}
	}
}
