package httpapi

import (
	"strings"
	"testing"
)

// TestImportOfItemsThatAreNotStocked checks that the text means 0 units of an existing SKU, and creates no SKU.
func TestImportOfItemsThatAreNotStocked(t *testing.T) {
	const columns = "&columns=on_hand=North,on_hand=South"
	const file = "SKU,North,South\npot,2,not stocked\ncup,not stocked,not stocked\nvase,not stocked,not stocked\n"
	for query, want := range map[string][2]int64{"existing=count&booked=now": {2, 0}, "delivery=D1": {52, 50}} {
		h := newHarness(t)
		h.createSKU("pot", 50)
		h.createSKU("cup", 50)
		s := h.importFile(query+columns, file)
		got := [2]int64{h.stockLevels("pot").OnHand, h.stockLevels("cup").OnHand}
		if got != want || s.Skipped != 1 || s.Created != 0 || s.Refused != 0 {
			t.Errorf("%s left the units %v and returned %+v, want %v and one skipped row", query, got, s, want)
		}
	}
}

// TestCountWarnsOfStockThatItsSkippedRowsLeave checks that only the SKUs with stock and without a counted row are named.
func TestCountWarnsOfStockThatItsSkippedRowsLeave(t *testing.T) {
	const file = "SKU,Location,On hand\npot,Damaged,50\npot,Scrap,1\ncup,Showroom,1\njug\n" +
		"vase,Damaged,3\nvase,Main,4\nempty,Damaged,2\nunknown,Damaged,9\n"
	h := newHarness(t)
	for sku, units := range map[string]int64{"pot": 50, "cup": 50, "jug": 50, "vase": 50, "empty": 0} {
		h.createSKU(sku, units)
	}
	s := h.importFile("existing=count&booked=now&skip=Showroom", file)
	const want = `3 SKUs ("pot", "cup", "jug"): These SKUs keep their stock and stay on sale`
	if warningCodes(s) != "quantity-not-applied:" || !strings.HasPrefix(s.Warnings[0].Detail, want) {
		t.Errorf("the count returned the warnings %+v, want one that starts with %s", s.Warnings, want)
	}
	if s := h.importFile("existing=policy&skip=Showroom", file); warningCodes(s) != "" {
		t.Errorf("the policy import returned the warnings %+v, want none", s.Warnings)
	}
}
