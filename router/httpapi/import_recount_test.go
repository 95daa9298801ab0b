package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

// sellAfterFirstCount sells 4 of 10 mugs, counts the other 6 after they have left, and then sells 2 more.
func (h *harness) sellAfterFirstCount() {
	h.sellFourMugs()
	h.importForUndo(h.countAfterAllShipped(), "sku,on_hand\nmug,6\n")
	h.sellUnits("mug", 2, "eve")
}

func codesOfWarnings(s *api.ImportSummary) (codes []string) {
	for _, warning := range s.Warnings {
		codes = append(codes, warning.Code)
	}
	return codes
}

// TestRecountImport counts 4 mugs. A further one is sold between the count and the import, so it cannot have left.
func TestRecountImport(t *testing.T) {
	nothingShipped := api.StockAfterShipment{SKU: "mug", OnHand: 4, Committed: 3, Available: 1}
	for query, c := range map[string]struct {
		want     api.StockAfterShipment
		warnings []string
	}{
		"":                                 {want: nothingShipped},
		"shipped=none":                     {want: nothingShipped},
		"shipped=all":                      {want: nothingShipped, warnings: []string{api.ImportWarningShippedIgnored}},
		"shipped=all&recount_shipped=none": {want: nothingShipped},
		"recount_shipped=all":              {want: api.StockAfterShipment{SKU: "mug", Shipped: 2, OnHand: 4, Committed: 1, Available: 3}},
	} {
		t.Run(query, func(t *testing.T) {
			h := newHarness(t)
			h.sellAfterFirstCount()
			query := "existing=count&counted_at=" + h.moment() + "&" + query
			h.sellUnits("mug", 1, "fay")

			const file = "sku,on_hand\nmug,4\n"
			preview := h.importFile(query+"&dry_run=1", file)
			if preview.RecountShipments == nil || preview.RecountShipments.Examples[0] != c.want || preview.Shipments != nil {
				t.Fatalf("the dry run returned %+v with %+v, want %+v", preview, preview.RecountShipments, c.want)
			}
			for _, query := range []string{query + "&plan=" + preview.Plan, query} {
				if s := h.importFile(query, file); s.Refused != 0 || !slices.Equal(codesOfWarnings(&s), c.warnings) {
					t.Errorf("the import returned %+v, want no rejection and the warnings %v", s, c.warnings)
				}
				got := h.stockLevels("mug")
				if got.OnHand != c.want.OnHand || got.Committed != c.want.Committed || got.Available != c.want.Available {
					t.Errorf("the stock is %+v, want %+v", got, c.want)
				}
			}
		})
	}
}

// TestRecountCutoffCannotExceedFirstOne checks the combination with which a repeated import would ship waiting orders.
func TestRecountCutoffCannotExceedFirstOne(t *testing.T) {
	h := newHarness(t)
	query := "/v1/skus/import?existing=count&counted_at=" + h.moment()
	h.do("POST", query+"&shipped=none&recount_shipped=all", "sku,on_hand\nmug,9\n").wantStatus(http.StatusBadRequest)
	h.do("POST", query+"&shipped=all&recount_shipped=none", "sku,on_hand\nmug,9\n").wantStatus(http.StatusOK)
}

func TestMatchingRecountIsAskedAbout(t *testing.T) {
	h := newHarness(t)
	h.sellAfterFirstCount()
	if s := h.importFile(asCount+"&dry_run=1", "sku,on_hand\nmug,6\n"); s.Same != 1 || s.RecountShipments == nil {
		t.Errorf("the dry run returned %+v, want an unchanged row whose committed units are reported", s)
	}
}

// TestUndoOfRecountWithEarlierCutoff marks 4 mugs as shipped that were sold before the previous count, and left after it.
// That count found them in the warehouse, so it must not include their shipment.
func TestUndoOfRecountWithEarlierCutoff(t *testing.T) {
	h := newHarness(t)
	h.sellFourMugs()
	deadline := h.moment()
	h.importForUndo("existing=count&shipped=none&counted_at="+h.moment(), "sku,counted\nmug,10\n")
	recount := h.importFile("existing=count&recount_shipped="+deadline+"&counted_at="+h.moment(), "sku,counted\nmug,60\n")
	h.do("POST", "/v1/bulk/undo", `{"id":"`+recount.ID+`"}`).wantStatus(http.StatusOK)
	if got := h.stockLevels("mug"); got.OnHand != 6 || got.Available != 6 {
		t.Errorf("the stock is %+v, want 6 mugs on hand and available", got)
	}
}

// TestUnchangedCountStillShips counts as many mugs as are on hand, although orders have left.
func TestUnchangedCountStillShips(t *testing.T) {
	h := newHarness(t)
	h.sellFourMugs()
	h.importForUndo(asCount+"&shipped="+h.moment(), "sku,on_hand\nmug,10\n")
	if got := h.stockLevels("mug"); got.OnHand != 10 || got.Committed != 0 {
		t.Errorf("the stock is %+v, want 10 mugs on hand and no committed one", got)
	}
}

// TestRejectedCountShipsNothing imports counts that the count route rejects.
func TestRejectedCountShipsNothing(t *testing.T) {
	for name, row := range map[string]func(now api.Time) string{
		"in the future": func(now api.Time) string { return "mug,6," + (now + 3_600_000).String() },
		"too large":     func(now api.Time) string { return "mug,9000000000000000," + now.String() },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			h.sellFourMugs()
			before := h.stockLevels("mug")
			file := "sku,counted,counted_at\n" + row(api.Time(h.shards.LogTime)) + "\n"
			for _, query := range []string{"&dry_run=1", ""} {
				s := h.importFile("existing=count&shipped=all"+query, file)
				if s.Refused != 1 || s.PartlyApplied != 0 || s.Reasons[0].Code != "invalid-request" || h.stockLevels("mug") != before {
					t.Errorf("the import with %q returned %+v and left %+v, want an invalid row and %+v", query, s, h.stockLevels("mug"), before)
				}
			}
		})
	}
}

func TestPreviewRejectsWhatTheRoutesReject(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/pair", `{"components":[{"sku":"mug","quantity":2}]}`).wantStatus(http.StatusCreated)
	h.createSKU("full", 0)
	now, old := h.moment(), api.Time(h.shards.LogTime-allocator.MaxInventoryCountAge-1000).String()
	h.do("POST", "/v1/skus/full/count", fmt.Sprintf(`{"counted":%d,"counted_at":%q}`, allocator.MaxOnHand, now), jobKey).wantStatus(http.StatusOK)
	for _, c := range []struct{ query, file, method, path, body string }{
		{"existing=count&counted_at=" + now, "sku,on_hand\npair,3", "POST", "pair/count", `{"counted":3,"counted_at":"` + now + `"}`},
		{"existing=count&counted_at=" + old, "sku,on_hand\nmug,3", "POST", "mug/count", `{"counted":3,"counted_at":"` + old + `"}`},
		{asDelivery, "sku,on_hand\nfull,1", "POST", "full/restock", `{"quantity":1}`},
		{asPolicy, "sku,safety_stock\nmug,11", "PATCH", "mug", `{"safety_stock":11}`},
		{asPolicy + "&" + asDelivery, "sku,on_hand,safety_stock\nmug,5,11", "PATCH", "mug", `{"safety_stock":11}`},
	} {
		var want api.Problem
		h.do(c.method, "/v1/skus/"+c.path, c.body, "Idempotency-Key: rejected").decode(&want)
		if got := h.importFile(c.query+"&dry_run=1", c.file+"\n").Reasons; len(got) != 1 || got[0].Code != want.Code {
			t.Errorf("the dry run of %q returned %+v, want the route's rejection %q", c.file, got, want.Code)
		}
	}
}

func TestCountExplainsLaterMovements(t *testing.T) {
	h := newHarness(t)
	earlier, countedAt := h.moment(), h.moment()
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":20}`, jobKey).wantStatus(http.StatusOK)
	const file = "sku,on_hand\nmug,30\ndemo,7\n"
	for _, query := range []string{"&dry_run=1", ""} {
		got := h.importFile("existing=count&counted_at="+countedAt+query, file).CountDifferences
		if got == nil || got.SKUs != 1 {
			t.Fatalf("the import with %q explains %+v, want one SKU", query, got)
		}
		if d := got.Examples[0]; d.SKU != "mug" || d.Counted != 30 || d.Movements != 20 || d.CountedAt.String() != countedAt {
			t.Errorf("the import with %q explains %+v, want 30 counted mugs and 20 more since %s", query, d, countedAt)
		}
	}
	if got := h.importFile("existing=count&counted_at="+earlier, "sku,on_hand\nmug,5\n").CountDifferences; got != nil {
		t.Errorf("a superseded count explains %+v, want no movements", got)
	}
}

func TestLimitGroupsInOtherCase(t *testing.T) {
	h := newHarness(t)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":1,"buyer_required":true,"limit_group":"Cups"}`).wantStatus(http.StatusOK)
	const headings = "sku,on_hand,max_per_buyer,buyer_required,limit_group\n"
	for rows, wantSKU := range map[string]string{
		"shoe-9,1,1,yes,Trail\nshoe-10,1,1,yes,trail\n": "shoe-10",
		"cup,1,1,yes,cups\n":                            "cup",
		"cup,1,1,yes,Cups\n":                            "",
		"cup,1,1,yes,cups\nmug,10,1,yes,cups\n":         "", // The file renames the group.
	} {
		s := h.importFile(asPolicy+"&dry_run=1", headings+rows)
		isObjected := len(s.Reasons) == 1 && s.Reasons[0].Code == api.ObjectionSimilarLimitGroup && s.Refused == 1
		if isObjected != (wantSKU != "") || isObjected && !strings.Contains(s.Reasons[0].Detail, "SKU "+wantSKU+" ") {
			t.Errorf("the rows %q are rejected for %+v, want an objection to the group of %q", rows, s.Reasons, wantSKU)
		}
	}
}
