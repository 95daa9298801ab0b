package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/router/imports"
	"stockade/router/stockfile"
)

// outcomesOf describes each result of an import as its outcome, or as the code of its rejection.
func outcomesOf(results []api.ImportResult) string {
	var outcomes []string
	for _, r := range results {
		if r.Outcome == api.ImportRefused {
			outcomes = append(outcomes, r.Problem.Code)
		} else {
			outcomes = append(outcomes, string(r.Outcome))
		}
	}
	return strings.Join(outcomes, " ")
}

// importRows imports a stock file, and returns the result of each row.
func (h *harness) importRows(query, file string) (results []api.ImportResult) {
	h.t.Helper()
	lines := json.NewDecoder(bytes.NewReader(h.do("POST", "/v1/skus/import?"+query, file).wantStatus(http.StatusOK).body))
	for lines.More() {
		var result api.ImportResult
		if err := lines.Decode(&result); err != nil {
			h.t.Fatal(err)
		}
		results = append(results, result)
	}
	return results
}

// importAsBatch is importRows in the way of the CLI for a large file: it parses the file locally, and sends the rows as JSON.
func (h *harness) importAsBatch(query, file string) []api.ImportResult {
	h.t.Helper()
	parameters, _ := url.ParseQuery(query)
	im, _ := imports.New(parameters.Get)
	if err := im.Read(strings.NewReader(file), parameters.Get, stockfile.Options{}); err != nil {
		h.t.Fatal(err)
	}
	for _, name := range []string{"columns", "skip", "encoding"} {
		parameters.Del(name)
	}
	if columns := im.ColumnsOfBatch(); columns != "" {
		parameters.Set("columns", columns)
	}
	results := make([]api.ImportResult, len(im.File.Rows))
	for i, row := range im.File.Rows {
		var isRejected bool
		line := string(row.AppendJSON(nil, im.RecordsInventoryCounts))
		results[i], isRejected = im.ResultIfSkippedOrInvalid(i)
		if !isRejected && im.NeedsPlannedResult(i) {
			results[i], isRejected = im.ResultIfPlanIsRejected(i, &h.importRows(parameters.Encode()+"&dry_run=1", line)[0])
		}
		if !isRejected {
			results[i] = im.MapRemoteResult(i, h.importRows(parameters.Encode(), line)[0])
		}
	}
	return results
}

// inBothWays runs a test with uploads, and again with batches.
func inBothWays(t *testing.T, test func(t *testing.T, h *harness, send func(query, file string) string)) {
	for name, send := range map[string]func(*harness, string, string) []api.ImportResult{
		"upload": (*harness).importRows, "batch": (*harness).importAsBatch,
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			test(t, h, func(query, file string) string {
				return outcomesOf(send(h, strings.ReplaceAll(query, "NOW", h.moment()), file))
			})
		})
	}
}

// countNow is the query of a count for inBothWays.
const countNow = "existing=count&counted_at=NOW"

// importStep is an import, with the outcomes of its rows and the mugs that are then on hand.
type importStep struct {
	name, query, file, want string
	mugs                    int64
}

func checkImportSteps(t *testing.T, setUp func(*harness), steps []importStep) {
	inBothWays(t, func(t *testing.T, h *harness, send func(query, file string) string) {
		setUp(h)
		for _, step := range steps {
			if got := send(step.query, step.file); got != step.want {
				t.Errorf("%s: the outcomes are %q, want %q", step.name, got, step.want)
			}
			h.wantMugsOnHand(step.name, step.mugs)
		}
	})
}

func TestEmptyCount(t *testing.T) {
	const file = "SKU,On hand\nmug,\npostage,\npair,\n"
	setUp := func(h *harness) {
		h.do("PUT", "/v1/skus/postage", `{"tracked":false}`).wantStatus(http.StatusCreated)
		h.do("PUT", "/v1/skus/pair", `{"components":[{"sku":"mug","quantity":2}]}`).wantStatus(http.StatusCreated)
	}
	checkImportSteps(t, setUp, []importStep{
		{"no parameter", countNow, file, "invalid-request same same", 10},
		{"JSON without quantities", countNow, `{"sku":"mug"}`, "invalid-request", 10},
		{"skip", countNow + "&empty=skip", file, "skipped skipped skipped", 10},
		{"Shopify", countNow + "&empty=zero", "SKU,On hand (current),On hand (new)\nmug,10,\n", "same", 10},
		{"an export", countNow + "&empty=zero", "sku,on_hand,exported_on_hand\nmug,,10\n", "same", 10},
		{"zero", countNow + "&empty=zero", file, "changed same same", 0},
	})
}

// TestCountSubtractsForeignReservations has 4 committed mugs and 1 in a cart, which the file's source cannot know.
func TestCountSubtractsForeignReservations(t *testing.T) {
	setUp := func(h *harness) {
		h.sellFourMugs()
		h.holdUnits("mug", 1)
	}
	checkImportSteps(t, setUp, []importStep{
		{"only known orders", countNow + "&shipped=none", "SKU,On hand,Committed\nmug,50,4\n", "changed", 50},
		{"fewer orders", countNow, "SKU,On hand,Committed\nmug,51,1\n", "changed", 51},
		{"further orders", countNow, "SKU,On hand,Committed\nmug,50,10\n", "changed", 44},
		{"beside available units", countNow, "SKU,Available,Committed,On hand (current),On hand (new)\nmug,40,10,50,60\n", "changed", 54},
		{"after a shipment", countNow + "&recount_shipped=all", "SKU,On hand,Committed\nmug,50,10\n", "changed", 40},
	})
}

func TestLaterSalesDoNotHideForeignReservations(t *testing.T) {
	h := newHarness(t)
	afterFirstSale := h.sellFourMugs()
	h.importFile("existing=count&shipped=none&counted_at="+afterFirstSale.String(), "SKU,On hand,Committed\nmug,50,4\n")
	h.wantMugsOnHand("after a count with 1 known and 3 foreign units", 47)
}

func TestDoubtsRejectOnlyAddedUnits(t *testing.T) {
	const promised = "SKU,On hand,Spoken for\nmug,%\ndemo,20,0\n"
	checkImportSteps(t, func(*harness) {}, []importStep{
		{"a new SKU", "", "SKU,Quantity,Expired\njam,40,no\ntea,60,yes\n", "created invalid-request", 10},
		{"a delivery", "delivery=D", "SKU,Quantity,Expired\nmug,5,yes\n", "invalid-request", 10},
		{"a higher count", countNow, "SKU,On hand,Expired\nmug,12,yes\n", "invalid-request", 10},
		{"a lower count", countNow, "SKU,On hand,Expired\nmug,8,yes\n", "changed", 8},
		{"an answer", countNow + "&skip=keep:Expired:+yes", "SKU,On hand,Expired\nmug,12,yes\n", "changed", 12},
		{"an unknown column", countNow, strings.Replace(promised, "%", "50,10", 1), "invalid-request changed", 12},
		{"a mapped column", countNow + "&columns=reserved=Spoken+for", strings.Replace(promised, "%", "50,10", 1), "changed same", 40},
	})
}

func TestLowerCountWarnsAboutDoubt(t *testing.T) {
	h := newHarness(t)
	for range 2 { // The second count keeps the stock.
		s := h.importFile("existing=count&counted_at="+h.moment(), "SKU,On hand,Expired\nmug,9,yes\n")
		if s.Refused != 0 || len(s.Warnings) != 1 || s.Warnings[0].Code != api.ImportWarningPossiblyNotForSale {
			t.Errorf("the count returned %+v, want the doubt as a warning", s)
		}
	}
}

func TestInvalidNameRejectsOnlyRowsThatStoreIt(t *testing.T) {
	const file = "SKU,Name,On hand\nmug,Gr\xFCn,7\n"
	checkImportSteps(t, func(*harness) {}, []importStep{
		{"a new SKU", "", strings.Replace(file, "mug", "cap", 1), "invalid-request", 10},
		{"a policy update", "existing=policy", file, "invalid-request", 10},
		{"a count", countNow, file, "changed", 7},
	})
}

func TestUnknownAndSimilarSKUs(t *testing.T) {
	checkImportSteps(t, func(h *harness) { h.createSKU("000417", 10) }, []importStep{
		{"a typo", countNow, "sku,on_hand\nmgu,7\n", "count-creates-sku", 10},
		{"a feed", countNow + "&allow=count-creates-sku", "sku,on_hand\ncap,7\nMUG,7\n417,7\n", "created similar-sku similar-sku", 10},
		{"initial stock", "", "sku,on_hand\nMug,7\n0417,7\n", "similar-sku similar-sku", 10},
		{"a delivery", "delivery=D", "sku,on_hand\nMug,7\n", "similar-sku", 10},
		{"an override", "allow=similar-sku", "sku,on_hand\nMug,7\n", "created", 10},
	})
	h := newHarness(t)
	if got, want := outcomesOf(h.importRows("existing=policy", "sku,on_hand\nmug,10\nMUG,7\n")), "same created"; got != want {
		t.Errorf("a file that names both spellings has the outcomes %q, want %q", got, want)
	}
}

func TestSearchForSimilarSKUsDoesNotListTheCatalog(t *testing.T) {
	h := newCatalogHarness(t)
	rows := h.countListedSKUs(func() {
		if got, want := outcomesOf(h.importRows("", "sku,on_hand\nCAP-7,1\nhat,1\n")), "similar-sku created"; got != want {
			t.Errorf("the import has the outcomes %q, want %q", got, want)
		}
	})
	if rows > costCatalogSize/15 {
		t.Errorf("the import listed %d of %d SKUs, want only those that may be similar", rows, costCatalogSize)
	}
}

func TestCountReportsAndZeroesMissingSKUs(t *testing.T) {
	h := newHarness(t)
	for _, sku := range []string{"erp-counted", "erp-missing", "erp-rejected", "erp-skipped"} {
		h.createSKU(sku, 5)
	}
	h.do("PUT", "/v1/skus/erp-postage", `{"tracked":false}`).wantStatus(http.StatusCreated)
	h.do("PUT", "/v1/skus/erp-pair", `{"components":[{"sku":"mug","quantity":2}]}`).wantStatus(http.StatusCreated)
	query := "existing=count&prefix=erp-&counted_at=" + h.moment()
	h.createSKU("erp-newer", 5)
	const file = "sku,on_hand,location\nerp-counted,4,Main\nerp-rejected,many,Main\nerp-skipped,3,Scrap\n"
	wantOnHand := func(when string, want map[string]int64) {
		for sku, units := range want {
			if got := h.stockLevels(sku).OnHand; got != units {
				t.Errorf("%s: %s has %d on hand, want %d", when, sku, got, units)
			}
		}
	}

	if s := h.importFile(query, file); s.Omitted == nil || *s.Omitted != 1 {
		t.Errorf("the count returned %+v, want 1 omitted SKU", s)
	}
	if s := h.importFile(query+"&missing=zero&dry_run=1", file+"erp-misisng,5,Main\n"); s.Refused != 2 || s.Changed != 1 {
		t.Errorf("a count with a typo returned %+v, want 2 rejections, and a change of the omitted SKU", s)
	}
	wantOnHand("before the option applies", map[string]int64{"erp-missing": 5})

	preview := h.importFile(query+"&missing=zero&dry_run=1", file)
	done := h.importFile(query+"&missing=zero&plan="+preview.Plan, file)
	wantOnHand("after the count", map[string]int64{"erp-counted": 4, "erp-missing": 0, "erp-rejected": 5, "erp-skipped": 5, "erp-newer": 5, "mug": 10})
	h.undoBulk(api.BulkResult{ID: done.ID})
	wantOnHand("after the undo", map[string]int64{"erp-missing": 5})
	h.do("POST", "/v1/skus/import?existing=count&booked=now&missing=zero", file).wantStatus(http.StatusBadRequest)
}

// TestEditedExport edits the export of 10 mugs, of which 4 are sold.
func TestEditedExport(t *testing.T) {
	inBothWays(t, func(t *testing.T, h *harness, send func(query, file string) string) {
		h.sellFourMugs()
		export := string(h.do("GET", "/v1/skus?prefix=mug", "", "Accept: text/csv").wantStatus(http.StatusOK).body)
		edited := func(cells string) string { return strings.Replace(export, "mug,6,10,10,0,", cells+",", 1) }
		check := func(name, query, file, want string) {
			if got := send(query, file); got != want {
				t.Errorf("%s: the outcome is %q, want %q", name, got, want)
			}
		}
		check("a count without a time", "existing=count&shipped=none", edited("mug,6,9,10,0"), "invalid-request")
		check("a policy in a count", countNow+"&shipped=none", edited("mug,6,9,10,2"), "invalid-request")
		check("a count in a policy update", "existing=policy", edited("mug,6,9,10,2"), "invalid-request")
		check("a renamed column", "existing=policy", strings.Replace(edited("mug,6,9,10,0"), ",on_hand,", ",counted,", 1), "invalid-request")
		check("available units", countNow+"&shipped=none", edited("mug,3,10,10,0"), "invalid-request")
		h.wantMugsOnHand("after the dropped edits", 10)

		for cells, want := range map[string]int64{"copy,6,10": 6, "counted,6,12": 12, "offered,8,10": 8} {
			check("a copied row", "existing=policy", edited(cells+",10,0"), "created")
			if sku, _, _ := strings.Cut(cells, ","); h.stockLevels(sku).OnHand != want {
				t.Errorf("the copied row %s has %d on hand, want %d", cells, h.stockLevels(sku).OnHand, want)
			}
		}

		h.do("PATCH", "/v1/skus/mug", `{"safety_stock":3}`).wantStatus(http.StatusOK)
		check("a later change", "existing=policy", export, "same")
		check("a count after a later change", countNow+"&shipped=none", edited("mug,6,9,10,0"), "changed")
		if got := h.stockLevels("mug"); got.SafetyStock != 3 || got.OnHand != 9 {
			t.Errorf("the stock is %+v, want 9 on hand and a safety stock of 3", got)
		}
	})
}

func TestDeliveryIsAddedOnceInAnyCase(t *testing.T) {
	const file = "sku,qty\nmug,20\n"
	h := newHarness(t)
	restock := func(reference string) *testResponse {
		return h.do("POST", "/v1/skus/mug/restock", `{"quantity":20,"reference":"`+reference+`"}`, "Idempotency-Key: "+reference)
	}
	first := h.importForUndo("delivery=dn-100", file)
	for _, reference := range []string{"dn-100", "DN-100", "Dn-100"} {
		if s := h.importFile("delivery="+reference, file); s.Same != 1 || s.Repeated != 1 {
			t.Errorf("the import of %s returned %+v, want an unchanged row that repeats the delivery", reference, s)
		}
		restock(reference).wantStatus(http.StatusOK)
	}
	h.wantMugsOnHand("after the repetitions", 30)
	h.previewAndUndo(first, 1, 0, 0)
	restock("dn-100").wantStatus(http.StatusUnprocessableEntity)
	h.importForUndo("delivery=Dn-100", file)
	h.wantMugsOnHand("after the undo and a new import", 30)

	restock("dn-7").wantStatus(http.StatusOK) // This stores the typed form, as the imports of earlier formats did.
	if s := h.importFile("delivery=dn-7", file); s.Same != 1 {
		t.Errorf("the import of a delivery with a typed key returned %+v, want an unchanged row", s)
	}
}
