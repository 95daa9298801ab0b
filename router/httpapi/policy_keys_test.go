package httpapi

import (
	"net/http"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// wantReplay fails the test unless the response is a successful replay.
func (a *testResponse) wantReplay() {
	a.t.Helper()
	if a.StatusCode/100 != 2 || a.Header.Get(headerReplayed) != "true" {
		a.t.Errorf("got status %d and %s with the headers %v, want a replay", a.StatusCode, a.body, a.Header)
	}
}

func (h *harness) mug() (sku api.SKU) {
	h.t.Helper()
	h.do("GET", "/v1/skus/mug?consistency=strong", "").wantStatus(http.StatusOK).decode(&sku)
	return sku
}

// newHarnessBeforeFinalization returns a harness whose cluster still uses the previous release's format.
func newHarnessBeforeFinalization(t *testing.T) *harness {
	h := newHarnessInFormat(t, format.OldestServed)
	h.members.cluster.Format = format.OldestServed
	return h
}

func TestWritesThatRequireKey(t *testing.T) {
	h := newHarness(t)
	order := h.sellUnits("mug", 2, "ann")
	const lines = `"lines":[{"sku":"mug","quantity":1}]`
	for _, r := range []struct{ method, path, body string }{
		{"POST", "/v1/skus/mug/adjust", `{"delta":1,"reason":"found"}`},
		{"POST", "/v1/skus/mug/move", `{"to_sku":"demo","quantity":1}`},
		{"POST", order + "/return", "{" + lines + "}"},
		{"POST", "/v1/waitlist", `{"sku":"mug","quantity":1,"buyer_id":"bob"}`},
		{"DELETE", "/v1/skus/mug/buyers", ""},
		{"DELETE", "/v1/skus/mug/waitlist", ""},
	} {
		commands := h.shards.AppliedCommandCount()
		p := h.do(r.method, r.path, r.body).wantProblem(http.StatusBadRequest, "invalid-request")
		if p.Errors[0].Header != headerIdempotencyKey || h.shards.AppliedCommandCount() != commands {
			t.Errorf("%s returned %+v, want an error for the missing key, and no command", r.path, p)
		}
		h.do(r.method, r.path, r.body, "Idempotency-Key: k")
		h.do(r.method, r.path, r.body, "Idempotency-Key: k").wantReplay()
	}
	var batch api.BatchAnswer
	item := `{"op":"return","id":"` + order[len("/v1/reservations/"):] + `"`
	h.do("POST", "/v1/actions/batch", `{"actions":[`+item+","+lines+"},"+item+"}]}").wantStatus(http.StatusOK).decode(&batch)
	if partial, whole := batch.Results[0].Status, batch.Results[1].Status; partial != http.StatusBadRequest || whole != http.StatusOK {
		t.Errorf("without keys, a partial return got %d and a whole one %d, want 400 and 200", partial, whole)
	}
}

func TestRetryOfPatchIsReplayed(t *testing.T) {
	for _, condition := range []string{"Accept: */*", `If-Match: "1"`} {
		h := newHarness(t)
		patch := func(body string) *testResponse {
			return h.do("PATCH", "/v1/skus/mug", body, "Idempotency-Key: k", condition)
		}
		patch(`{"backorder_limit":50,"low_at":1}`).wantStatus(http.StatusOK)
		h.do("PATCH", "/v1/skus/mug", `{"backorder_limit":0,"safety_stock":1}`).wantStatus(http.StatusOK)
		patch(`{"low_at": 1, "backorder_limit": 50}`).wantReplay()
		patch(`{"backorder_limit":51}`).wantProblem(http.StatusUnprocessableEntity, "idempotency-key-reused")
		if got := h.mug(); got.BackorderLimit != 0 || got.Version != 3 {
			t.Errorf("with %s, the SKU is %+v, want version 3 without backorders", condition, got)
		}
	}
}

func TestRetryOfPatchThatNoLongerFitsIsReplayed(t *testing.T) {
	h := newHarness(t)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":1}`).wantStatus(http.StatusOK)
	h.do("PATCH", "/v1/skus/mug", `{"limit_group":"mugs"}`, "Idempotency-Key: k").wantStatus(http.StatusOK)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":null,"limit_group":null}`).wantStatus(http.StatusOK)
	h.do("PATCH", "/v1/skus/mug", `{"limit_group":"mugs"}`, "Idempotency-Key: k").wantReplay()
	h.do("PATCH", "/v1/skus/mug", `{"limit_group":"mugs"}`, "Idempotency-Key: new").wantProblem(http.StatusBadRequest, "invalid-request")
}

func TestKeyedPatchPlansAgainAfterConflict(t *testing.T) {
	h := newHarness(t)
	h.shards.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
		h.shards.MustApply(p.Shard, allocator.SetPaused{SKU: "mug", Paused: true}.AppendTo(nil)) // Only the first one has an effect.
		return fakeshards.NoFault
	})
	h.do("PATCH", "/v1/skus/mug", `{"low_at":2}`, "Idempotency-Key: k", `If-Match: "1"`).wantProblem(http.StatusPreconditionFailed, "precondition-failed")
	h.shards.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
		h.shards.MustApply(p.Shard, allocator.SetPaused{SKU: "mug"}.AppendTo(nil))
		return fakeshards.NoFault
	})
	h.do("PATCH", "/v1/skus/mug", `{"low_at":2}`, "Idempotency-Key: k").wantStatus(http.StatusOK)
	if got := h.mug(); got.LowAt != 2 || got.Version != 4 {
		t.Errorf("the SKU is %+v, want version 4 with the patch", got)
	}
}

func TestRetryOfResumeKeepsLaterPause(t *testing.T) {
	for _, condition := range []string{"Accept: */*", `If-Match: "2"`} {
		h := newHarness(t)
		pause := func() {
			h.do("POST", "/v1/skus/mug/pause", "", "Idempotency-Key: k", `If-Match: "9"`).wantStatus(http.StatusOK)
		}
		pause()
		h.do("POST", "/v1/skus/mug/resume", "", "Idempotency-Key: k", condition).wantStatus(http.StatusOK)
		pause()
		h.do("POST", "/v1/skus/mug/resume", "", "Idempotency-Key: k", condition).wantReplay()
		if !h.mug().Paused {
			t.Errorf("with %s, the retry has resumed the SKU, want it paused", condition)
		}
	}
}

// TestResumeHonorsIfMatch also loses the first response, so that the router's own retry meets the new version.
func TestResumeHonorsIfMatch(t *testing.T) {
	for _, key := range []string{"Accept: */*", "Idempotency-Key: k"} {
		for _, h := range []*harness{newHarness(t), newHarnessBeforeFinalization(t)} {
			h.do("POST", "/v1/skus/mug/pause", "").wantStatus(http.StatusOK)
			h.do("POST", "/v1/skus/mug/resume", "", key, `If-Match: "1"`).wantProblem(http.StatusPreconditionFailed, "precondition-failed")
			h.shards.InjectFaults(fakeshards.FaultSequence(fakeshards.LostResponse))
			h.do("POST", "/v1/skus/mug/resume", "", key, `If-Match: "2"`).wantStatus(http.StatusOK)
			if got := h.mug(); got.Paused || got.Version != 3 {
				t.Errorf("with %s, the SKU is %+v, want version 3 on sale", key, got)
			}
		}
	}
}

func TestRetryOfBuyerResetKeepsLaterUsage(t *testing.T) {
	h := newHarness(t)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":1}`).wantStatus(http.StatusOK)
	for _, buyer := range []string{"ann", "bob", "cat", "dan"} { // Some of them share a home shard.
		h.sellUnits("mug", 1, buyer)
		h.do("DELETE", "/v1/skus/mug/buyers/"+buyer, "", "Idempotency-Key: k").wantStatus(http.StatusNoContent)
		reserveOne := `{"sku":"mug","quantity":1,"buyer_id":"` + buyer + `"}`
		h.do("POST", "/v1/reservations", reserveOne).wantStatus(http.StatusCreated)
		h.do("DELETE", "/v1/skus/mug/buyers/"+buyer, "", "Idempotency-Key: k").wantReplay()
		h.do("POST", "/v1/reservations", reserveOne).wantProblem(http.StatusConflict, "buyer-limit-exceeded")
	}
}
