package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

// warningCodes returns the code and the column of each warning, and "?" for each doubt.
func warningCodes(s api.ImportSummary) string {
	var codes []string
	for _, warning := range s.Warnings {
		codes = append(codes, warning.Code+":"+warning.Column)
	}
	for _, part := range s.Reading.Parts {
		if part.Doubtful {
			codes = append(codes, "?")
		}
	}
	return strings.Join(codes, " ")
}

// TestImportAsksAboutDoubts checks that a row that is rejected for a doubt comes with the question, and that a doubt about
// unused quantities is dropped.
func TestImportAsksAboutDoubts(t *testing.T) {
	const file = "SKU,Stock,Promis\nwine,12,5\nbread,-2,0\n"
	h := newHarness(t)
	s := h.importFile("", file)
	if warningCodes(s) != "shortfall: ?" || s.Units != 0 || s.Short != 2 || !strings.Contains(s.Reasons[0].Detail, "possible-deduction") {
		t.Fatalf("the import returned %+v, want no units, a shortfall of 2, a rejection and a question", s)
	}
	h.importFile("columns="+s.Reasons[0].Hint.Options[0].Value, file)
	if s := h.importFile("existing=policy", file); warningCodes(s) != "" || s.Same != 2 {
		t.Errorf("the second import returned %+v, want 2 unchanged rows without a warning", s)
	}
}

// TestImportWarnsAboutAlteredSKUsAndPackSizes checks that a warning about a SKU ends once the SKU exists.
func TestImportWarnsAboutAlteredSKUsAndPackSizes(t *testing.T) {
	const file = "SKU,Quantity,Unit\nG&amp;T,330,ml\n"
	h := newHarness(t)
	if s := h.importFile("", file); warningCodes(s) != "?" || s.Refused != 1 {
		t.Errorf("the import returned %+v, want a rejection with a doubt about the quantity", s)
	}
	s := h.importFile("columns=stock=Quantity", file)
	if warningCodes(s) != "possibly-altered-sku:" || !strings.HasPrefix(s.Warnings[0].Detail, `1 SKU ("G&amp;T")`) {
		t.Errorf("the import returned %+v, want a warning that names the SKU", s)
	}
	if s := h.importFile("existing=policy", file); warningCodes(s) != "" || s.Same != 1 {
		t.Errorf("the second import returned %+v, want an unchanged row without a warning", s)
	}
}

// TestNightlyCountBelowPlaceName checks that unknown text above the quantity heading does not stop a count, and that
// it causes a warning only if the quantity is used.
func TestNightlyCountBelowPlaceName(t *testing.T) {
	const file = ",Berlin\nSKU,On hand\ntea,7\n"
	h := newHarness(t)
	h.createSKU("tea", 10)
	if s := h.importFile("existing=policy", file); warningCodes(s) != "" || s.Same != 1 {
		t.Errorf("the policy import returned %+v, want an unchanged row without a warning", s)
	}
	s := h.importFile("existing=count&booked=now", file)
	if warningCodes(s) != "possibly-not-stock:On hand ?" || h.stockLevels("tea").OnHand != 7 {
		t.Errorf("the count returned %+v, want 7 units, a warning and a doubt", s)
	}
}

// TestNightlyImportWithTrackingColumn repeats an import that marks a tracked SKU as untracked. No row may be rejected.
func TestNightlyImportWithTrackingColumn(t *testing.T) {
	const query = "existing=policy,count&booked=now&allow=count-creates-sku"
	const file = "sku,On hand,Runs low at,Never out of stock\nlamp,4,1,no\nebook,10,2,yes\nvoucher,0,2,yes\n"
	h := newHarness(t)
	h.importFile(query, "sku,On hand,Runs low at\nlamp,4,1\nebook,10,2\n")
	s := h.importFile(query, strings.Replace(file, "ebook,10", "ebook,0", 1))
	const want = "still-tracked:Never out of stock untracked:Never out of stock"
	if importCounts(&s) != [5]int{1, 1, 1, 0, 0} || warningCodes(s) != want || h.stockLevels("ebook").OnHand != 0 {
		t.Errorf("the import returned %+v, want a count of ebook, a new SKU, and the warnings %s", s, want)
	}
	var voucher api.SKU
	h.do("GET", "/v1/skus/voucher", "").decode(&voucher)
	if api.IsTracked(voucher.Tracked) {
		t.Errorf("the new SKU is %+v, want it untracked", voucher)
	}
	for _, query := range []string{query, "delivery=7&allow=may-be-counted"} {
		if s := h.importFile(query, file); s.Refused != 0 {
			t.Errorf("the next import with %s rejected rows: %+v", query, s.Reasons)
		}
	}
}

// TestImportOfEditedAvailable checks that an edit of the column that an import ignores rejects its row.
func TestImportOfEditedAvailable(t *testing.T) {
	h := newHarness(t)
	h.createSKU("tea", 10)
	const headings = "sku,available,on_hand,booked,exported_available,exported_on_hand\n"
	for row, wantRejected := range map[string]int{
		"tea,3,10,10,8,10": 1,
		"tea,99,10,10,,":   1,
		"tea,8,10,10,8,10": 0, // Two units were reserved at the time of the export.
		"tea,8,5,10,8,10":  0,
		"tea,5,7,10,8,10":  0, // Both columns were edited, so the count applies.
		"tea,5,7,10,8,":    0,
	} {
		if s := h.importFile(asCount+"&dry_run=1", headings+row); s.Refused != wantRejected {
			t.Errorf("the row %s returned %+v, want %d rejected rows", row, s, wantRejected)
		}
	}
}

// TestImportAsksForQuantityOnlyIfNeeded checks that an update of policies does not ask which column is the quantity.
func TestImportAsksForQuantityOnlyIfNeeded(t *testing.T) {
	h := newHarness(t)
	h.createSKU("tea", 10)
	for sku, want := range map[string]bool{"tea": false, "new": true} {
		s := h.importFile("existing=policy", "SKU,Max per buyer,In stock [Leeds]\n"+sku+",2,5\n")
		if asks := slices.ContainsFunc(s.Reading.Parts, func(p api.ImportPart) bool { return p.Asked }); asks != want {
			t.Errorf("the import of %s asks a question: %t, want %t", sku, asks, want)
		}
	}
}

// TestImportOfPoliciesAndCountsAsksForQuantity checks that the question remains if the import has dropped the counts.
func TestImportOfPoliciesAndCountsAsksForQuantity(t *testing.T) {
	h := newHarness(t)
	h.createSKU("tea", 10)
	s := h.importFile("existing=policy,count&booked=now", "SKU,Max per buyer,In stock [Leeds]\ntea,2,5\n")
	if !slices.ContainsFunc(s.Reading.Parts, func(p api.ImportPart) bool { return p.Asked }) {
		t.Errorf("the import returned %+v, want a question about the quantity column", s)
	}
}

// TestNightlyImportOfUntrackedSKUWithQuantity checks that a quantity keeps a new SKU tracked, but does not reject the
// row of a SKU that is already untracked.
func TestNightlyImportOfUntrackedSKUWithQuantity(t *testing.T) {
	const file = "SKU,On hand,Manage stock\nebook,9,no\nlamp,4,no\ntea,7,yes\n"
	h := newHarness(t)
	h.do("PUT", "/v1/skus/ebook", `{"tracked":false}`).wantStatus(http.StatusCreated)
	s := h.importFile(asCount+"&allow=count-creates-sku", file)
	if warningCodes(s) != "still-tracked:Manage stock" || s.Refused != 0 || h.stockLevels("lamp").OnHand != 4 {
		t.Errorf("the import returned %+v, want 4 lamps, a warning and no rejected row", s)
	}
}

// TestImportWarnsAboutUnappliedQuantities corrects a mistyped count in the ways that do not change the stock.
func TestImportWarnsAboutUnappliedQuantities(t *testing.T) {
	h := newHarness(t)
	h.createSKU("tea", 100)
	export := string(h.do("GET", "/v1/skus?prefix=tea", "", "Accept: text/csv").wantStatus(http.StatusOK).body)
	exportedAt := h.moment()
	edited := func(cells string) string { return strings.Replace(export, "tea,100,100,", "tea,"+cells+",", 1) }
	for _, step := range []struct {
		query, file, warning string
		onHand               int64
	}{
		{"existing=count", export, "", 100},
		{"delivery=1", export, "No units were added", 100},
		{"delivery=1&columns=stock=available", edited("100,5"), "No units were added", 100},
		{asCount, edited("100,1000"), "", 1000},
		{asCount, edited("100,1000"), "", 1000},
		{"existing=count", export, "unedited rows", 1000},
		{"existing=policy", export, "", 1000},
		{"existing=count&booked=now", "sku,on_hand\ntea,80\n", "", 80},
		{"existing=count&counted_at=" + exportedAt, edited("100,90"), "newer counts", 80},
		{"delivery=2&columns=stock=on_hand", edited("100,5"), "", 85},
		{"delivery=3&columns=exported_on_hand=", export, "", 185},
		{"delivery=4&rows=add", "sku,on_hand,exported_on_hand\ntea,100,100\ntea,5,100\n", "", 190},
	} {
		h.shards.AdvanceTime(5000)
		if strings.HasPrefix(step.query, "delivery") { // An undated delivery after a count meets an objection.
			step.query += "&happened_at=" + h.moment()
		}
		s := h.importFile(step.query, step.file)
		isExpected := len(s.Warnings) == 0
		if step.warning != "" {
			isExpected = warningCodes(s) == "quantity-not-applied:" &&
				strings.HasPrefix(s.Warnings[0].Detail, `1 SKU ("tea"): `) && strings.Contains(s.Warnings[0].Detail, step.warning)
		}
		if onHand := h.stockLevels("tea").OnHand; !isExpected || s.Refused != 0 || onHand != step.onHand {
			t.Errorf("%s left %d units with the warnings %+v and the reasons %+v, want %d units and the warning %q",
				step.query, onHand, s.Warnings, s.Reasons, step.onHand, step.warning)
		}
	}
}

// TestTrackingMessagesNameTheirSKUs checks files in which only some marks of items as not tracked are followed.
func TestTrackingMessagesNameTheirSKUs(t *testing.T) {
	h := newHarness(t)
	s := h.importFile("", "SKU,Qty,Manage stock\ncap,3,yes\ngift,0,no\ncard,,no\nodd,4,no\n")
	if len(s.Warnings) != 2 || !strings.HasPrefix(s.Warnings[0].Detail, `2 SKUs ("gift", "card"): `) ||
		!strings.HasPrefix(s.Warnings[1].Detail, `1 SKU ("odd"): `) {
		t.Errorf("the warnings are %+v, want one for gift and card, and one for odd", s.Warnings)
	}
	s = h.importFile("", "sku,quantity,tracked\nlamp,500,yes\npostage,,no\nvase,5,no\n")
	if len(s.Reasons) != 1 || !strings.Contains(s.Reasons[0].Detail, `also marks "vase", which has stock`) {
		t.Errorf("the reasons are %+v, want one that names vase as the cause", s.Reasons)
	}
}

// TestGroupedReasonAttributesItsValues checks that a summary does not present the values of one row as those of all.
func TestGroupedReasonAttributesItsValues(t *testing.T) {
	h := newHarness(t)
	h.importFile("delivery=7", "sku,qty\ncap,1\njug,1\n")
	for rows, want := range map[string]string{
		"cap,10\n":        "SKU cap was already restocked",
		"cap,10\njug,2\n": "For example, line 2: SKU cap was already restocked",
	} {
		if s := h.importFile("delivery=7", "sku,qty\n"+rows); len(s.Reasons) != 1 || !strings.HasPrefix(s.Reasons[0].Detail, want) {
			t.Errorf("the reasons for %q are %+v, want one that starts with %q", rows, s.Reasons, want)
		}
	}
}

// TestImportAdviceIsSafeToFollow checks the advice that leads to wrong stock if it omits a case. Counts that are entered
// in a later export would put the units on sale that have shipped in between.
func TestImportAdviceIsSafeToFollow(t *testing.T) {
	h := newHarness(t)
	h.importFile(asDelivery, "sku,qty\nmug,6\n")
	for _, test := range []struct{ query, file, want, unwanted string }{
		{"", "sku,qty\nmug,5\n", "remove the rows of any SKUs that it has already created", "the file as a restock"},
		{"existing=count", "sku,on_hand\nmug,5\n", "Give the time of the count", "export"},
		{asCount, "sku,qty\nmug,5\n", "If it includes the reserved and sold units", "To use it"},
		{asDelivery, "sku,qty\nmug,5\n", "undo its import and import this file again", "the difference"},
	} {
		detail := h.importFile(test.query, test.file).Reasons[0].Detail
		if !strings.Contains(detail, test.want) || strings.Contains(detail, test.unwanted) {
			t.Errorf("the import with %q advises %q, want %q and not %q", test.query, detail, test.want, test.unwanted)
		}
	}
}
