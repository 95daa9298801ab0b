package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

// TestRecreatedSKUInheritsNothing deletes a SKU and creates it again. Returns, idempotency keys, versions and
// per-buyer counts of the old SKU must not affect the new one.
func TestRecreatedSKUInheritsNothing(t *testing.T) {
	h := newHarness(t)
	at := h.sellUnits("mug", 4, "ann")
	held := h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"buyer_id":"bob"}`).wantReservation(http.StatusCreated).ID
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":5}`, "Idempotency-Key: truck").wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/mug", "").wantProblem(http.StatusConflict, "sku-on-sale")
	h.do("POST", "/v1/skus/mug/pause", "").wantStatus(http.StatusOK)
	if p := h.do("DELETE", "/v1/skus/mug", "").wantProblem(http.StatusConflict, "below-reserved"); !strings.HasPrefix(p.Detail, "Cannot delete SKU mug: it still has reserved or committed units (1)") {
		t.Errorf("the detail is %q, want it to report 1 reserved or committed unit", p.Detail)
	}
	h.do("POST", "/v1/reservations/"+held+"/cancel", "").wantReservation(http.StatusOK)
	etag := h.do("GET", "/v1/skus/mug", "").wantStatus(http.StatusOK).Header.Get("ETag")
	h.do("DELETE", "/v1/skus/mug", "", `If-Match: "1"`).wantProblem(http.StatusPreconditionFailed, "precondition-failed")
	h.do("DELETE", "/v1/skus/mug?allow=sold-units", "", "If-Match: "+etag).wantStatus(http.StatusNoContent)
	h.do("DELETE", "/v1/skus/mug", "").wantProblem(http.StatusNotFound, "sku-not-found")
	h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"buyer_id":"bob"}`).wantProblem(http.StatusNotFound, "sku-not-found")

	h.createSKU("mug", 20)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":4}`, "If-Match: "+etag).wantProblem(http.StatusPreconditionFailed, "precondition-failed")
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":4}`).wantStatus(http.StatusOK)
	h.do("POST", at+"/return", "").wantReservation(http.StatusOK)
	if s := h.stockLevels("mug"); s.OnHand != 20 || s.Available != 20 {
		t.Errorf("after a return of the deleted SKU: got %+v, want 20 on hand and 20 available", s)
	}
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":5}`, "Idempotency-Key: truck").wantStatus(http.StatusOK)
	h.sellUnits("mug", 4, "ann")
	if s := h.stockLevels("mug"); s.OnHand != 25 || s.Available != 21 {
		t.Errorf("after a restock and a sale: got %+v, want 25 on hand and 21 available", s)
	}
}

// TestDeleteWithPreorder checks that a confirmed pre-order prevents the deletion of its SKU, although no shipment
// of the SKU was ever reported. A pre-order that is returned entirely must not count as ready to ship.
func TestDeleteWithPreorder(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/lamp", `{"on_hand":0,"backorder_limit":9}`).wantStatus(http.StatusCreated)
	id := h.do("POST", "/v1/reservations", `{"sku":"lamp","quantity":1,"buyer_id":"ann"}`).wantReservation(http.StatusCreated).ID
	h.do("POST", "/v1/reservations/"+id+"/confirm", "").wantReservation(http.StatusOK)
	h.do("POST", "/v1/skus/lamp/pause", "").wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/lamp", "").wantProblem(http.StatusConflict, "below-reserved")

	if r := h.do("POST", "/v1/reservations/"+id+"/return", "").wantReservation(http.StatusOK); r.ReadyAt != 0 {
		t.Errorf("expected no ready_at for a canceled pre-order, got %v", r.ReadyAt)
	}
	h.do("DELETE", "/v1/skus/lamp", "").wantStatus(http.StatusNoContent)
}
