package httpapi

import "testing"

// TestImportOfItemsThatAreNotStocked checks that the text means 0 units of an existing SKU, and creates no SKU.
func TestImportOfItemsThatAreNotStocked(t *testing.T) {
	const columns = "&columns=on_hand=North,on_hand=South"
	const file = "SKU,North,South\nmug,2,not stocked\ncup,not stocked,not stocked\nvase,not stocked,not stocked\n"
	for query, want := range map[string][2]int64{"existing=count&booked=now": {2, 0}, "delivery=D1": {52, 50}} {
		h := newHarness(t)
		h.createSKU("mug", 50)
		h.createSKU("cup", 50)
		s := h.importFile(query+columns, file)
		got := [2]int64{h.stockLevels("mug").OnHand, h.stockLevels("cup").OnHand}
		if got != want || s.Skipped != 1 || s.Created != 0 || s.Refused != 0 {
			t.Errorf("%s left the units %v and returned %+v, want %v and one skipped row", query, got, s, want)
		}
	}
}
