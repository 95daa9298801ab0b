package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

func TestSplitRequiresNumberOfShards(t *testing.T) {
	h := newHarness(t)
	for _, body := range []string{"", "null", "{}"} {
		problem := h.do("POST", "/v1/cluster/split", body).wantProblem(http.StatusBadRequest, "invalid-request")
		if !strings.Contains(problem.Detail, `{"to":2}`) {
			t.Errorf("a split with the body %q returned %q, want the advice to send to", body, problem.Detail)
		}
	}
}
