package httpapi

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/tests/harness/fakeshards"
)

// allocationEnd is when the allocations of the tests are due.
var allocationEnd = api.TimeOf(time.Date(2100, 1, 2, 3, 4, 5, 0, time.UTC))

// allocate stores a temporary allocation, as earlier releases did for a move with back_at.
func (h *harness) allocate(from, to string, units allocator.Quantity) {
	h.shards.Allocate(allocator.MoveStock{SKU: allocator.SKU(from), To: allocator.SKU(to), Quantity: units, BackAt: allocator.Millis(allocationEnd)})
}

// TestMove moves and allocates units to SKUs on the same anchor shard and on other shards.
func TestMove(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/lamp", `{"on_hand":100}`).wantStatus(http.StatusCreated)
	after := h.currentEventCursor()
	left := int64(100)
	for i := range 2 * shardCount {
		to := fmt.Sprint("partner-", i)
		h.do("PUT", "/v1/skus/"+to, `{"on_hand":1}`).wantStatus(http.StatusCreated)
		body, key := fmt.Sprintf(`{"to_sku":%q,"quantity":2}`, to), "Idempotency-Key: "+to
		h.allocate("lamp", to, 3)
		for range 2 {
			var sku api.SKU
			h.do("POST", "/v1/skus/lamp/move", body, key).wantStatus(http.StatusOK).decode(&sku)
			left = 95 - 5*int64(i)
			if sku.OnHand != left {
				t.Errorf("%d lamps are left, want %d", sku.OnHand, left)
			}
		}
		h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"partner-0","quantity":6}`, key).wantProblem(http.StatusUnprocessableEntity, "idempotency-key-reused")
		var got api.SKU
		h.do("GET", "/v1/skus/"+to, "").wantStatus(http.StatusOK).decode(&got)
		want := api.Borrowed{From: "lamp", Quantity: 3, BackAt: allocationEnd}
		if got.Available != 6 || got.OnHand != 6 || len(got.Borrowed) != 1 || got.Borrowed[0] != want {
			t.Errorf("%s is %+v, want 6 available and on hand, and the allocation %+v", to, got, want)
		}
		h.stockLevels(to)
	}

	changes := map[string]int64{}
	for _, e := range h.eventsAfter(after) {
		if e.Type == api.EventMoved {
			changes[e.Data.SKU.SKU+" "+e.Data.Reference] += e.Data.Change
		}
	}
	for i := range 2 * shardCount {
		if to := fmt.Sprint("partner-", i); changes["lamp "+to] != -5 || changes[to+" lamp"] != 5 {
			t.Errorf("the move events for %s add up to %v, want -5 at the source and 5 at the target", to, changes)
		}
	}

	commands := h.shards.AppliedCommandCount()
	for body, field := range map[string]string{
		`{"to_sku":"lamp","quantity":1}`:                                       "/to_sku",
		`{"to_sku":"partner-1","quantity":1,"back_at":"2001-01-02T03:04:05Z"}`: "/back_at",
		`{"to_sku":"partner-1","quantity":1,"back_at":"2107-01-02T03:04:05Z"}`: "/back_at",
		`{"to_sku":"partner-1","quantity":0}`:                                  "/quantity",
		`{"quantity":1}`:                                                       "/to_sku",
	} {
		if p := h.do("POST", "/v1/skus/lamp/move", body, newKey()).wantProblem(http.StatusBadRequest, "invalid-request"); len(p.Errors) != 1 || *p.Errors[0].Pointer != field {
			t.Errorf("%s returned the errors %+v, want one at %s", body, p.Errors, field)
		}
	}
	if p := h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"nobody","quantity":1}`, "Idempotency-Key: n").wantProblem(http.StatusNotFound, "sku-not-found"); p.SKU != "nobody" {
		t.Errorf("a move to a missing SKU returned %+v, want it to name that SKU", p)
	}
	for _, set := range []string{"set-1", "set-2", "set-3"} {
		h.do("PUT", "/v1/skus/"+set, `{"components":[{"sku":"lamp","quantity":1}]}`).wantStatus(http.StatusCreated)
		h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"`+set+`","quantity":1}`, newKey()).wantProblem(http.StatusConflict, "sku-has-components")
		h.do("POST", "/v1/skus/"+set+"/move", `{"to_sku":"lamp","quantity":1}`, newKey()).wantProblem(http.StatusConflict, "sku-has-components")
	}
	h.do("POST", "/v1/skus/nothing/move", `{"to_sku":"lamp","quantity":1}`, newKey()).wantProblem(http.StatusNotFound, "sku-not-found")
	h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"partner-1","quantity":1000}`, newKey()).wantProblem(http.StatusConflict, "below-reserved")
	if now := h.stockLevels("lamp"); now.OnHand != left {
		t.Errorf("after %d more commands %d lamps are left, want %d", h.shards.AppliedCommandCount()-commands, now.OnHand, left)
	}

	// Deleting a SKU returns its allocated units once, and a retry of the original move is still replayed.
	h.do("POST", "/v1/skus/partner-1/restock", `{"quantity":50}`, "Idempotency-Key: own").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/partner-1/pause", "").wantStatus(http.StatusOK)
	h.shards.InjectFaults(fakeshards.FaultSequence(fakeshards.LostResponse))
	h.do("DELETE", "/v1/skus/partner-1", "").wantStatus(http.StatusNoContent)
	if now := h.stockLevels("lamp"); now.OnHand != left+3 {
		t.Errorf("%d lamps, want %d", now.OnHand, left+3)
	}
	h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"partner-1","quantity":2}`, "Idempotency-Key: partner-1").wantStatus(http.StatusOK)
	if now := h.stockLevels("lamp"); now.OnHand != left+3 {
		t.Errorf("%d lamps after a retry of the move, want %d", now.OnHand, left+3)
	}

	// If the source SKU was deleted first, the allocated units are deleted together with the target SKU.
	h.allocate("partner-2", "partner-3", 1)
	for _, sku := range []string{"partner-2", "partner-3"} {
		h.do("POST", "/v1/skus/"+sku+"/pause", "").wantStatus(http.StatusOK)
		h.do("DELETE", "/v1/skus/"+sku, "").wantStatus(http.StatusNoContent)
	}
}

// TestRestrictedTokenCannotMoveToOtherSKUs checks that a token's SKU prefix also applies to the target of a move.
func TestRestrictedTokenCannotMoveToOtherSKUs(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.do("PUT", "/v1/skus/x:lamp", `{"on_hand":1}`, headers["boss"]).wantStatus(http.StatusCreated)
	h.do("POST", "/v1/skus/demo/move", `{"to_sku":"x:lamp","quantity":1}`, headers["own"], newKey()).wantProblem(http.StatusForbidden, "forbidden")
}

// TestDeleteBeforeUnitsArrive deletes a SKU while units that were temporarily allocated to it are still in transit.
// They must return to their source.
func TestDeleteBeforeUnitsArrive(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		for i := range 2 * shardCount { // This covers targets on the source's anchor shard and on other shards.
			to := fmt.Sprint("partner-", i)
			h.do("PUT", "/v1/skus/"+to, `{"on_hand":0}`).wantStatus(http.StatusCreated)
			h.do("POST", "/v1/skus/"+to+"/pause", "").wantStatus(http.StatusOK)
			reads := 0
			h.shards.Mu.Lock()
			h.shards.HoldShardMessages = true
			h.shards.AlterBucketReport = func(*allocator.BucketReport) {
				if reads++; reads == 100 {
					h.shards.DeliverAll()
				}
			}
			h.shards.Mu.Unlock()
			h.allocate("demo", to, 5)
			h.do("DELETE", "/v1/skus/"+to, "").wantStatus(http.StatusNoContent)
			h.shards.Mu.Lock()
			h.shards.HoldShardMessages = false
			h.shards.DeliverAll()
			h.shards.Mu.Unlock()
			if now := h.stockLevels("demo"); now.OnHand != 1000 {
				t.Fatalf("after deleting %s, the source has %d on hand, want 1000", to, now.OnHand)
			}
		}
	})
}
