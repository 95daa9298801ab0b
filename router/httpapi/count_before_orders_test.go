package httpapi

import (
	"net/http"
	"testing"
)

// TestCountBeforeAllOrdersNeedsNoShipment counts SKUs that have never had a shipment.
func TestCountBeforeAllOrdersNeedsNoShipment(t *testing.T) {
	h := newHarness(t)
	for _, sku := range []string{"cap", "hat", "early"} {
		h.createSKU(sku, 5)
	}
	h.sellUnits("early", 1, "ann")
	countedAt := h.moment()
	h.moment()
	for _, sku := range []string{"cap", "hat", "early"} {
		h.sellUnits(sku, 2, "bob")
	}
	count := `{"counted":4,"counted_at":"` + countedAt + `"}`
	h.do("POST", "/v1/skus/cap/count", count, newKey()).wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/early/count", count, newKey()).wantProblem(http.StatusConflict, "shipping-unknown")

	summary := h.importFile("existing=count&counted_at="+countedAt, "sku,on_hand\nhat,4\nearly,4\n")
	if summary.Changed != 1 || len(summary.Reasons) != 1 || summary.Reasons[0].Code != "shipping-unknown" {
		t.Errorf("the import returned %+v, want one change, and shipping-unknown for the SKU with an earlier order", summary)
	}
	h.wantOnHand(map[string]int64{"cap": 4, "hat": 4, "early": 5})

	// The counts have reported no shipment, so the next one must ask about the orders.
	h.do("POST", "/v1/skus/hat/count", `{"counted":2,"counted_at":"`+h.moment()+`"}`, newKey()).
		wantProblem(http.StatusConflict, "shipping-unknown")
}
