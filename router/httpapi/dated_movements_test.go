package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// moment returns a time that is a second after everything earlier and a second before everything later.
func (h *harness) moment() string {
	h.shards.AdvanceTime(1000)
	defer h.shards.AdvanceTime(1000)
	return api.Time(h.shards.LogTime).String()
}

// countMugs records a count with the single route.
func (h *harness) countMugs(units int, at string) {
	h.t.Helper()
	body := fmt.Sprintf(`{"counted":%d,"counted_at":%q}`, units, at)
	h.do("POST", "/v1/skus/mug/count", body, "Idempotency-Key: count-"+at).wantStatus(http.StatusOK)
}

func (h *harness) wantMugsOnHand(when string, want int64) {
	h.t.Helper()
	if got := h.stockLevels("mug").OnHand; got != want {
		h.t.Errorf("%s: %d mugs are on hand, want %d", when, got, want)
	}
}

// allowCounted lets a delivery precede the creation of its SKU.
const allowCounted = "allow=" + api.ObjectionMayBeCounted

// datedTools report that 20 mugs have arrived or that 4 were lost, and return the change to undo.
var datedTools = map[string]struct {
	delta  int64
	report func(h *harness, at string) api.BulkResult
}{
	"bulk restock": {20, func(h *harness, at string) api.BulkResult {
		return h.postBulk("?"+allowCounted, `{"skus":["mug"],"delta":20,"happened_at":"`+at+`"}`, jobKey)
	}},
	"bulk loss": {-4, func(h *harness, at string) api.BulkResult {
		return h.postBulk("", `{"skus":["mug"],"delta":-4,"allow_negative":true,"happened_at":"`+at+`"}`, jobKey)
	}},
	"import with the parameter": {20, func(h *harness, at string) api.BulkResult {
		return h.importForUndo(allowCounted+"&"+asDelivery+"&happened_at="+at, "sku,on_hand\nmug,20\n")
	}},
	"import with the column": {20, func(h *harness, at string) api.BulkResult {
		return h.importForUndo(allowCounted+"&"+asDelivery+"&happened_at="+h.moment(), "sku,on_hand,happened_at\nmug,20,"+at+"\n")
	}},
}

// TestCountIncludesLateMovement reports a movement after the count that has found it. Its undo must not change the stock
// either, because the count stays true.
func TestCountIncludesLateMovement(t *testing.T) {
	for name, tool := range datedTools {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			movedAt := h.moment()
			h.countMugs(30, h.moment())
			change := tool.report(h, movedAt)
			h.wantMugsOnHand("after the report", 30)
			h.previewAndUndo(change, 1, 0, 0)
			h.wantMugsOnHand("after the undo", 30)
		})
	}
}

// TestUndoOfDatedMovement enters a count after the undo. The count must include both movements or neither.
func TestUndoOfDatedMovement(t *testing.T) {
	for name, tool := range datedTools {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			movedAt, countedAt := h.moment(), h.moment()
			change := tool.report(h, movedAt)
			h.wantMugsOnHand("after the report", 10+tool.delta)
			h.previewAndUndo(change, 1, 0, 0)
			h.countMugs(9, countedAt)
			h.wantMugsOnHand("after the count", 9)
		})
	}
}

// TestUndoOfInterruptedDatedImport undoes an import that has restocked its SKU, but has not stored that outcome.
func TestUndoOfInterruptedDatedImport(t *testing.T) {
	h := newHarness(t)
	arrivedAt := h.moment()
	h.countMugs(30, h.moment())
	stalled := h.stallAt(stallPoint{allocator.KindAppendBulkEntry, outcomeEntry})
	id, resume := h.startStalledImport(asDelivery+"&happened_at="+arrivedAt, "sku,on_hand\nmug,20\n", stalled)
	h.previewAndUndo(api.BulkResult{ID: id}, 1, 0, 0)
	resume()
	h.wantMugsOnHand("after the undo", 30)
}

// TestUndoOfInterruptedDatedLoss is the same for a bulk change. Its undo must not put units on sale that do not exist.
func TestUndoOfInterruptedDatedLoss(t *testing.T) {
	h := newHarness(t)
	body := `{"skus":["mug"],"delta":-4,"happened_at":"` + h.moment() + `"}`
	h.countMugs(6, h.moment())
	resume := h.startStalledBulkChange(body, allocator.KindAppendBulkEntry, outcomeEntry)
	h.previewAndUndo(keyedJob, 1, 0, 0)
	resume()
	h.wantMugsOnHand("after the undo", 6)
}

// TestUndoOfMovementBeforeCreation dates a movement before its SKU was created with 10 units. A job from before the finalization
// can undo only a delivery safely.
func TestUndoOfMovementBeforeCreation(t *testing.T) {
	for name, tool := range datedTools {
		t.Run(name, func(t *testing.T) {
			at := api.Time(fakeNow - 3_600_000).String()
			h := newHarness(t)
			change := tool.report(h, at)
			h.wantMugsOnHand("after the movement", 10+min(0, tool.delta))
			h.previewAndUndo(change, 1, 0, 0)
			h.wantMugsOnHand("after the undo", 10)

			h = newUnfinalizedHarness(t)
			change = tool.report(h, at)
			h.upgrade()
			if tool.delta > 0 {
				h.previewAndUndo(change, 1, 0, 0)
			} else {
				h.previewAndUndo(change, 0, 0, 1)
			}
			h.wantMugsOnHand("after the undo of the older job", 10+min(0, tool.delta))
		})
	}
}

// TestDatedDeliveryOfNewSKU enters the count of a new SKU after the delivery note that creates the SKU.
func TestDatedDeliveryOfNewSKU(t *testing.T) {
	h := newHarness(t)
	arrivedAt, countedAt := h.moment(), h.moment()
	h.importForUndo(asDelivery+"&happened_at="+arrivedAt, "sku,on_hand\ncap,20\n")
	h.importFile("existing=count&counted_at="+countedAt, "sku,on_hand\ncap,20\n")
	if got := h.stockLevels("cap").OnHand; got != 20 {
		t.Errorf("%d caps are on hand, want 20", got)
	}
}

func TestBulkRetryKeepsItsTime(t *testing.T) {
	h := newHarness(t)
	const body = `{"skus":["mug"],"delta":20,"happened_at":%q}`
	arrivedAt := h.moment()
	h.countMugs(30, h.moment())
	resume := h.startStalledBulkChange(fmt.Sprintf(body, arrivedAt), allocator.KindRestock, 1)
	h.wantCounts("retry", bulkCounts(h.postBulk("", fmt.Sprintf(body, h.moment()), jobKey)), 1, 0, 0)
	resume()
	h.wantMugsOnHand("after the retry", 30)
}

func TestPreviewOfDatedDelivery(t *testing.T) {
	h := newHarness(t)
	before := h.moment()
	h.countMugs(30, h.moment())
	for at, want := range map[string]int64{before: 30, h.moment(): 50} {
		s := h.importFile(asDelivery+"&dry_run=1&happened_at="+at, "sku,on_hand\nmug,20\n")
		isExplained := len(s.Warnings) == 1 && s.Warnings[0].Code == api.ImportWarningIncludedInCount
		if s.Changes[0].After != want || isExplained != (want == 30) {
			t.Errorf("the dry run for %s returned %+v, want %d mugs, and a warning only if the stock stays", at, s, want)
		}
	}
}

func TestRepeatedDeliverySaysThatItKeepsItsTime(t *testing.T) {
	h := newHarness(t)
	const file = "sku,on_hand\nmug,20\n"
	h.importForUndo(asDelivery, file)
	s := h.importFile(asDelivery+"&happened_at="+h.moment(), file)
	if s.Same != 1 || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0].Detail, "keeps the time") {
		t.Errorf("the import returned %+v, want an unchanged row with a warning about its time", s)
	}
}

// TestDatedBulkShipment marks orders as shipped after the count that has missed their units.
func TestDatedBulkShipment(t *testing.T) {
	h := newHarness(t)
	h.sellUnits("mug", 7, "ann")
	leftAt := h.moment()
	h.postBulk("", `{"skus":["mug"],"sold_before":"2000-01-01T00:00:00Z"}`) // A count needs a reported shipment.
	h.countMugs(3, h.moment())

	body := fmt.Sprintf(`{"skus":["mug"],"sold_before":%q,"happened_at":%[1]q}`, leftAt)
	want := api.StockAfterShipment{SKU: "mug", Shipped: 7, OnHand: 3, Available: 3}
	if got := h.postBulk("?dry_run=1", body).Shipments.Examples[0]; got != want {
		t.Errorf("the dry run predicts %+v, want %+v", got, want)
	}
	h.postBulk("", body)
	if got := h.stockLevels("mug"); got.OnHand != 3 || got.Available != 3 || got.Committed != 0 {
		t.Errorf("the stock is %+v, want %+v", got, want)
	}
}

func TestIncludedLossCausesNoShortfall(t *testing.T) {
	h := newHarness(t)
	h.holdUnits("mug", 10)
	lostAt := h.moment()
	h.countMugs(6, h.moment())
	body := `{"skus":["mug"],"delta":-4,"allow_negative":true,"happened_at":"` + lostAt + `"}`
	for _, query := range []string{"?dry_run=1", ""} {
		if result := h.postBulk(query, body, jobKey); result.Shortfall != 0 || result.IncludedInCount != 1 {
			t.Errorf("the request with the query %q returned %+v, want one SKU whose count includes the loss, and no shortfall", query, result)
		}
	}
}

func TestDryRunSaysIfCountsAreUnknown(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.shards.SetDown(h.shards.Leader(1), true)
		h.wantWarning("the dry run", h.postBulk("?dry_run=1", `{"skus":["mug"],"delta":1}`, jobKey).Warning, "counted recently")
	})
}

func TestInvalidMovementTimes(t *testing.T) {
	h := newHarness(t)
	future := api.Time(h.shards.LogTime + 3_600_000).String()
	for _, body := range []string{
		`{"all":true,"delta":1,"happened_at":"` + future + `"}`,
		`{"all":true,"sold_before":"` + future + `","happened_at":"` + future + `"}`,
		`{"all":true,"paused":true,"happened_at":"` + h.moment() + `"}`,
	} {
		h.do("POST", "/v1/bulk?dry_run=1", body, jobKey).wantStatus(http.StatusBadRequest)
	}
	const file = "sku,on_hand\nmug,20\ncap,1\n"
	for _, query := range []string{
		"existing=count&booked=now&happened_at=" + h.moment(),
		"delivery=DN-1&happened_at=" + future,
		"existing=count&counted_at=" + future,
		"existing=count&booked=now&recount_shipped=" + future,
		"opens_at=1900-01-01T00:00:00Z",
		"delivery=DN-1&happened_at=1900-01-01T00:00:00Z",
		"existing=count&counted_at=1970-01-01T00:00:00Z",
		"existing=count&booked=now&shipped=1900-01-01T00:00:00Z",
		"existing=count&booked=now&recount_shipped=all",
	} {
		h.do("POST", "/v1/skus/import?"+query, file).wantStatus(http.StatusBadRequest)
	}
	futureRows := fmt.Sprintf("sku,on_hand,happened_at\nmug,20,%s\ncap,1,%[1]s\n", future)
	if s := h.importFile(asDelivery+"&dry_run=1", futureRows); s.Refused != 2 || len(s.Reasons) != 1 {
		t.Errorf("the dry run of a future delivery returned %+v, want both rows rejected for one reason", s)
	}
}

// TestSaleStartGuardsUseLogTime opens a sale by advancing the log time far beyond the machine's clock.
func TestSaleStartGuardsUseLogTime(t *testing.T) {
	const century = 100 * 365 * 24 * 60 * 60 * 1000
	h := newHarness(t)
	h.shards.AdvanceTime(century)
	start := api.Time(h.shards.LogTime - 3_600_000).String()
	h.do("PATCH", "/v1/skus/mug", `{"sale_starts_at":"`+start+`"}`).wantStatus(http.StatusOK)
	h.do("PUT", "/v1/skus/mug", `{"max_per_buyer":2}`).wantProblem(http.StatusConflict, "rules-dropped")
	h.do("POST", "/v1/skus/demo/pause", "").wantStatus(http.StatusOK)
	h.do("POST", "/v1/bulk", `{"all":true,"rules":{"sale_starts_at":"`+start+`"}}`).wantProblem(http.StatusConflict, api.ObjectionStartInPast)
	if s := h.importFile("opens_at="+start, "sku,on_hand\ncap,1\n"); s.OnSale != 1 {
		t.Errorf("the import returned %+v, want the new SKU on sale", s)
	}
}
