package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/problems"
)

func TestPurchaseToken(t *testing.T) {
	h := newHarness(t)
	var made api.PurchaseToken
	h.do("POST", "/v1/tokens", `{"sku":"demo","buyer_id":"ann"}`).wantStatus(http.StatusCreated).decode(&made)
	if !strings.HasPrefix(made.Token, "pt_") || made.ExpiresAt == 0 {
		t.Errorf("got %+v, want a token that starts with pt_ and has an expiry", made)
	}
	h.do("POST", "/v1/tokens", `{"buyer_id":"ann"}`).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
}

func TestAdmission(t *testing.T) {
	var got api.Admission
	newHarness(t).do("GET", "/v1/skus/demo/admission", "").wantStatus(http.StatusOK).decode(&got)
	if got.SKU != "demo" || got.Admit != 1000 || !got.MoreLater {
		t.Errorf("got %+v, want demo with admit 1000 and more_later", got)
	}
}

// TestVisitorsWaitForAllocatedUnits checks more_later for a SKU whose last units are allocated to another SKU.
func TestVisitorsWaitForAllocatedUnits(t *testing.T) {
	suite.Require(t, suite.Slow)
	for i := range 2 * shardCount { // This covers targets on the source's anchor shard and on other shards.
		h := newHarness(t)
		wantMoreLater := func(when, sku string, want bool) {
			t.Helper()
			var got api.Admission
			h.do("GET", "/v1/skus/"+sku+"/admission", "").wantStatus(http.StatusOK).decode(&got)
			if got.Admit != 0 || got.MoreLater != want {
				t.Errorf("%s: got %+v, want admit 0 and more_later %t", when, got, want)
			}
		}
		target := fmt.Sprint("partner-", i)
		removeOneFromTarget := func() {
			h.do("POST", "/v1/skus/"+target+"/adjust", `{"delta":-1,"reason":"sold"}`, newKey()).wantStatus(http.StatusOK)
		}
		h.do("PUT", "/v1/skus/lamp", `{"on_hand":2}`).wantStatus(http.StatusCreated)
		h.do("PUT", "/v1/skus/pair", `{"components":[{"sku":"lamp","quantity":2}]}`).wantStatus(http.StatusCreated)
		h.do("PUT", "/v1/skus/"+target, `{"on_hand":0}`).wantStatus(http.StatusCreated)
		h.allocate("lamp", target, 2)
		wantMoreLater("two units are due", "lamp", true)
		wantMoreLater("two units are due", "pair", true)

		h.do("PATCH", "/v1/skus/lamp", `{"sale_ends_at":"2099-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
		wantMoreLater("the sale ends first", "lamp", false)
		h.do("PATCH", "/v1/skus/lamp", `{"sale_ends_at":null}`).wantStatus(http.StatusOK)

		removeOneFromTarget()
		wantMoreLater("one unit is left", "lamp", true)
		wantMoreLater("one unit is left", "pair", false)
		removeOneFromTarget()
		wantMoreLater("no unit is left", "lamp", false)
	}
}
