package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

// TestDryRunOfDeletionLooksBeyondThePause deletes SKUs that are all on sale.
func TestDryRunOfDeletionLooksBeyondThePause(t *testing.T) {
	h := newHarness(t)
	for _, sku := range []string{"d-cart", "d-free", "d-kept-part", "d-order", "d-part"} {
		h.createSKU(sku, 9)
	}
	h.do("PUT", "/v1/skus/d-set", `{"components":[{"sku":"d-part","quantity":1}]}`).wantStatus(http.StatusCreated)
	h.do("PUT", "/v1/skus/other-set", `{"components":[{"sku":"d-kept-part","quantity":1}]}`).wantStatus(http.StatusCreated)
	h.holdUnits("d-cart", 2)
	h.sellUnits("d-cart", 5, "ann")
	h.sellUnits("d-free", 4, "ann")
	h.sellUnits("d-order", 3, "ann")
	h.do("POST", h.sellUnits("d-order", 1, "bob")+"/ship", "").wantStatus(http.StatusOK)

	const deletion = `{"prefix":"d-","delete":true}`
	obstacles := map[string]string{
		"d-cart":      "has 2 reserved units.",
		"d-kept-part": "is a component of the bundle other-set.",
		"d-order":     "has 3 sold units that are not marked as shipped.",
	}
	preview := h.postBulk("?dry_run=1&list_rejected=1", deletion)
	if len(preview.Rejected) != 6 || preview.UnshippedUnits != 4 {
		t.Fatalf("the dry run returned %+v, want 6 rejections, and only the 4 sold units of d-free", preview)
	}
	for _, got := range preview.Rejected {
		obstacle, stays := obstacles[got.SKU]
		if got.Code != "sku-on-sale" || got.NeedsPause == stays || !strings.Contains(got.Detail, obstacle) {
			t.Errorf("the dry run rejected %+v, want sku-on-sale, NeedsPause %t and the obstacle %q", got, !stays, obstacle)
		}
		if blocksWithOrders := got.UnshippedUnits == 3; blocksWithOrders != (got.SKU == "d-order") {
			t.Errorf("the dry run rejected %+v, want 3 unshipped units only for d-order", got)
		}
	}

	h.postBulk("", `{"prefix":"d-","paused":true}`)
	result := h.postBulk("?allow=sold-units&list_rejected=1", deletion)
	if got, want := h.listSKUNames("prefix=d-"), "d-cart d-kept-part d-order"; got != want {
		t.Errorf("the deletion left %q, want %q", got, want)
	}
	for _, got := range result.Rejected {
		if got.Code == "below-reserved" && !strings.Contains(got.Detail, obstacles[got.SKU]) {
			t.Errorf("the deletion rejected %+v, want the obstacle %q", got, obstacles[got.SKU])
		}
	}
}
