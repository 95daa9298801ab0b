package httpapi

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// storeInterruptedFormat5Change stores a bulk request under jobKey in the audit log, as format 5 did, but without any
// changed SKU. A retry of the request then continues that change, and stores its undo data in the same way.
func (h *harness) storeInterruptedFormat5Change(body string) {
	h.t.Helper()
	var request api.BulkRequest
	var chunk map[string]any
	if err := errors.Join(json.Unmarshal([]byte(body), &request), json.Unmarshal([]byte(body), &chunk)); err != nil {
		h.t.Fatal(err)
	}
	canonical, _ := json.Marshal(request)
	sum := sha256.Sum256(canonical)
	chunk["sum"] = hex.EncodeToString(sum[:8])
	chunk["skus"] = []string{}
	encoded, _ := json.Marshal(chunk)
	h.admin.(*portHandler).History.SaveUndoChunk(keyedJob.ID, encoded)
}

// TestUndoLeavesShortfall adds 20 units to two SKUs in each way that can be undone. The units fill a pre-order of one
// SKU, and a buyer reserves some of the other.
func TestUndoLeavesShortfall(t *testing.T) {
	const delta = `{"skus":["kite","mug"],"delta":20}`
	for name, addUnits := range map[string]func(*harness) api.BulkResult{
		"bulk change": func(h *harness) api.BulkResult { return h.postBulk("", delta, jobKey) },
		"delivery":    func(h *harness) api.BulkResult { return h.importForUndo(asDelivery, "sku,qty\nkite,20\nmug,20\n") },
		"count":       func(h *harness) api.BulkResult { return h.importForUndo(asCount, "sku,on_hand\nkite,20\nmug,30\n") },
		"bulk change from format 5": func(h *harness) api.BulkResult {
			h.enableAuditLog()
			h.storeInterruptedFormat5Change(delta)
			return h.postBulk("", delta, jobKey)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			h.do("PUT", "/v1/skus/kite", `{"on_hand":0,"backorder_limit":4}`).wantStatus(http.StatusCreated)
			h.do("POST", "/v1/skus/kite/ship", `{"sold_before":"2000-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
			h.sellUnits("kite", 4, "ann")
			change := addUnits(h)
			h.holdUnits("mug", 12)

			preview := h.previewAndUndo(change, 2, 0, 0)
			if preview.Shortfall != 6 || !slices.Equal(preview.ReadyPreorderSKUs, []string{"kite"}) {
				t.Errorf("the dry run returned %+v, want a shortfall of 6 and the ready pre-orders of kite", preview)
			}
			if mug := h.stockLevels("mug"); mug.OnHand != 10 || mug.Available != 0 || mug.Short != 2 {
				t.Errorf("mug has %+v, want 10 on hand, none available and a shortfall of 2", mug)
			}

			h.do("POST", "/v1/skus/mug/restock", `{"quantity":1}`, "Idempotency-Key: r").wantStatus(http.StatusOK)
			repeated := h.previewAndUndo(change, 0, 2, 0)
			if repeated.Shortfall != 5 || !slices.Equal(repeated.ReadyPreorderSKUs, []string{"kite"}) {
				t.Errorf("the repeated dry run returned %+v, want the remaining shortfall of 5 and kite again", repeated)
			}
		})
	}
}

// TestUndoReportsNoShortfallThatItsPolicyCovers undoes a row whose safety stock needs the counted units.
func TestUndoReportsNoShortfallThatItsPolicyCovers(t *testing.T) {
	h := newHarness(t)
	done := h.importForUndo("existing=policy,count&booked=now", "sku,on_hand,safety_stock\nmug,30,25\n")
	if preview := h.previewAndUndo(done, 1, 0, 0); preview.Shortfall != 0 {
		t.Errorf("the dry run returned %+v, want no shortfall", preview)
	}
}

// TestUndoRecognizesStoredUndoWithoutShortfall continues an undo that removed the units without allowing a shortfall, and that
// was interrupted before it stored the outcome.
func TestUndoRecognizesStoredUndoWithoutShortfall(t *testing.T) {
	h := newHarness(t)
	h.postBulk("", `{"skus":["mug"],"delta":3}`, jobKey)
	now := api.Time(h.shards.LogTime)
	earlier := &api.AdjustRequest{Delta: -3, Reason: "undone", HappenedAt: now}
	if _, err := h.router.UndoMovement(t.Context(), "mug", "undo job", earlier, router.MovementUndo{FirstAttemptAt: now}); err != nil {
		t.Fatal(err)
	}
	h.wantCounts("undo", h.undoBulk(keyedJob), 0, 1, 0)
	h.wantMug("after the undo", 10, false, 0)
}

func TestRestockWithKeyOfUndoneDelivery(t *testing.T) {
	h := newHarness(t)
	done := h.importForUndo(asDelivery, "sku,qty\nmug,6\n")
	restock := func() *testResponse {
		return h.do("POST", "/v1/skus/mug/restock", `{"quantity":6,"reference":"DN-1"}`, "Idempotency-Key: DN-1")
	}
	restock().wantStatus(http.StatusOK)
	h.wantMug("after the replay", 16, false, 0)
	h.undoBulk(done)
	restock().wantProblem(http.StatusUnprocessableEntity, allocator.CodeKeyReused.String())
	h.wantMug("after the rejected restock", 10, false, 0)
}

func TestUndoRevertsDeliveryOfKeptSKU(t *testing.T) {
	h := newHarness(t)
	done := h.importForUndo(asDelivery, "sku,qty\nnew,60\n")
	held := h.holdUnits("new", 2)
	if preview := h.previewAndUndo(done, 0, 0, 1); preview.Shortfall != 2 {
		t.Errorf("the dry run returned %+v, want a shortfall of 2", preview)
	}
	h.importForUndo(asDelivery, "sku,qty\nnew,6\n")
	h.do("POST", "/v1/reservations/"+held.ID+"/cancel", "").wantStatus(http.StatusOK)
	h.previewAndUndo(done, 0, 0, 1)
	if got := h.stockLevels("new"); got.OnHand != 6 || got.Short != 0 {
		t.Errorf("the SKU has %+v, want the 6 units of the corrected delivery", got)
	}
}

func TestKeyOfFormat5ChangeRejectsOtherActions(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	h.storeInterruptedFormat5Change(`{"skus":["mug"],"paused":true}`)
	for _, action := range []string{`"delete":true`, `"sold_before":"2000-01-01T00:00:00Z"`, `"delta":1`} {
		h.do("POST", "/v1/bulk", `{"skus":["mug"],`+action+`}`, jobKey).wantProblem(http.StatusUnprocessableEntity, allocator.CodeKeyReused.String())
	}
}
