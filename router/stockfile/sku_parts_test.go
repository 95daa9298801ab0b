package stockfile

import "testing"

// TestSKUFromSeveralColumns checks that the parts are joined in the order of the parameter, and that each part is validated.
func TestSKUFromSeveralColumns(t *testing.T) {
	const joined = "columns=sku=Store,sku=Item"
	const stores = "Item,Store,Qty\nmug,S1,5\nmug,S2,7\n"
	workbook := buildWorkbook(t, []any{"Store", "Item", "Qty"}, []any{12, "mug", 5}, []any{13, "mug", 7})
	checkExamples(t, []example{
		{"the store first", stores, joined, "S1:mug=5; S2:mug=7"},
		{"the store last", stores, "columns=sku=Item,sku=Store", "mug:S1=5; mug:S2=7"},
		{"three parts", "S1,tee,M,5\nS1,tee,L,5\n", "heading=0&columns=sku=#1,sku=#2,sku=#3,on_hand=#4", "S1:tee:M=5; S1:tee:L=5"},
		{"equal columns", "Store,Item,Qty\n1,1,5\n", joined, "1:1=5"},
		{"one column twice", "Item,Qty\nmug,5\n", "columns=sku=Item,sku=#1", "mug=5"},
		{"a workbook", workbook, joined, "12:mug=5; 13:mug=7"},
		{"JSON", `[{"store":12,"item":"mug","qty":5},{"item":"cup","qty":1}]`, joined, "12:mug=5; ! is empty, but is a part of the SKU…"},
		{"an empty store", stores + "cup,,4\n", joined, "S1:mug=5; S2:mug=7; ! is empty, but is a part of the SKU…"},
		{"an empty item", stores + ",S3,4\n", joined, "S1:mug=5; S2:mug=7; ! is empty: enter the SKU…"},
		{"an omitted item", stores + ",S2,4\n", joined, "S1:mug=5; S2:mug! …line 4 has a quantity without a SKU…; ! is empty…"},
		{"a ditto mark", stores + "cup,〃,4\n", joined, "S1:mug=5; S2:mug=7; 〃:cup! …ditto mark…"},
		{"error values", "Store,Item,Qty\n#REF!,mug,5\n'01,#REF!,6\n'None,mug,7\n", joined, "#REF!:mug! …error value…; 01:#REF!! …error value…; None:mug=7"},
		{"totals", "Store,Item,Qty\nS1,mug,5\nS1,cup,7\nS1,Total,12\nTotal,mug,5\n", joined, "S1:mug=5; S1:cup=7; (S1:Total); (Total:mug)"},
		{"an unsellable location", stores + "mug,Damaged,4\n", joined, "S1:mug=5; S2:mug=7; (Damaged:mug)"},
		{"a part that is no location", "Style,Size,Qty\nBroken heart,M,5\n", "columns=sku=Style,sku=Size", "Broken heart:M=5"},
		{"lots", stores + "mug,S2,1\n", joined + "&rows=add", "S1:mug=5; S2:mug=8"},
	})
}

// TestFileWithStoresOffersJoinedSKUs checks that the hint keeps the other mappings.
func TestFileWithStoresOffersJoinedSKUs(t *testing.T) {
	const file = "Indeks,Sklep,Stan\nmug,S1,5\nmug,S2,7\n"
	const offered = "columns=sku=Sklep,sku=Indeks,on_hand=Stan"
	checkExamples(t, []example{
		{"the offer", file, "columns=sku=Indeks,place=Sklep,on_hand=Stan", "the file lists stock by location… [" + offered + "]; rows? …"},
		{"its result", file, offered, "S1:mug=5; S2:mug=7"},
	})
}
