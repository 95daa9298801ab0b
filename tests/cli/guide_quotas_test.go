package cli

import (
	"net/http"
	"testing"

	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// checkQuotaGuide checks the stock that the page leaves, that Ann's coupon stays spent, and that the public sale of the
// lamp has not started.
func checkQuotaGuide(t *testing.T, addrs addresses, _ string) {
	t.Helper()
	for sku, want := range map[string]stockLevels{
		"kettle":             {available: 98},
		"quota:kettle-10h":   {available: 8},
		"quota:kettle-14h":   {available: 10},
		"quota:welcome":      {available: 499},
		"lamp":               {available: 99, reserved: 1},
		"quota:lamp-members": {available: 29, reserved: 1},
		"quota:lamp-public":  {available: 70},
	} {
		wantStockLevels(t, addrs, sku, want)
	}

	// The page's count would hide a wrong on-hand level, but it does not correct the book inventory.
	var kettle struct{ Booked int64 }
	apitest.MustCall(t, http.StatusOK, http.MethodGet, addrs.Ops, "/v1/skus/kettle?consistency=strong", "", nil).Decode(t, &kettle)
	if kettle.Booked != 98 {
		t.Errorf("the book inventory of the kettle is %d, want the 98 units on the shelf", kettle.Booked)
	}

	for _, cart := range []struct{ product, quota, wantCode string }{
		{"kettle", "quota:welcome", "buyer-limit-exceeded"},
		{"kettle", "quota:kettle-14h", "sale-not-open"},
		{"lamp", "quota:lamp-public", "sale-not-open"},
	} {
		request := map[string]any{"buyer_id": "ann", "lines": []api.Line{{SKU: cart.product, Quantity: 1}, {SKU: cart.quota, Quantity: 1}}}
		var problem struct{ Code string }
		apitest.MustCall(t, http.StatusConflict, http.MethodPost, addrs.HTTP, "/v1/reservations", cart.quota, request).Decode(t, &problem)
		if problem.Code != cart.wantCode {
			t.Errorf("a cart with %s is rejected with %s, want %s", cart.quota, problem.Code, cart.wantCode)
		}
	}
}
