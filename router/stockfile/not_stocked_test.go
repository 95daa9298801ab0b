package stockfile

import "testing"

// TestNotStockedIsZeroAtItsLocation checks the layouts with one column and with one row for each location.
func TestNotStockedIsZeroAtItsLocation(t *testing.T) {
	const both = "columns=on_hand=North,on_hand=South"
	const byRow = "SKU,Location,On hand,Committed\nA,North,not stocked,not stocked\nA,South,5,1\nB,North,Not stocked,\nB,South,not stocked,\n"
	checkExamples(t, []example{
		{"columns", "SKU,North,South\nA,10,not stocked\nB,not stocked,6\n", both, "A=10; B=6"},
		{"a delivery", "SKU,North,South\nA,10,not stocked\n", both + "&delivery=1", "A=10"},
		{"rows need no question", byRow, "", "A=4; B=0"},
		{"the first row with stock", byRow, "rows=first", "A=4; B=0"},
		{"reserved units", "SKU,On hand,Reserved\nA,5,not stocked\nB,5,1\n", "", "A=5; B=4"},
		{"JSON", `{"sku":"A","on_hand":"not stocked"}`, "", "A=0"},
		{"no SKU", "SKU,On hand\nA,5\n,not stocked\n", "", "A=5; ()"},
		{"no total", "SKU,Location,Qty\nA,Ulm,5\nA,Graz,5\nA,Linz,not stocked\n", "locations=all", "A=10"},
		{"no policy", "SKU,On hand,low_at\nA,5,not stocked\n", "", `A! is "not stocked"…`},
	})
}

// TestNotStockedCountsNoOtherLocation checks that the text does not turn the old quantity of another location into a count.
func TestNotStockedCountsNoOtherLocation(t *testing.T) {
	const file = "SKU,Location,On hand (current),On hand (new)\nA,North,42,\nA,South,not stocked,not stocked\n"
	f, err := readWithParameters(file, "existing=count&locations=all")
	if err != nil || len(f.Rows) != 1 || f.Rows[0].Counted != nil {
		t.Errorf("got the rows %+v (error %v), want one row without a count", f.Rows, err)
	}
}
