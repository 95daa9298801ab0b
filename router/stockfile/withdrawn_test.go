package stockfile

import (
	"testing"
)

// TestLimitedItemsStayTracked checks the items that are marked as not tracked although the file limits their stock.
func TestLimitedItemsStayTracked(t *testing.T) {
	const (
		counted  = "sku,qty,manage_stock\nA,6,0\nB,0,0\nC,2,1\n"
		products = "ID,Type,SKU,Name,Manage stock?,Stock,Parent\n"
	)
	checkExamples(t, []example{
		{"a quantity", counted, "", "A=6; B=untracked; C=2"},
		{"confirmed", counted, "columns=tracked=manage_stock", "A=untracked; B=untracked; C=2"},
		{"already untracked", counted, "exists=A", "A=untracked; B=untracked; C=2"},
		{"all units are reserved", "sku,qty,reserved,manage_stock\nA,3,3,0\nB,1,0,1\n", "", "A=0; B=1"},
		{"another column is certain", "sku,qty,manage_stock\nA,Unlimited,\nB,3,0\nC,1,1\n", "", "A=untracked; B=3; C=1"},
		{"JSON with on_hand", `[{"sku":"A","on_hand":6,"manage_stock":false}]`, "", "A=6"},
		{"the rows of the CLI", `{"sku":"A","untracked":true,"on_hand":6}`, "", "A=untracked"},
		{"a tracked parent", products + "1,variable,P,Cap,yes,8,\n2,variation,A,Red cap,no,,P\n", "", "P=8; A=0"},
		{"a parent by ID", products + "2,variation,A,Red cap,no,,id:1\n1,variable,,Cap,yes,8,\n", "", "A=0; ! is empty…"},
		{"an untracked parent", products + "1,variable,P,Pdf,no,,\n2,variation,A,Pdf A4,no,,P\n", "", "P=-; A=untracked"},
		{"a parent in JSON", `[{"stock_quantity":8,"variants":[{"sku":"A","manage_stock":false}]}]`, "", "A=0"},
	})
}

// TestVariantsInheritTracking checks which empty tracking cells stand for the cell of the product.
func TestVariantsInheritTracking(t *testing.T) {
	checkExamples(t, []example{
		{"no quantity", "Handle,SKU,Track stock,Stock\nbag,A,N,\nbag,B,,\ncup,C,Y,3\ncup,D,,\n", "", "A=untracked; B=untracked; C=3; D=-"},
		{"its own quantity", "Handle,SKU,Track stock,Stock\nbag,A,N,\nbag,B,,0\n", "", "A=untracked; B=0"},
		{"a tracker", "Handle,SKU,Variant Inventory Tracker,Stock\nbag,A,shopify,2\nbag,B,,0\n", "", "A=2; B=untracked"},
		{"a check box", "Handle,SKU,Unlimited stock,Stock\nbag,A,x,\nbag,B,,\n", "", "A=untracked; B=-"},
		{"JSON", `[{"track_inventory":false,"variants":[{"sku":"A"},{"sku":"B","qty":0}]}]`, "", "A=untracked; B=0"},
	})
}

// TestWithdrawnItems checks the items that a file marks as not for sale.
func TestWithdrawnItems(t *testing.T) {
	const (
		drafts  = "Handle,SKU,Qty,Status\ncup,A,3,active\nhat,B,4,draft\nhat,C,5,\n"
		expired = "SKU,Qty,Expired\nA,3,no\nB,4,yes\n"
		inJSON  = `{"products":[{"status":"archived","variants":[{"sku":"A","inventory_quantity":2}]}]}`
		doubt   = "; doubt keep:Expired: yes | Expired: yes"
	)
	workbook := buildWorkbook(t, []any{"SKU", "Qty", "Published"}, []any{"A", 3, true}, []any{"B", 4, false})
	checkExamples(t, []example{
		{"drafts", drafts, "", "A=3; B=4; C=5; doubt keep:draft | draft"},
		{"skipped with their variants", drafts, "skip=draft", "A=3; (B); (C)"},
		{"kept", drafts, "skip=keep:Draft", "A=3; B=4; C=5"},
		{"another label is skipped", drafts, "skip=active", "(A); B=4; C=5; doubt keep:draft | draft"},
		{"only drafts", "SKU,Qty,Status\nA,3,Draft\n", "", "A=3; doubt keep:Draft | Draft"},
		{"no units", "SKU,Qty,Status\nA,3,active\nB,0,draft\n", "", "A=3; B=0"},
		{"untracked", "SKU,Qty,Status\nA,Unlimited,draft\n", "", "A=untracked; doubt keep:draft | draft"},
		{"a condition is not inherited", "Handle,SKU,Qty,Condition\ncup,A,3,damaged\ncup,B,4,\n", "", "(A); B=4"},
		{"a flag", expired, "", "A=3; B=4" + doubt},
		{"a flag in a restock", expired, "delivery=1", "A=3; B=4" + doubt},
		{"skipped by a flag", expired, "skip=Expired: yes", "A=3; (B)"},
		{"an ignored flag", expired, "columns=ignore=Expired", "A=3; B=4"},
		{"a flag of 0 and 1", "SKU,Qty,Expired\nA,3,0\nB,4,1\n", "", "A=3; B=3; doubt keep:Expired: 1 | Expired: 1"},
		{"expired units", "SKU,Qty,Expired\nA,3,2\nB,4,1\n", "", "A=1; B=3"},
		{"damaged", "SKU,Qty,Damaged\nA,3,x\n", "", "A=3; doubt keep:Damaged: x | Damaged: x"},
		{"not available", "SKU,Stock,Available\nA,3,no\nB,4,yes\n", "", "A=3; B=4; doubt keep:Available: no | Available: no"},
		{"a draft by parent", "SKU,Qty,Published,Parent\nP,,-1,\nA,3,,P\n", "", "P=-; A=3; doubt keep:Published: -1 | Published: -1"},
		{"a published variant of a draft", "SKU,Qty,Published,Parent\nP,,-1,\nA,3,1,P\nB,4,1,\n", "skip=Published: -1", "(P); (A); B=4"},
		{"a draft beside its sibling", "Handle,SKU,Qty,Status\nhat,A,4,draft\nhat,B,5,active\n", "skip=draft", "(A); B=5"},
		{"an active variant in JSON", `[{"status":"draft","variants":[{"sku":"A","qty":2,"status":"active"}]}]`, "skip=draft", "(A)"},
		{"JSON", inJSON, "", "A=2; doubt keep:archived | archived"},
		{"skipped in JSON", inJSON, "skip=archived", "(A)"},
		{"a workbook", workbook, "", "A=3; B=4; doubt keep:Published: FALSE | Published: FALSE"},
	})

	f, err := readWithParameters(drafts, "skip=Showroom")
	if err != nil {
		t.Fatal(err)
	}
	const hint = " [skip=Showroom,keep:draft skip=Showroom,draft]"
	if w := f.Rows[2].AddedUnitsWarnings; len(w) != 1 || formatHint(w[0].Hint) != hint || f.Rows[0].AddedUnitsWarnings != nil {
		t.Errorf("the warning of the draft's variant is %+v, want one for drafts only with the hint%s", w, hint)
	}
}
