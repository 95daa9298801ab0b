package httpapi

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/fakeshards"
	"stockade/router/api"
)

// TestMove puts units aside for SKUs whose anchors are the same shard and others.
func TestMove(t *testing.T) {
	h := newUpgradedHarness(t)
	h.do("PUT", "/v1/skus/lamp", `{"on_hand":100}`).wantStatus(http.StatusCreated)
	after := h.currentEventCursor()
	left := int64(100)
	for i := range 2 * shardCount {
		to := fmt.Sprint("partner-", i)
		h.do("PUT", "/v1/skus/"+to, `{"on_hand":1}`).wantStatus(http.StatusCreated)
		body, key := fmt.Sprintf(`{"to_sku":%q,"quantity":5,"back_at":"2100-01-02T03:04:05Z"}`, to), "Idempotency-Key: "+to
		for range 2 {
			var sku api.SKU
			h.do("POST", "/v1/skus/lamp/move", body, key).wantStatus(http.StatusOK).decode(&sku)
			if left = 95 - 5*int64(i); sku.OnHand != left {
				t.Errorf("%d lamps are left, want %d", sku.OnHand, left)
			}
		}
		h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"partner-0","quantity":6}`, key).wantProblem(http.StatusUnprocessableEntity, "idempotency-key-reused")
		var got api.SKU
		h.do("GET", "/v1/skus/"+to, "").wantStatus(http.StatusOK).decode(&got)
		want := api.Borrowed{From: "lamp", Quantity: 5, BackAt: api.TimeOf(time.Date(2100, 1, 2, 3, 4, 5, 0, time.UTC))}
		if got.Available != 6 || got.OnHand != 6 || len(got.Borrowed) != 1 || got.Borrowed[0] != want {
			t.Errorf("%s is %+v", to, got)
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
			t.Errorf("told of %s: %v", to, changes)
		}
	}

	commands := h.shards.Commands()
	for body, field := range map[string]string{
		`{"to_sku":"lamp","quantity":1}`:                                       "/to_sku",
		`{"to_sku":"partner-1","quantity":1,"back_at":"2001-01-02T03:04:05Z"}`: "/back_at",
		`{"to_sku":"partner-1","quantity":1,"back_at":"2107-01-02T03:04:05Z"}`: "/back_at",
		`{"to_sku":"partner-1","quantity":0}`:                                  "/quantity",
		`{"quantity":1}`:                                                       "/to_sku",
	} {
		if p := h.do("POST", "/v1/skus/lamp/move", body).wantProblem(http.StatusBadRequest, "invalid-request"); len(p.Errors) != 1 || *p.Errors[0].Pointer != field {
			t.Errorf("%s: %+v", body, p.Errors)
		}
	}
	if p := h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"nobody","quantity":1}`, "Idempotency-Key: n").wantProblem(http.StatusNotFound, "sku-not-found"); p.SKU != "nobody" {
		t.Errorf("%+v", p)
	}
	for _, set := range []string{"set-1", "set-2", "set-3"} {
		h.do("PUT", "/v1/skus/"+set, `{"components":[{"sku":"lamp","quantity":1}]}`).wantStatus(http.StatusCreated)
		h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"`+set+`","quantity":1}`).wantProblem(http.StatusConflict, "sku-has-components")
		h.do("POST", "/v1/skus/"+set+"/move", `{"to_sku":"lamp","quantity":1}`).wantProblem(http.StatusConflict, "sku-has-components")
	}
	h.do("POST", "/v1/skus/nothing/move", `{"to_sku":"lamp","quantity":1}`).wantProblem(http.StatusNotFound, "sku-not-found")
	h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"partner-1","quantity":1000}`).wantProblem(http.StatusConflict, "below-reserved")
	if now := h.stockLevels("lamp"); now.OnHand != left {
		t.Errorf("after %d more commands %d lamps are left, want %d", h.shards.Commands()-commands, now.OnHand, left)
	}

	// A SKU that is deleted gives back what it has of others, once, and a repetition is answered as before.
	h.do("POST", "/v1/skus/partner-1/restock", `{"quantity":50}`, "Idempotency-Key: own").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/partner-1/pause", "").wantStatus(http.StatusOK)
	h.shards.Misbehave(fakeshards.Sequence(fakeshards.LostAnswer))
	h.do("DELETE", "/v1/skus/partner-1", "").wantStatus(http.StatusNoContent)
	if now := h.stockLevels("lamp"); now.OnHand != left+5 {
		t.Errorf("%d lamps, want %d", now.OnHand, left+5)
	}
	h.do("POST", "/v1/skus/lamp/move", `{"to_sku":"partner-1","quantity":5,"back_at":"2100-01-02T03:04:05Z"}`, "Idempotency-Key: partner-1").wantStatus(http.StatusOK)
	if now := h.stockLevels("lamp"); now.OnHand != left+5 {
		t.Errorf("%d lamps after a repetition, want %d", now.OnHand, left+5)
	}

	// When the SKU that is to get units back was deleted first, they are deleted with the one that has them.
	h.do("POST", "/v1/skus/partner-2/move", `{"to_sku":"partner-3","quantity":1,"back_at":"2100-01-02T03:04:05Z"}`).wantStatus(http.StatusOK)
	for _, sku := range []string{"partner-2", "partner-3"} {
		h.do("POST", "/v1/skus/"+sku+"/pause", "").wantStatus(http.StatusOK)
		h.do("DELETE", "/v1/skus/"+sku, "").wantStatus(http.StatusNoContent)
	}
}

// TestRestrictedTokenCannotMoveToOtherSKUs: who may only use some SKUs can't give units to others.
func TestRestrictedTokenCannotMoveToOtherSKUs(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.upgrade()
	h.do("PUT", "/v1/skus/x:lamp", `{"on_hand":1}`, headers["boss"]).wantStatus(http.StatusCreated)
	h.do("POST", "/v1/skus/demo/move", `{"to_sku":"x:lamp","quantity":1}`, headers["own"]).wantProblem(http.StatusForbidden, "forbidden")
}

// TestDeleteBeforeUnitsArrive: a SKU is deleted when units of another one, which are to go back, are still on their way to it.
func TestDeleteBeforeUnitsArrive(t *testing.T) {
	h := newUpgradedHarness(t)
	for i := range 2 * shardCount { // whose anchors are the same shard and others
		to := fmt.Sprint("partner-", i)
		h.do("PUT", "/v1/skus/"+to, `{"on_hand":0}`).wantStatus(http.StatusCreated)
		h.do("POST", "/v1/skus/"+to+"/pause", "").wantStatus(http.StatusOK)
		reads := 0
		h.shards.Mu.Lock()
		h.shards.Undelivered = true
		h.shards.Bend = func(*allocator.BucketReport) {
			if reads++; reads == 100 {
				h.shards.Deliver()
			}
		}
		h.shards.Mu.Unlock()
		h.do("POST", "/v1/skus/demo/move", `{"to_sku":"`+to+`","quantity":5,"back_at":"2100-01-02T03:04:05Z"}`).wantStatus(http.StatusOK)
		h.do("DELETE", "/v1/skus/"+to, "").wantStatus(http.StatusNoContent)
		h.shards.Mu.Lock()
		h.shards.Undelivered = false
		h.shards.Deliver()
		h.shards.Mu.Unlock()
		if now := h.stockLevels("demo"); now.OnHand != 1000 {
			t.Fatalf("%s was deleted, and there are %d", to, now.OnHand)
		}
	}
}
