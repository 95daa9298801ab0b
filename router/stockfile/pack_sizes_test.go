package stockfile

import (
	"slices"
	"testing"

	"stockade/router/api"
)

const drinks = "SKU,Quantity,Unit,Price,In stock\ncola,330,ml,1.20,12\nwater,1,l,0.80,40\neggs,6,pcs,2.10,3\n"

func TestPackSizes(t *testing.T) {
	checkExamples(t, []example{
		{"a unit to the right", drinks, "", "cola=330; water=1; eggs=6; doubt stock=Quantity | stock=In stock"},
		{"it is confirmed", drinks, "columns=stock=Quantity", "cola=330; water=1; eggs=6"},
		{"the other column is chosen", drinks, "columns=stock=In stock", "cola=12; water=40; eggs=3"},
		{"a restock", "SKU,Qty,UoM\nA,330,ML\n", "delivery=1", "A=330; doubt stock=Qty"},
		{"a unit to the left", "Artikelnummer;Einheit;Menge\nA;g;500\n", "", "A=500; doubt stock=Menge"},
		{"grams", "SKU,Quantity,Measurement\nA,500,g\n", "", "A=500; doubt stock=Quantity"},
		{"JSON", `[{"sku":"A","quantity":12,"unit":"fl. oz."}]`, "", "A=12; doubt stock=quantity"},
		{"a workbook", buildWorkbook(t, []any{"SKU", "Qty", nil, "Name"}, []any{"A", 330, "ml", "Cola"}), "", "A=330; doubt stock=Qty"},
		{"pieces", "SKU,Qty,Unit\nA,5,pcs\nB,7,each\nC,9,kg\n", "", "A=5; B=7; C=9"},
		{"a heading that names stock", "SKU,Stock,Unit\nA,5,kg\n", "", "A=5"},
		{"a heading that names both", "SKU,Stock quantity,Unit\nA,5,kg\n", "", "A=5"},
		{"clothing sizes", "SKU,Qty,Size\nA,5,L\nB,7,L\n", "", "A=5; B=7"},
		{"the unit of a weight", "SKU,Qty,Weight unit\nA,5,kg\n", "", "A=5"},
		{"the unit of the number before it", "SKU,Size,Unit,Qty\nA,330,ml,5\n", "", "A=5"},
		{"sizes with their units", "SKU,Qty,Content\nA,5,330 ml\n", "", "A=5"},
		{"an unused quantity", "SKU,Quantity,Unit,Available\nA,330,ml,5\n", "", "A=5"},
	})
}

// TestPackSizeOfMappedColumn checks that a client with a saved mapping can ask the same question about this file.
func TestPackSizeOfMappedColumn(t *testing.T) {
	detected, err := readWithParameters(drinks, "")
	if err != nil {
		t.Fatal(err)
	}
	mapped, err := readWithParameters(drinks, "columns=stock=Quantity")
	if err != nil {
		t.Fatal(err)
	}
	isConfirmation := func(p api.ImportPart) bool {
		return p.Reason == detected.Doubts[0].Question.Reason && len(p.Options) == 1
	}
	if !slices.ContainsFunc(mapped.Reading.Parts, isConfirmation) {
		t.Errorf("the reading is %+v, want a part that offers a confirmation", mapped.Reading.Parts)
	}
}
