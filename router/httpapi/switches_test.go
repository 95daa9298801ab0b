package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/openapitest"
	"stockade/router/api"
)

// TestWriteRejectsSwitchWithoutValue covers every boolean parameter of every write.
func TestWriteRejectsSwitchWithoutValue(t *testing.T) {
	h := newHarness(t)
	var checked []string
	for _, r := range allRoutes(false) {
		for _, name := range r.queryParams {
			if r.method == http.MethodGet || !isDescribedAsSwitch(r, name) {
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

// isDescribedAsSwitch reports whether the API description gives a query parameter the value "true".
func isDescribedAsSwitch(r route, name string) bool {
	resolve := func(value any) map[string]any {
		if ref, ok := value.(map[string]any)["$ref"].(string); ok {
			value, _ = loadOpenAPI().Resolve(strings.TrimPrefix(ref, "#"))
		}
		return value.(map[string]any)
	}
	operation := "/paths/" + openapitest.EscapePointerToken(openAPIPath(r.path)) + "/" + strings.ToLower(r.method)
	parameters, _ := loadOpenAPI().Resolve(operation + "/parameters")
	for _, listed := range parameters.([]any) {
		if parameter := resolve(listed); parameter["name"] == name {
			values, _ := resolve(parameter["schema"])["enum"].([]any)
			return slices.Contains(values, "true")
		}
	}
	return false
}

// TestWriteRejectsEmptyParameter covers every parameter of every write, and dry_run also where it is unknown.
func TestWriteRejectsEmptyParameter(t *testing.T) {
	h := newHarness(t)
	for _, r := range allRoutes(false) {
		if r.method == http.MethodGet || r.op == opPprof {
			continue
		}
		for _, name := range slices.Concat(r.queryParams, []string{"dry_run"}) {
			want := "has no value"
			if !slices.Contains(r.queryParams, name) {
				want = "is unknown"
			}
			for _, target := range []string{r.path + "?" + name, r.path + "?" + name + "="} {
				problem := h.do(r.method, target, "{}").wantProblem(http.StatusBadRequest, "invalid-request")
				isWanted := func(e api.FieldError) bool { return e.Parameter == name && strings.HasPrefix(e.Detail, want) }
				if !slices.ContainsFunc(problem.Errors, isWanted) {
					t.Errorf("%s %s returned %v, want the error that %s %s", r.method, target, problem.Errors, name, want)
				}
			}
		}
	}
}

func TestEmptyValuesThatAreValid(t *testing.T) {
	h := newHarness(t)
	h.do("GET", "/v1/skus?prefix=", "").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/import?columns=reserved=", "sku,on_hand,reserved\njug,5,1\n").wantStatus(http.StatusOK)
}

func TestSwitchForms(t *testing.T) {
	h := newHarnessWithShirts(t)
	const pause = `{"skus":["T-1-XL"],"paused":true}`
	h.do("POST", "/v1/bulk?list_rejected=1&dry%5Frun", pause).wantProblem(http.StatusBadRequest, "invalid-request")
	h.do("POST", "/v1/bulk?dry_run=", pause).wantProblem(http.StatusBadRequest, "invalid-request")
	h.do("POST", "/v1/bulk?dry_run=1", pause).wantStatus(http.StatusOK)
	if got := h.listSKUNames("filter=paused"); got != "" {
		t.Errorf("after rejected requests and a dry run, %q is paused, want nothing", got)
	}
	h.do("POST", "/v1/bulk?dry_run=0", pause).wantStatus(http.StatusOK)
	if got := h.listSKUNames("filter=paused"); got != "T-1-XL" {
		t.Errorf("after dry_run=0, %q is paused, want T-1-XL", got)
	}
	h.do("GET", "/readyz?verbose", "").wantStatus(http.StatusOK)
}
