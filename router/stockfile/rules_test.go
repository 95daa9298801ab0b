package stockfile

import (
	"fmt"
	"strings"
	"testing"
)

// TestSKUIsCompleteOrRejected checks which rows without a SKU hold back the SKU above them.
func TestSKUIsCompleteOrRejected(t *testing.T) {
	const heldBack = `A! is "A", but line 3 has a quantity without a SKU…`
	checkExamples(t, []example{
		{"a pivot table", "SKU,Lot,Qty\nA,x,5\n,y,7\nB,x,25\n", "", heldBack + "; ! is empty…; B=25"},
		{"two equal lots are no total", "SKU,Lot,Qty\nA,x,5\n,y,5\nB,x,25\n", "", heldBack + "; ! is empty…; B=25"},
		{"a sum by chance", "SKU,Qty\nA,5\n,5\nB,2\n,9\n", "", heldBack + "; ! …; B! …; ! …"},
		{"a ditto mark", "SKU,Qty\nA,5\n〃,7\nB,1\n", "", heldBack + "; 〃! …ditto mark…; B=1"},
		{"an invalid quantity", "SKU,Qty\nA,5\n,many\n", "", heldBack + "; ! …not a number"},
		{"all rows of the SKU", "SKU,Qty\nA,5\n,7\nA,1\n", "rows=add", heldBack + "; ! is empty…"},
		{"the same name", "SKU,Name,Qty\nA,Jug,5\n,Jug (shelf 2),7\n", "", heldBack + "; ! is empty…"},
		{"another product", "SKU,Name,Qty\nA,Jug,5\n,Cup,7\n,,2\n", "", "A=5; ! is empty…; ! is empty…"},
		{"another variant", "Handle,Option1 Value,SKU,Qty\ntee,S,A,5\ntee,M,,7\n", "", "A=5; ! is empty…"},
		{"no units", "SKU,Qty\nA,5\n,0\n", "", "A=5; ! is empty…"},
		{"unsellable units", "SKU,Status,Qty\nA,good,5\n,damaged,7\n", "", "A=5; ()"},
		{"unnamed subtotals", "Group,SKU,Qty\nJugs,A,5\nJugs,,5\nCups,B,1\nCups,C,2\nCups,,3\n", "", "A=5; (); B=1; C=2; ()"},
		{"only first rows are used", "SKU,Qty\nA,5\n,7\n", "rows=first", "A=5; ! is empty…"},
	})
}

// TestReservedUnitsOfAllRowsAreSubtracted checks that units that are reserved in one row can come from another row.
func TestReservedUnitsOfAllRowsAreSubtracted(t *testing.T) {
	const file = "SKU,Stock,Reserved\nA,10,1\nA,2,5\nB,0,9\nB,4,0\n"
	checkExamples(t, []example{
		{"added up", file, "rows=add", "A=6; B=0"},
		{"only first rows", file, "rows=first", "A=9; B=0"},
		{"the answer matters", "SKU,Stock,Reserved\nA,10,0\nA,0,3\n", "", "A! …; A! …; rows? [{add A has 7} {first A has 10}]"},
		{"a row without a quantity", "SKU,Stock,Reserved\nA,10,\nA,,3\n", "", "A=7"},
		{"such a row is not the first", "SKU,Stock,Reserved\nA,10,\nA,,3\n", "rows=first", "A=10"},
		{"such a row has no SKU", "SKU,Stock,Reserved\nA,10,\n,,3\n", "", "A! …may belong to it…; ! is empty…"},
		{"negative stock", "SKU,Stock,Reserved\nA,-3,2\nA,10,0\n", "rows=add", "A=5"},
		{"all locations", "SKU,Location,Stock,Reserved\nA,Main,10,0\nA,Shop,0,3\n", "locations=all", "A=7"},
		{"a restock", file, "rows=add&delivery=1", "A=12; B=4"},
	})
}

// TestSafetyStockIsAddedOnce checks the initial stock of a SKU whose available units are in several rows.
func TestSafetyStockIsAddedOnce(t *testing.T) {
	const file = "SKU,Available,Safety stock\nA,5,2\n"
	checkExamples(t, []example{
		{"added up", file + "A,3,2\n", "rows=add", `A=10,"safety_stock":2`},
		{"the options", file + "A,3,2\n", "", "A! …; A! …; rows? [{add A has 10} {first A has 7}]"},
		{"no further units", file + "A,0,2\n", "", `A=7,"safety_stock":2`},
	})
}

// TestSumOfRowsDoesNotWrapAround checks that huge quantities cannot add up to a small one.
func TestSumOfRowsDoesNotWrapAround(t *testing.T) {
	file := "SKU,Stock,Reserved\nA,10,0\n" + strings.Repeat("A,0,562949953421312\n", 1<<15) // The sum is 1<<64.
	checkExamples(t, []example{{"reserved units", file, "rows=add", "A=0"}})
}

// TestMergedRowsReportEachErrorOnce checks that an error in several rows of a SKU is not repeated.
func TestMergedRowsReportEachErrorOnce(t *testing.T) {
	f, err := readWithParameters("SKU,Qty\nA,1.5\nA,many\nA,1.5\n", "")
	if err != nil {
		t.Fatal(err)
	}
	if errs := f.Rows[0].Errors; len(errs) != 2 {
		t.Errorf("the errors are %+v, want one for each distinct cell", errs)
	}
}

// TestItemWithoutSKUIsNoTotal checks that an item without a SKU is not called a total if it equals a sum by chance.
func TestItemWithoutSKUIsNoTotal(t *testing.T) {
	const file = "Title,SKU,Qty\nJug,A,5\nCup,B,2\nKitchen,,7\n"
	checkExamples(t, []example{
		{"other items lack a SKU too", file + "Vase,,4\n", "", "A=5; B=2; ! is empty…; ! is empty…"},
		{"only totals lack a SKU", file, "", "A=5; B=2; ()"},
		{"a labeled total", "Title,SKU,Qty\nJug,A,5\nTotal jugs,,5\nVase,,4\n", "", "A=5; (); ! is empty…"},
	})
}

// TestEmptyAvailableCell checks the rows that take their quantity from the stock, because "Available" is empty.
func TestEmptyAvailableCell(t *testing.T) {
	const (
		omitsZeros = "SKU,Stock,Available\nA,5,\nB,8,6\n"
		twoStocks  = "SKU,On hand,Stock,Available\nA,5,5,\nB,8,8,6\n"
	)
	checkExamples(t, []example{
		{"reserved units", "SKU,On hand,Reserved,Available\nA,5,5,\nB,8,n/a,6\n", "", "A=0; B=6"},
		{"an empty column", "SKU,Stock,Reserved,Available\nA,5,2,\n", "", "A=3"},
		{"a placeholder", "SKU,Stock,Reserved,Available\nA,5,2,\nB,4,-,\n", "", "A=3; B=4"},
		{"unreadable reserved units", "SKU,Stock,Reserved,Available\nA,5,2,\nB,4,1.5,\nC,4,#REF!,\n", "", "A=3; B! …; C! …"},
		{"an empty and an unknown column", "SKU,Stock,Promis,Available\nA,5,2,\n", "", "A=5; doubt ignore=Promis | …"},
		{"it could mean 0", omitsZeros, "", "A=5; B=6; doubt available=Available | stock="},
		{"the stock is confirmed", omitsZeros, "columns=available=Available", "A=5; B=6"},
		{"the stock is not used", omitsZeros, "columns=stock=", "A=-; B=6"},
		{"two stock columns", twoStocks, "", "A=5; B=6; doubt available=Available | on_hand=,stock="},
		{"neither is used", twoStocks, "columns=on_hand=,stock=", "A=-; B=6"},
		{"the file writes zeros", omitsZeros + "C,2,0\n", "", "A=5; B=6; C=0"},
		{"a row added to an export", "sku,on_hand,available,booked\nA,5,,\nB,8,6,8\n", "", "A=5; B=6"},
	})
	f, err := readWithParameters(omitsZeros, "")
	if err != nil {
		t.Fatal(err)
	}
	if detail := f.Doubts[0].Warning.Detail; !strings.Contains(detail, `would use "Stock" in those rows`) {
		t.Errorf("the warning is %q, want one that names the column that is used", detail)
	}
}

// TestExampleOfSKUWithSeveralRows checks that an option does not present the quantity of one row as that of its SKU.
func TestExampleOfSKUWithSeveralRows(t *testing.T) {
	for _, file := range []string{"SKU,Stock,Available\nA,5,\nA,8,6\n", "SKU,Stock,Promis\nA,5,2\nA,8,0\n"} {
		f, err := readWithParameters(file, "rows=add")
		if err != nil {
			t.Fatal(err)
		}
		if result := f.Doubts[0].Question.Options[0].Result; !strings.HasSuffix(result, ": line 2 of A has 5") {
			t.Errorf("the first option for %q is %q, want one that names the line", file, result)
		}
	}
}

// TestAdviceNamesEachMappingOnce checks the advice for an option that repeats a part of the columns parameter.
func TestAdviceNamesEachMappingOnce(t *testing.T) {
	f, err := readWithParameters("SKU,Stock,Promis,Legati\nA,12,2,3\n", "columns=reserved=Promis")
	if err != nil {
		t.Fatal(err)
	}
	if hint := formatHint(f.Doubts[0].Warning.Hint); !strings.Contains(hint, "columns=reserved=Promis,reserved=Legati ") {
		t.Errorf("the hint is %q, want one that maps each column once", hint)
	}
}

// TestEvidenceOfReservedUnits checks the signs that raise a doubt although a column often exceeds the stock, or has a
// heading that suggests something else.
func TestEvidenceOfReservedUnits(t *testing.T) {
	const (
		oversold = "\nA,12,5\nB,8,90\n"
		parts    = "\nA,12,5\nB,8,0\n"
	)
	// buildFile returns a file in which a quarter of the non-zero cells exceed the stock, and a third of the rows
	// have the given cells.
	buildFile := func(cells string) string {
		file := "SKU,Stock,Promis\n"
		for i := range 24 {
			file += fmt.Sprintf("S-%d,%s\n", i, []string{"9,2", "7,3", "8,5", "4,6", cells, cells}[i%6])
		}
		return file
	}
	stock := strings.Repeat("S-…; ", 23) + "S-23=5"
	checkExamples(t, []example{
		{"a third column has the rest", "SKU,Stock,Promis,Web days\nA,12,5,7\nB,8,90,0\nC,9,1,8\n", "",
			"A=12; B=8; C=9; doubt ignore=Promis | …"},
		{"a third column has other numbers", "SKU,Stock,Promis,Web days\nA,12,5,7\nB,8,90,3\nC,9,1,2\n", "",
			"A=12; B=8; C=9"},
		{"many items have none", buildFile("5,0"), "", stock + "; doubt ignore=Promis | …"},
		{"every item has some", buildFile("5,1"), "", stock},
		{"a known word", "SKU,Stock,Reserved by customers" + oversold, "", "A=12; B=8; doubt …"},
		{"available with incoming units", "SKU,Stock,Available to promise" + oversold, "", "A=12; B=8; doubt …"},
		{"a known word and a place", "SKU,Stock,Committed [Main store]" + parts, "", "A=12; B=8; doubt …"},
		{"a known word and money", "SKU,Stock,Reserved value" + parts, "", "A=12; B=8"},
		{"a known word and an ID", "SKU,Stock,Reserved order ID" + oversold, "", "A=12; B=8"},
		{"a known word and flags", "SKU,Stock,Available in Spain\nA,12,1\nB,8,0\n", "", "A=12; B=8"},
	})
}

// TestQualifiedQuantityHeading checks that a heading such as "In stock [Leeds]" is offered, but not used without asking.
func TestQualifiedQuantityHeading(t *testing.T) {
	const file = "SKU,Track stock,Available for sale [Leeds],In stock [Leeds],Low stock [Leeds]\nA,Y,Y,5,2\nB,N,Y,,\n"
	checkExamples(t, []example{
		{"offered", file, "", "A=-; B=-; columns? [{stock=In stock [Leeds] 5} {ignore=In stock [Leeds] …}]"},
		{"confirmed", file, "columns=stock=In stock [Leeds]", "A=5; B=untracked"},
		{"ignored", file, "columns=ignore=In stock [Leeds]", "A=-; B=untracked"},
		{"two stores", "SKU,Available (Leeds),Available (York)\nA,5,2\n", "",
			"A=-; columns? [{available=Available (Leeds) 5} {available=Available (York) 2}]"},
		{"beside a plain heading", "SKU,Qty,Qty (on order)\nA,5,20\n", "", "A=5"},
	})
	f, err := readWithParameters(file, "")
	if err != nil {
		t.Fatal(err)
	}
	if hint := formatHint(f.Rows[0].MissingQuantityError().Hint); !strings.Contains(hint, "columns=stock=In stock [Leeds]") {
		t.Errorf("the hint is %q, want one that suggests the column", hint)
	}
}

// TestTextAboveQuantityHeading checks which text above the heading row changes the meaning of the quantity.
func TestTextAboveQuantityHeading(t *testing.T) {
	const (
		table    = "\nSKU,Name,Date,Quantity\nA,Jug,,40\n"
		heldBack = "A! is headed …[columns=stock=Quantity]; columns? …"
		doubtful = "A=40; doubt stock=Quantity"
	)
	for above, want := range map[string]string{
		",,,Berlin": doubtful, ",,,Zamówione": doubtful, "Item,,On order,": doubtful, ",Reorder report,,": doubtful,
		",,,Reorder report": doubtful, ",,,Available to order": doubtful,
		",,,On order": heldBack, ",,,Stock sold in 2026": heldBack,
		"Item,,,Reserved": heldBack, ",,,Main warehouse": "A=40", ",,,31 May": "A=40", ",,,(pcs)": "A=40",
		",,,In stock": "A=40", "Reorder report,,,": "A=40", "Printed by,,,Ann": "A=40", ",Details,,": "A=40",
		",,,Printed by:": "A=40", ",,,Acme Lamps and Shades Ltd": "A=40", "Stock,,Highlight items to reorder,": "A=40",
	} {
		checkExamples(t, []example{{above, above + table, "", want}})
	}
	checkExamples(t, []example{
		{"confirmed", ",,,On order" + table, "columns=stock=Quantity", "A=40"},
		{"a doubt is settled", ",,,Berlin" + table, "columns=stock=Quantity", "A=40"},
		{"a restock", ",,,Received" + table, "delivery=1", "A=40"},
		{"the order of a restock", ",,,Order 4711" + table, "delivery=1", doubtful},
		{"a heading on two lines", "SKU,Available\n,to order\nA,40\n", "", "A=40; doubt available=Available to order"},
		{"a subheading", "SKU,Quantity\n,on order\nA,40\n", "", "A! is headed…; columns? …"},
		{"an unused column", ",,On order\nSKU,Available,Quantity\nA,4,40\n", "", "A=4"},
	})
}

// TestTrailerRow checks that a last row with the number of rows does not become a SKU.
func TestTrailerRow(t *testing.T) {
	var long strings.Builder
	for i := range minRowsForInexactCount {
		fmt.Fprintf(&long, "S-%d,7\n", i)
	}
	checkExamples(t, []example{
		{"one word", "sku,qty\nA-1,40\nB-2,25\nTRAILER,2\n", "", "A-1=40; B-2=25; TRAILER! …a count of other rows…; sums? …"},
		{"a SKU like the others", "sku,qty\nA-1,40\nB-2,25\nC-3,2\n", "", "A-1=40; B-2=25; C-3=2"},
		{"the first row", "sku,qty\nmug,2\nA-1,40\nB-2,25\n", "", "mug=2; A-1=40; B-2=25"},
		{"a count of all lines", "sku,qty\n" + long.String() + "EOF,12\n", "sums=skip", strings.Repeat("S-…=7; ", 10) + "(EOF)"},
	})
}

// TestGroupRowsWithWrongSums checks that the group rows of a report are recognized by their resemblance to each other,
// even if the report omits some of the rows that they add up.
func TestGroupRowsWithWrongSums(t *testing.T) {
	const (
		twoGroups   = "sku,qty\nGarden tools,90\nA-1,4\nA-2,3\nSmall lamps,11\nB-1,5\nB-2,6\n"
		threeGroups = twoGroups + "Large lamps,21\nC-1,8\nC-2,13\n"
		products    = "; A-1=4; A-2=3; …; B-1=5; B-2=6"
	)
	checkExamples(t, []example{
		{"held back", threeGroups, "", "Garden tools! …may be a total…" + products + "; …; C-1=8; C-2=13; sums? …"},
		{"never skipped", threeGroups, "sums=skip",
			"Garden tools! …may be a product…" + products + "; (Large lamps); C-1=8; C-2=13"},
		{"imported", threeGroups, "sums=goods", "Garden tools=90" + products + "; Large lamps=21; C-1=8; C-2=13"},
		{"one total is no pattern", twoGroups, "sums=skip", "Garden tools=90" + products},
	})
}

// TestEmptyFirstRow checks that the columns of a sheet without headings can be mapped if it starts with an empty row.
func TestEmptyFirstRow(t *testing.T) {
	file := buildWorkbook(t, []any{}, []any{"A", 5}, []any{"B", 6})
	checkExamples(t, []example{{"by position", file, "heading=0&columns=sku=#1,on_hand=#2", "A=5; B=6"}})
}

// TestDoubts checks which unknown columns cause a doubt, and that each answer resolves it.
func TestDoubts(t *testing.T) {
	const (
		promised = "SKU,Stock,Promis,Libre\nA,12,5,7\nB,8,0,8\n"
		digital  = "sku,qty,Digital\nA,0,yes\nB,4,no\n"
	)
	var plenty strings.Builder
	for i := range minRowsForPattern {
		fmt.Fprintf(&plenty, "S-%d,100,%d\n", i, 2+i%3)
	}
	checkExamples(t, []example{
		{"parts of the stock", promised, "", "A=12; B=8; doubt ignore=Promis,ignore=Libre | reserved=Promis | available=Promis | reserved=Libre | available=Libre"},
		{"ignored", promised, "columns=ignore=Promis,ignore=Libre", "A=12; B=8"},
		{"subtracted", promised, "columns=reserved=Promis", "A=7; B=8"},
		{"used", promised, "columns=available=Libre", "A=7; B=8"},
		{"beside reserved units", "SKU,Stock,Reserved,Promis\nA,12,1,5\n", "", "A=11; doubt ignore=Promis | reserved=Reserved,reserved=Promis | …"},
		{"oversold", "SKU,Stock,Libre\nA,2,-3\nB,8,8\n", "", "A=2; B=8; doubt …"},
		{"above the stock", "SKU,Stock,Views\nA,12,5\nB,8,90\n", "", "A=12; B=8"},
		{"a restock level", "SKU,Stock,restock_level_Leeds\nA,12,5\n", "", "A=12"},
		{"returns that are not on the shelf yet", "SKU,Stock,Awaiting restock\nA,12,5\n", "", "A=12; doubt …"},
		{"prices, weights and IDs", "ID,SKU,Stock,unitPrice,Weight (kg),Reorder level,Kaina\n2,A,12,5,3,4,5.00\n", "", "A=12"},
		{"a constant and a row number", "Lp,SKU,Stock,Karton\n1,A,12,6\n2,B,8,6\n3,C,9,6\n", "", "A=12; B=8; C=9"},
		{"small numbers in every row", "SKU,Stock,Legs\n" + plenty.String(), "", strings.Repeat("S-…=100; ", 19) + "S-19=100"},
		{"the available units are known", "SKU,Available,Promis\nA,12,5\n", "", "A=12"},
		{"a restock", promised, "delivery=1", "A=12; B=8"},
		{"a flag on the rows without stock", digital, "", "A=0; B=4; doubt ignore=Digital | untracked=Digital"},
		{"the flag is confirmed", digital, "columns=untracked=Digital", "A=untracked; B=4"},
		{"the opposite flag", "sku,qty,Physical\nA,0,0\nB,4,1\n", "", "A=0; B=4; doubt ignore=Physical | tracked=Physical"},
		{"a flag on other rows too", "sku,qty,Digital\nA,0,yes\nB,4,yes\nC,4,no\n", "", "A=0; B=4; C=4"},
		{"flags that report the stock", "sku,qty,is_in_stock,Published,Discontinued\nA,0,0,no,x\nB,4,1,yes,\n", "", "A=0; B=4"},
	})
}

// TestDoubtsDespiteOtherCells checks that a few cells without a whole number do not hide a part of the stock.
func TestDoubtsDespiteOtherCells(t *testing.T) {
	const (
		heading  = "SKU,Stock,Libre\n"
		rows     = "A,12,7\nB,8,8\nC,5,0\nD,9,4\n"
		stock    = "A=12; B=8; C=5; D=9"
		doubtful = "; doubt ignore=Libre | …"
	)
	checkExamples(t, []example{
		{"goods that are sold by weight", heading + "E,2.5,1.5\nA,12,7\n", "", "E! …whole number; A=12" + doubtful},
		{"a placeholder", heading + "E,3,n/a\n" + rows, "", "E=3; " + stock + doubtful},
		{"a yes/no word", heading + rows + "E,3,no\n", "", stock + "; E=3" + doubtful},
		{"many other cells", heading + rows + "E,3,XL\nF,3,S\n", "", stock + "; E=3; F=3"},
		{"fractions in only this column", heading + rows + "E,3,1.5\n", "", stock + "; E=3"},
		{"text among flags", "sku,qty,Digital\nA,0,yes\nB,4,no\nC,4,PDF\n", "", "A=0; B=4; C=4"},
	})
}

// TestEarlierStockCausesNoDoubt checks that the stock of another day is not mistaken for a part of the stock.
func TestEarlierStockCausesNoDoubt(t *testing.T) {
	// buildFile returns 18 rows with equal numbers, followed by one row above the stock and one below it.
	buildFile := func(rowFormat string) string {
		file := "SKU,Stock,Earlier\n"
		for i := range 18 {
			file += fmt.Sprintf(rowFormat, i, 2+i%5)
		}
		return file + "A,3,5\nB,9,4\n"
	}
	stock := strings.Repeat("S-…; ", 18) + "A=3; B=9"
	unchanged := buildFile("S-%d,%d,%[2]d\n")
	checkExamples(t, []example{
		{"changes in both directions", unchanged, "", stock},
		{"never above the stock", strings.Replace(unchanged, "A,3,5", "A,3,3", 1), "", stock + "; doubt …"},
		{"reserved single items", buildFile("S-%d-%d,1,1\n"), "", stock + "; doubt …"},
	})
}

// TestTrackingMarks checks the ways in which shop systems mark the items that never sell out.
func TestTrackingMarks(t *testing.T) {
	for heading, cells := range map[string][2]string{
		"is_never_out_of_stock": {"1", "0"}, "Unlimited stock": {"x", ""}, "Track quantity": {"FALSE", "TRUE"},
		"Manage stock?": {"no", ""}, "Variant Inventory Tracker": {"", "shopify"}, "Track Inventory": {"none", "by product"},
		"Maintain Stock": {"0", "1"}, "is_stock_item": {"0", "1"},
		"stock_item.manage_stock": {"false", "true"}, "Product Type": {"Service", "Storable Product"}, "Tracked": {"no", "yes"},
	} {
		file := fmt.Sprintf("sku,qty,%s\nA,0,%s\nB,4,%s\n", heading, cells[0], cells[1])
		checkExamples(t, []example{{heading, file, "", "A=untracked; B=4"}})
	}
	const unmaintained = "sku,qty,trackInventory\nA,100,false\nB,0,false\n"
	checkExamples(t, []example{
		{"with a quantity", "sku,qty,Never out of stock\nA,10,1\nB,4,0\n", "", "A=10; B=4"},
		{"in the quantity column", "sku,qty\nA,Unlimited\nB,4\n", "", "A=untracked; B=4"},
		{"the default applies", "sku,qty,manage_stock,use_config_manage_stock\nA,0,0,1\nB,0,0,0\n", "", "A=0; B=untracked"},
		{"marked as sold out", `[{"sku":"A","qty":0,"manage_stock":false,"stock_status":"outofstock"}]`, "", "A=0"},
		{"a parent of variants", "Type,sku,qty,manage_stock\nvariable,A,,no\nsimple,B,,no\n", "", "A=-; B=untracked"},
		{"only some rows", "sku,qty,Never out of stock\nA,4,0\nA,0,1\n", "", "A=4"},
		{"all rows", unmaintained, "", "A=100; B=0"},
		{"all rows, confirmed", unmaintained, "columns=tracked=trackInventory", "A=untracked; B=untracked"},
		{"tracked shipping", "sku,qty,Tracked\nA,5,no\nB,4,yes\n", "", "A=5; B=4"},
		{"no tracking of lots", "sku,qty,Inventory tracking\nA,5,None\nB,0,None\nC,4,Lot\n", "", "A=5; B=0; C=4"},
		{"tracked shipping, sold out", "sku,qty,Tracked\nA,5,no\nB,0,no\nC,4,yes\n", "", "A=5; B=0; C=4"},
		{"a sold-out dinner service", "sku,qty,Type\nA,3,Service\nB,0,Service\nC,4,Cup\n", "", "A=3; B=0; C=4"},
		{"an empty column", "sku,qty,Variant Inventory Tracker\nA,0,\nB,0,\n", "", "A=0; B=0"},
		{"turned off", "sku,qty,Never out of stock\nA,0,1\nB,4,0\n", "columns=tracked=", "A=0; B=4"},
		{"a service with stock", "sku,qty,Type\nA,3,Service\n", "", "A=3"},
		{"backorders", "sku,qty,Backorders allowed?\nA,0,1\nB,4,0\n", "", "A=0; B=4"},
	})
}

// TestTrackingMarksAreCanceledInEveryLanguage checks that no language can mark an item as not tracked without also
// being able to contradict the mark.
func TestTrackingMarksAreCanceledInEveryLanguage(t *testing.T) {
	for _, language := range []struct {
		manageStock, no, parent string
		cancelingCells          map[string]string // The keys are headings.
	}{
		{"Manage stock", "no", "Parent", map[string]string{
			"Stock status": "Sold out", "In stock?": "no", "Type": "grouped", "Use default: Manage stock": "yes",
		}},
		{"Bestand verwalten", "nein", "Übergeordnetes Produkt", map[string]string{
			"Lagerstatus": "Nicht vorrätig", "stock_status": "Ausverkauft", "Vorrätig?": "nein", "Typ": "Variables Produkt",
			"Standard verwenden: Bestand verwalten": "ja",
		}},
		{"Gérer le stock", "non", "Produit parent", map[string]string{
			"État du stock": "Rupture de stock", "stock_status": "Épuisé", "En stock ?": "non", "Type de produit": "Groupé",
			"Utiliser la configuration : Gérer le stock": "oui",
		}},
		{"Gestionar inventario", "no", "Superior", map[string]string{
			"Estado del inventario": "Agotado", "stock_status": "Sin existencias", "¿En inventario?": "no", "Tipo": "variable",
			"Usar configuración: Gestionar inventario": "sí",
		}},
	} {
		for heading, cell := range language.cancelingCells {
			file := fmt.Sprintf("sku,qty,%s,%s\nA,0,%s,%s\nB,0,%[3]s,\n", language.manageStock, heading, language.no, cell)
			checkExamples(t, []example{{heading + ": " + cell, file, "", "A=0; B=untracked"}})
		}
		file := fmt.Sprintf("sku,qty,%s,%s\nA,5,1,\nB,,%s,A\n", language.manageStock, language.parent, language.no)
		checkExamples(t, []example{{language.parent, file, "", "A=5; B=0"}})
	}
}

// TestNoNeedlessQuestions checks files in which all answers would give the same result, or the file shows the answer.
func TestNoNeedlessQuestions(t *testing.T) {
	checkExamples(t, []example{
		{"one location", "SKU,Location,Qty\nA,Main,4\nB,Main,25\n", "", "A=4; B=25"},
		{"one location for each SKU", "SKU,Location,Qty\nA,Main,4\nB,Shop,25\n", "", "A=4; B=25"},
		{"nothing at other locations", "SKU,Location,Qty\nA,Main,4\nA,Shop,0\nA,Scrap,2\n", "", "A=4; (A)"},
		{"equal columns", "sku,Stock,Quantity\nA,4,4\n", "", "A=4"},
		{"an empty column", "sku,Stock,Quantity\nA,,4\n", "", "A=4"},
		{"unless nothing was delivered", "sku,Quantity,Delivered\nA,10,\n", "delivery=1", "the file …; columns? …"},
		{"unused columns", "sku,Stock,Quantity,Available\nA,9,8,4\n", "", "A=4"},
		{"unless a row needs them", "sku,Stock,Quantity,Available\nA,9,8,4\nB,9,2,\n", "", "the file …; columns? …"},
		{"and they differ there", "sku,Stock,Quantity,Available\nA,9,8,0\nB,2,2,\nC,5,5,4\n", "", "A=0; B=2; C=4"},
		{"flags beside available units", "sku,Available,Available quantity\nA,yes,4\nB,no,0\n", "", "A=4; B=0"},
		{"and beside the stock", "sku,Available,Available quantity,On hand,Stock\nA,yes,4,6,7\n", "", "A=4"},
		{"prices show the decimal mark", "SKU;Price;Qty\nA;24,50;1.200\nB;7,90;48\n", "", "A=1200; B=48"},
		{"unless all have three decimals", "SKU;Price;Qty\nA;24,50;12.000\n", "", "A! …; decimal? …"},
		{"one semicolon", "Book,A,Maps,14\nBook,B,\"Bread; butter\",56\nBook,C,Jam,57\n", "heading=0&columns=sku=#2,on_hand=#4", "A=14; B=56; C=57"},
	})
}

// TestAccountingNegatives checks the negative numbers of accounting programs.
func TestAccountingNegatives(t *testing.T) {
	checkExamples(t, []example{
		{"both forms", "sku\tqty\nA\t(3)\nB\t3-\nC\t(1,200.00)\nD\t3,-\nE\t3-5\n", "", "A=-3; B=-3; C=-1200; D! …not a number; E! …not a number"},
	})
}

// TestInvalidParameters checks that Read returns an error for parameters that its caller has not validated.
func TestInvalidParameters(t *testing.T) {
	checkExamples(t, []example{
		{"a negative heading row", "sku,qty\nA,5\n", "heading=-1", `the file cannot have its headings in line "-1"`},
		{"an unknown encoding", "sku,qty\nA,5\n", "encoding=morse", `the file cannot be read in the unknown encoding "morse"`},
	})
}
