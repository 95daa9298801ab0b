package httpapi

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/router/api"
)

// newHarnessWithOldCount returns a harness in which 30 mugs were counted on 22 September 2026 at 00:30 in Berlin, which is
// the day before in UTC. Three days have passed since.
func newHarnessWithOldCount(t *testing.T) (h *harness, countedAt api.Time) {
	h = newHarness(t)
	countedAt = api.TimeOf(time.Date(2026, 9, 21, 22, 30, 0, 500e6, time.UTC))
	h.advanceTo(countedAt + 1000)
	h.countMugs(30, countedAt.String())
	h.advanceTo(api.TimeOf(countedAt.Time().Add(72 * time.Hour)))
	return h, countedAt
}

func TestUndatedMovementNamesAnOldCount(t *testing.T) {
	h, countedAt := newHarnessWithOldCount(t)
	h.advanceTo(api.TimeOf(countedAt.Time().Add(8 * 24 * time.Hour)))
	want := api.LastCount{SKU: "mug", CountedAt: countedAt}
	change := h.postBulk("", `{"all":true,"delta":1}`, "Idempotency-Key: k")
	if change.LastCount == nil || *change.LastCount != want || change.Warning != "" {
		t.Errorf("the bulk change returned %+v, want only the last count %+v", change, want)
	}
	imported := h.importFile("delivery=DN-1", "sku,quantity\nmug,1\ndemo,1\n")
	if imported.LastCount == nil || *imported.LastCount != want || imported.Warnings != nil {
		t.Errorf("the import returned %+v, want only the last count %+v", imported, want)
	}
}

func TestDeliveryWithOnlyADate(t *testing.T) {
	for _, c := range []struct {
		cell   string
		onHand int64
		text   string // The rejection or the warning.
	}{
		{"2026-09-21", 30, "the count of 2026-09-21T22:30:00.500Z already includes this movement of 21 September 2026. If the"},
		{"2026-09-22", 30, "was counted at 2026-09-21T22:30:00.500Z, and the delivery has only that date"},
		{"2026-09-22 00:00:00", 30, "has only that date"},
		{"2026-09-22T00:00:00+02:00", 30, "has only that date"},
		{"2026-09-22 14:00", 50, ""},
		{"23.9.2026", 50, ""},
		{"2026-09-25", 50, ""}, // Today.
		{"2026-09-26", 30, "must not be in the future"},
	} {
		h, _ := newHarnessWithOldCount(t)
		s := h.importFile("delivery=DN-1&time_zone=Europe/Berlin", "sku,quantity,happened_at\nmug,20,"+c.cell+"\n")
		text := importWarning(s, api.ImportWarningIncludedInCount)
		if len(s.Reasons) > 0 {
			text = s.Reasons[0].Detail
		}
		h.wantWarning(c.cell, text, c.text)
		h.wantMugsOnHand(c.cell, c.onHand)
	}
}

func TestWarningDoesNotDoubtAnswerAboutDay(t *testing.T) {
	h, _ := newHarnessWithOldCount(t)
	s := h.importFile("delivery=DN-1&time_zone=Europe/Berlin&same_day=before", "sku,quantity,happened_at\nmug,20,2026-09-22\n")
	h.wantWarning("the delivery", importWarning(s, api.ImportWarningIncludedInCount), "already includes this movement. If the")
	h.wantMugsOnHand("after the delivery", 30)
}

// TestDeliveryOfToday repeats and undoes deliveries whose day began before their SKUs were created.
func TestDeliveryOfToday(t *testing.T) {
	const query, file = "delivery=DN-1&time_zone=UTC&same_day=after", "sku,quantity,happened_at\nmug,20,2026-09-21\ndemo,1,2026-09-21\n"
	h := newHarness(t)
	imported := h.importFile(query, file)
	h.wantMugsOnHand("after the import", 30)
	h.do("POST", "/v1/skus/demo/count", `{"counted":5,"counted_at":"`+h.moment()+`"}`, "Idempotency-Key: k").wantStatus(http.StatusOK)
	if repeated := h.importFile("delivery=DN-1&time_zone=UTC", file); repeated.Same != 2 {
		t.Errorf("the repeated import returned %+v, want two unchanged rows despite the count", repeated)
	}
	h.undoBulk(api.BulkResult{ID: imported.ID})
	h.wantMugsOnHand("after the undo", 10)
}

func TestMovementWarnsIfCountIncludesIt(t *testing.T) {
	h, countedAt := newHarnessWithOldCount(t)
	for path, fields := range map[string]string{"restock": `"quantity":1`, "adjust": `"delta":-1,"reason":"lost"`} {
		move := func(at api.Time) string {
			body := `{` + fields + `,"happened_at":"` + at.String() + `"}`
			return h.do("POST", "/v1/skus/mug/"+path, body, "Idempotency-Key: "+at.String()).warning()
		}
		h.wantWarning(path, move(countedAt-60_000), "count of 2026-09-21T22:30:00.500Z already includes this movement of 2026-09-21T22:29:00.500Z")
		h.wantWarning("a later "+path, move(countedAt+60_000), "")
	}
	change := h.postBulk("", `{"all":true,"delta":1,"happened_at":"`+countedAt.String()+`"}`, "Idempotency-Key: k")
	h.wantWarning("a bulk change", change.Warning, "mug: The stock on hand does not change")
}

func TestBulkDeletionNamesUnshippedUnits(t *testing.T) {
	h := newHarnessWithPostage(t)
	h.createSKU("open", 5)
	h.sellUnits("mug", 4, "ann")
	h.sellUnits("open", 1, "ann")
	h.sellUnits("postage", 1, "ann")
	h.sellUnits("demo", 2, "ann")
	h.do("POST", h.sellUnits("demo", 1, "bob")+"/ship", "").wantStatus(http.StatusOK) // This protects the other two units.
	h.postBulk("", `{"all":true,"without":["open"],"paused":true}`)
	const deleteAll = `{"all":true,"delete":true}`
	preview := h.postBulk("?dry_run=1", deleteAll)
	if preview.UnshippedUnits != 5 || len(preview.Objections) != 1 || preview.Objections[0].Count != 1 {
		t.Errorf("the dry run returned %+v, want the 5 units of mug and open, and an objection for mug", preview)
	}
	result := h.postBulk("?allow=sold-units", deleteAll)
	if result.UnshippedUnits != 4 || result.Refused != 2 {
		t.Errorf("the deletion returned %+v, want the 4 units of mug, and two rejections", result)
	}
}

func TestImportCountsTheSKUsOfOmittedWarnings(t *testing.T) {
	h := newHarness(t)
	file := "sku,quantity,happened_at\n"
	for i := range 24 { // Two SKUs share each of 12 dates, and a summary lists 2 texts.
		sku := fmt.Sprint("part-", i)
		h.createSKU(sku, 1)
		h.do("POST", "/v1/skus/"+sku+"/count", `{"counted":1,"counted_at":"`+h.fromNow(0)+`"}`, "Idempotency-Key: k").wantStatus(http.StatusOK)
		file += fmt.Sprintf("%s,1,2026-09-%02d\n", sku, 1+i/2)
	}
	listed := h.importFile("delivery=DN-1&time_zone=UTC", file).Warnings
	h.wantWarning("the import", listed[len(listed)-1].Detail, "Further SKUs with this warning: 20.")
}
