package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

// newHarnessWithOrders returns a harness in which 5 of 10 mugs are sold and 2 are reserved. Of 3 kites, which allow
// backorders, 5 are sold.
func newHarnessWithOrders(t *testing.T) *harness {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/kite", `{"on_hand":3,"backorder_limit":4}`).wantStatus(http.StatusCreated)
	h.sellUnits("kite", 5, "ann")
	h.sellUnits("mug", 5, "ann")
	h.holdUnits("mug", 2)
	h.postBulk("", `{"all":true,"sold_before":"2000-01-01T00:00:00Z"}`)
	return h
}

func TestImportReportsShortfalls(t *testing.T) {
	for name, test := range map[string]struct {
		query, file, sku string
		want             int64
	}{
		"count":          {asCount, "sku,on_hand\ndemo,1\nmug,4\n", "mug", 3},
		"enough units":   {asCount, "sku,on_hand\nmug,7\n", "mug", 0},
		"backorders":     {asCount, "sku,on_hand\nkite,2\n", "kite", 1},
		"negative stock": {"", "sku,on_hand\ncup,-2\n", "cup", 2},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarnessWithOrders(t)
			for _, query := range []string{"dry_run=1&" + test.query, test.query} {
				s := h.importFile(query, test.file)
				warns := len(s.Warnings) == 1 && s.Warnings[0].Code == "shortfall" && strings.Contains(s.Warnings[0].Detail, test.sku)
				if warns != (test.want > 0) {
					t.Errorf("the import with %q has the warnings %+v, want a shortfall of %d", query, s.Warnings, test.want)
				}
				if len(s.Changes) > 0 && (s.Changes[0].SKU != test.sku || s.Changes[0].Shortfall != test.want) {
					t.Errorf("the import with %q has the changes %+v, want %s with a shortfall of %d first", query, s.Changes, test.sku, test.want)
				}
			}
			if got := h.stockLevels(test.sku).Short; got != test.want {
				t.Errorf("the SKU has a shortfall of %d, want %d", got, test.want)
			}
		})
	}
}

func TestImportReportsNoShortfallOfSafetyStock(t *testing.T) {
	for counted, want := range map[string]int64{"8": 0, "6": 1} {
		h := newHarnessWithOrders(t)
		h.do("PATCH", "/v1/skus/mug", `{"safety_stock":3}`).wantStatus(http.StatusOK)
		for _, query := range []string{"dry_run=1&" + asCount, asCount} {
			s := h.importFile(query, "sku,on_hand\nmug,"+counted+"\n")
			if len(s.Changes) != 1 || s.Changes[0].Shortfall != want || (len(s.Warnings) > 0) != (want > 0) {
				t.Errorf("the count of %s with %q has the changes %+v and the warnings %+v, want a shortfall of %d",
					counted, query, s.Changes, s.Warnings, want)
			}
		}
	}
}

func TestBulkLossReportsShortfall(t *testing.T) {
	h := newHarnessWithOrders(t)
	const loss = `{"all":true,"delta":-4,"allow_negative":true}`
	for _, query := range []string{"?dry_run=1", "", ""} { // The last request is a replay.
		if result := h.postBulk(query, loss, jobKey); result.Shortfall != 5 {
			t.Errorf("the change with %q returned %+v, want a shortfall of 1 mug and 4 kites", query, result)
		}
	}
}

func TestShortfallFilter(t *testing.T) {
	h := newHarnessWithOrders(t)
	h.importFile(asCount, "sku,on_hand\nmug,4\n")
	for filter, want := range map[string]string{"shortfall": "mug", "not_shortfall": "demo kite"} {
		if got := h.listSKUNames("filter=" + filter); got != want {
			t.Errorf("the filter %s lists %q, want %q", filter, got, want)
		}
	}
}
