package httpapi

import (
	"net/http"
	"slices"
	"testing"

	"stockade/router/api"
)

// TestExchangeAfterRetentionPeriod lets a buyer who has reached a limit group's limit exchange a unit for another
// size, from the location that has stock. A retry must not apply the exchange twice.
func TestExchangeAfterRetentionPeriod(t *testing.T) {
	h := newHarness(t)
	for sku, units := range map[string]string{"tee-s": "2", "tee-m:a": "0", "tee-m:b": "5"} {
		h.do("PUT", "/v1/skus/"+sku, `{"on_hand":`+units+`,"max_per_buyer":2,"limit_group":"tee"}`).wantStatus(http.StatusCreated)
	}
	order := h.sellUnits("tee-s", 2, "ann")
	h.purgeReservations("ann")
	after := h.currentEventCursor()
	const m = `"lines":[{"any_of":["tee-m:a","tee-m:b"],"quantity":1}]`
	h.do("POST", order+"/exchange", `{`+m+`}`, "Idempotency-Key: more").wantProblem(http.StatusConflict, "buyer-limit-exceeded")
	want := []api.Line{{SKU: "tee-m:b", Quantity: 1}, {SKU: "tee-s", Quantity: 1}}
	for range 2 {
		got := h.do("POST", order+"/exchange", `{`+m+`,"instead_of":[{"sku":"tee-s","quantity":1}]}`, "Idempotency-Key: size").wantReservation(http.StatusOK)
		if !slices.Equal(got.Lines, want) {
			t.Errorf("the exchange returned the lines %v, want %v", got.Lines, want)
		}
		h.do("POST", order+"/confirm", `{"lines":[{"sku":"tee-s","quantity":2}]}`).wantReservation(http.StatusOK)
	}
	exchanges := slices.DeleteFunc(h.eventsAfter(after), func(e api.Event) bool { return e.Type != api.EventExchanged })
	if len(exchanges) != 1 || !slices.Equal(exchanges[0].Data.Receipt.Lines, want) {
		t.Errorf("the exchange events are %+v, want one with the lines %v", exchanges, want)
	}
	h.do("PUT", "/v1/skus/xxl", `{"on_hand":0,"max_per_buyer":2,"limit_group":"tee"}`).wantStatus(http.StatusCreated)
	for _, buyer := range []string{"bob", "cyd", "eve"} { // These buyers' shards have never had the SKU xxl.
		h.sellUnits("tee-m:b", 1, buyer)
		var count api.Buyer
		if h.do("GET", "/v1/skus/xxl/buyers/"+buyer, "").wantStatus(http.StatusOK).decode(&count); count.Counted != 1 {
			t.Errorf("the buyer's count is %+v, want 1", count)
		}
	}
	var product api.AvailabilityPage
	if h.do("GET", "/v1/availability?prefix=tee-", "").wantStatus(http.StatusOK).decode(&product); *product.Total != (api.AvailabilityTotal{Available: 2, InStock: 2}) {
		t.Errorf("the total for the prefix is %+v, want 2 available and 2 in stock", product.Total)
	}
	var part api.AvailabilityPage
	if h.do("GET", "/v1/availability?prefix=tee-&limit=2", "").wantStatus(http.StatusOK).decode(&part); part.Total != nil {
		t.Errorf("an incomplete page has the total %+v, want none", part.Total)
	}
	h.do("POST", order+"/ship", "").wantReservation(http.StatusOK)
	h.do("POST", order+"/exchange", `{`+m+`}`, "Idempotency-Key: late").wantProblem(http.StatusConflict, "reservation-shipped")
}

// TestContradictoryProductRequestsAreRejected covers requests with fields that could not take effect as written.
func TestContradictoryProductRequestsAreRejected(t *testing.T) {
	h := newHarness(t)
	order := h.sellUnits("demo", 1, "ann")
	for _, row := range [][3]string{
		{"PATCH", "/v1/skus/demo", `{"limit_group":"tee"}`},
		{"PATCH", "/v1/skus/demo", `{"limit_group":"tee ","max_per_buyer":1}`},
		{"POST", "/v1/reservations", `{"sku":"demo","quantity":1,"at_least":2}`},
		{"POST", "/v1/reservations", `{"sku":"demo","quantity":2,"at_least":1,"wait_ms":5}`},
		{"POST", "/v1/reservations", `{"lines":[{"sku":"demo","quantity":2,"split":true}]}`},
		{"POST", order + "/return", `{"lines":[{"sku":"demo","quantity":2,"at_least":1}]}`},
		{"POST", order + "/exchange", `{"lines":[{"sku":"demo","quantity":2}],"instead_of":[{"sku":"demo","quantity":1}]}`},
		{"POST", order + "/exchange", `{"instead_of":[{"sku":"demo","quantity":0}]}`},
		{"POST", order + "/exchange", `{"lines":[{"sku":"mug","quantity":2,"at_least":1}],"instead_of":[{"sku":"demo","quantity":1}]}`},
	} {
		h.do(row[0], row[1], row[2], "Idempotency-Key: k").wantProblem(http.StatusBadRequest, "invalid-request")
	}
}
