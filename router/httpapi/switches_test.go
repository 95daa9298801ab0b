package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/router/httpapi/input"
)

// TestWriteRejectsSwitchWithoutValue covers every boolean parameter of every write.
func TestWriteRejectsSwitchWithoutValue(t *testing.T) {
	h := newHarness(t)
	var checked []string
	for _, r := range allRoutes(false) {
		for _, name := range r.queryParams {
			if r.method == http.MethodGet || !input.IsSwitch(name) {
				continue
			}
			target := r.path + "?" + name
			checked = append(checked, target)
			problem := h.do(r.method, target, "{}").wantProblem(http.StatusBadRequest, "invalid-request")
			hasAdvice := func(e api.FieldError) bool { return e.Parameter == name && strings.Contains(e.Detail, name+"=1") }
			if !slices.ContainsFunc(problem.Errors, hasAdvice) {
				t.Errorf("%s %s returned %v, want the advice to write %s=1", r.method, target, problem.Errors, name)
			}
		}
	}
	if !slices.Contains(checked, "/v1/skus/import?paused") {
		t.Errorf("the test checked %q, want all switches, such as paused of an import", checked)
	}
}

// TestSwitchForms checks the forms that released clients send. PHP sends an empty value for false.
func TestSwitchForms(t *testing.T) {
	h := newHarnessWithShirts(t)
	const pause = `{"skus":["T-1-XL"],"paused":true}`
	h.do("POST", "/v1/bulk?list_rejected=1&dry%5Frun", pause).wantProblem(http.StatusBadRequest, "invalid-request")
	h.do("POST", "/v1/bulk?dry_run=1", pause).wantStatus(http.StatusOK)
	if got := h.listSKUNames("filter=paused"); got != "" {
		t.Errorf("after a rejected request and a dry run, %q is paused, want nothing", got)
	}
	h.do("POST", "/v1/bulk?dry_run=", pause).wantStatus(http.StatusOK)
	if got := h.listSKUNames("filter=paused"); got != "T-1-XL" {
		t.Errorf("after an empty dry_run, %q is paused, want T-1-XL", got)
	}
	h.do("GET", "/readyz?verbose", "").wantStatus(http.StatusOK)
}
