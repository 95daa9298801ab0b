package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

// TestDeletedSKU makes a SKU anew: it inherits no returns, keys, versions or limits of the old one.
func TestDeletedSKU(t *testing.T) {
	h := newGoods(t)
	at := h.sold("mug", 4, "ann")
	held := h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"buyer_id":"bob"}`).reservation(http.StatusCreated).ID
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":5}`, "Idempotency-Key: truck").want(http.StatusOK)
	h.do("DELETE", "/v1/skus/mug", "").problem(http.StatusConflict, "sku-on-sale")
	h.do("POST", "/v1/skus/mug/pause", "").want(http.StatusOK)
	if p := h.do("DELETE", "/v1/skus/mug", "").problem(http.StatusConflict, "below-reserved"); !strings.HasPrefix(p.Detail, "Cannot delete SKU mug: it still has reserved or committed units (1)") {
		t.Error(p.Detail)
	}
	h.do("POST", "/v1/reservations/"+held+"/cancel", "").reservation(http.StatusOK)
	etag := h.do("GET", "/v1/skus/mug", "").want(http.StatusOK).Header.Get("ETag")
	h.do("DELETE", "/v1/skus/mug", "", `If-Match: "1"`).problem(http.StatusPreconditionFailed, "precondition-failed")
	h.do("DELETE", "/v1/skus/mug", "", "If-Match: "+etag).want(http.StatusNoContent)
	h.do("DELETE", "/v1/skus/mug", "").problem(http.StatusNotFound, "sku-not-found")
	h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"buyer_id":"bob"}`).problem(http.StatusNotFound, "sku-not-found")

	h.put("mug", 20)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":4}`, "If-Match: "+etag).problem(http.StatusPreconditionFailed, "precondition-failed")
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":4}`).want(http.StatusOK)
	h.do("POST", at+"/return", "").reservation(http.StatusOK)
	if s := h.sums("mug"); s.OnHand != 20 || s.Available != 20 {
		t.Errorf("a return of the old SKU: %+v", s)
	}
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":5}`, "Idempotency-Key: truck").want(http.StatusOK)
	h.sold("mug", 4, "ann")
	if s := h.sums("mug"); s.OnHand != 25 || s.Available != 21 {
		t.Errorf("restocked and sold: %+v", s)
	}
}

// A paid pre-order prevents the deletion of its SKU, although no shipment of the SKU was ever reported. Once it is
// canceled entirely, it was never ready to ship.
func TestDeleteWithPreorder(t *testing.T) {
	h := newGoods(t)
	h.do("PUT", "/v1/skus/lamp", `{"on_hand":0,"backorder_limit":9}`).want(http.StatusCreated)
	id := h.do("POST", "/v1/reservations", `{"sku":"lamp","quantity":1,"buyer_id":"ann"}`).reservation(http.StatusCreated).ID
	h.do("POST", "/v1/reservations/"+id+"/confirm", "").reservation(http.StatusOK)
	h.do("POST", "/v1/skus/lamp/pause", "").want(http.StatusOK)
	h.do("DELETE", "/v1/skus/lamp", "").problem(http.StatusConflict, "below-reserved")

	if r := h.do("POST", "/v1/reservations/"+id+"/return", "").reservation(http.StatusOK); r.ReadyAt != 0 {
		t.Errorf("expected no ready_at for a canceled pre-order, got %v", r.ReadyAt)
	}
	h.do("DELETE", "/v1/skus/lamp", "").want(http.StatusNoContent)
}
