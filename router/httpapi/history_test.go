package httpapi

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/router/httpapi/budget"
	"stockade/router/problems"
)

// TestHistoryChoosesStep checks the step of a request that specifies none.
func TestHistoryChoosesStep(t *testing.T) {
	h := newHarness(t)
	for until, want := range map[string]int64{
		"2026-01-01T01:00:00Z": 1,
		"2026-01-02T00:00:00Z": 60,
		"2026-06-01T00:00:00Z": 3600,
		"2027-01-01T00:00:00Z": 3600, // No step yields as few as maxAutoStepRows rows.
		"2400-01-01T00:00:00Z": 3600, // The range does not fit in a time.Duration.
	} {
		response := h.do("GET", "/v1/skus/demo/history?since=2026-01-01T00:00:00Z&until="+until, "")
		response.wantStatus(http.StatusOK)
		var got api.History
		if err := json.Unmarshal(response.body, &got); err != nil {
			t.Fatal(err)
		}
		if got.StepSeconds != want {
			t.Errorf("the history until %s has a step of %d seconds, want %d", until, got.StepSeconds, want)
		}
	}
}

// TestHistoryRejectsTooSmallStep includes a range that does not fit in a time.Duration.
func TestHistoryRejectsTooSmallStep(t *testing.T) {
	h := newHarness(t)
	for _, until := range []string{"2026-01-03T00:00:00Z", "2400-01-01T00:00:00Z"} {
		target := "/v1/skus/demo/history?step=1&since=2026-01-01T00:00:00Z&until=" + until
		h.do("GET", target, "").wantStatus(http.StatusBadRequest)
	}
}

// TestHistoryClaimsTheMemoryOfItsRows reads histories from a node that has room for about 200 rows.
func TestHistoryClaimsTheMemoryOfItsRows(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	admin := h.admin.(*portHandler)
	admin.BodyBudget = budget.New(2 << 20)
	const target = "/v1/skus/demo/history"
	h.do("GET", target, "").wantStatus(http.StatusOK)
	for second := range 1000 {
		admin.History.CountResponse("demo", codeOK, time.Now().Add(-time.Duration(second)*time.Second))
	}
	h.admin.(*portHandler).History.SendRemaining()
	h.do("GET", target, "").wantProblem(http.StatusServiceUnavailable, problems.Overloaded)
	h.do("GET", target+"?since="+time.Now().Add(-time.Minute).UTC().Format(time.RFC3339), "").wantStatus(http.StatusOK)
}

// TestHistoryOfDeletedSKU checks that a deleted SKU keeps its history, and that a SKU without any is not found.
func TestHistoryOfDeletedSKU(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	h.admin.(*portHandler).History.CountResponse("mug", codeOK, time.Now())
	h.do("POST", "/v1/skus/mug/pause", "").wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/mug", "").wantStatus(http.StatusNoContent)
	h.admin.(*portHandler).History.SendRemaining()

	var got api.History
	h.do("GET", "/v1/skus/mug/history", "").wantStatus(http.StatusOK).decode(&got)
	if !got.Deleted || len(got.Data) != 1 || got.Data[0].Answers[codeOK] != 1 {
		t.Errorf("the history is %+v, want that of a deleted SKU with one accepted request", got)
	}
	h.do("GET", "/v1/skus/mgu/history", "").wantProblem(http.StatusNotFound, "sku-not-found")
}

func TestRestrictedTokenReadsOnlyItsOwnDeletedSKUs(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.enableAuditLog()
	h.admin.(*portHandler).History.CountResponse("demo", codeOK, time.Now())
	h.do("POST", "/v1/skus/demo/pause", "", headers["boss"]).wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/demo", "", headers["boss"]).wantStatus(http.StatusNoContent)
	h.admin.(*portHandler).History.SendRemaining()

	h.do("GET", "/v1/skus/demo/history", "", headers["own"]).wantStatus(http.StatusOK)
	h.do("GET", "/v1/skus/demo/history", "", headers["other"]).wantProblem(http.StatusForbidden, problems.Forbidden)
}
