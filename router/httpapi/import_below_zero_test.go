package httpapi

import (
	"net/http"
	"testing"

	"stockade/router/api"
)

// The stock is below zero if more units have left than were recorded as received. The API then shows 0 units on hand.

// wantChangeInPreviewAndImport checks the change that a file with one row reports, and the stock that it leaves.
func (h *harness) wantChangeInPreviewAndImport(t *testing.T, query, file string, want api.ImportChange) {
	t.Helper()
	for _, query := range []string{query + "&dry_run=1", query} {
		if got := h.importFile(query, file).Changes; len(got) != 1 || got[0] != want {
			t.Errorf("the import with %q reports %+v, want %+v", query, got, want)
		}
	}
	if got := h.stockLevels(want.SKU); got.OnHand != want.After || got.Short != want.Shortfall {
		t.Errorf("the stock is %+v, want that of %+v", got, want)
	}
}

func TestDeliveryCoversStockBelowZero(t *testing.T) {
	for units, want := range map[string]api.ImportChange{
		"2": {SKU: "mug", Shortfall: 1},
		"5": {SKU: "mug", After: 2},
	} {
		t.Run(units, func(t *testing.T) {
			h := newHarness(t)
			h.do("POST", "/v1/skus/mug/adjust", `{"delta":-13,"reason":"lost","allow_negative":true}`, newKey()).wantStatus(http.StatusOK)
			h.wantChangeInPreviewAndImport(t, asDelivery, "sku,quantity\nmug,"+units+"\n", want)
		})
	}
}

// TestCountLeavesStockBelowZero counts 1 mug, after which 3 are lost. Of the 4 sold mugs, none or all had left.
func TestCountLeavesStockBelowZero(t *testing.T) {
	for shipped, shortfall := range map[string]int64{"none": 6, "all": 2} {
		t.Run(shipped, func(t *testing.T) {
			h := newHarness(t)
			h.sellFourMugs()
			query := "existing=count&counted_at=" + h.moment() + "&shipped=" + shipped
			h.do("POST", "/v1/skus/mug/adjust", `{"delta":-3,"reason":"lost"}`, newKey()).wantStatus(http.StatusOK)
			h.wantChangeInPreviewAndImport(t, query, "sku,counted\nmug,1\n", api.ImportChange{SKU: "mug", Before: 7, Shortfall: shortfall})
		})
	}
}
