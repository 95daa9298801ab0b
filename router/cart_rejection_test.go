package router

import (
	"errors"
	"testing"

	"stockade/router/api"
)

// TestRejectionReportsPausedAlternative checks that a pause is blamed only if the whole cart could succeed without it.
func TestRejectionReportsPausedAlternative(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "empty", 0)
	mustCreateSKU(t, r, "also-empty", 0)
	mustCreateSKU(t, r, "paused", 3)
	mustCreateSKU(t, r, "ended", 3, func(p *api.PatchSKURequest) { p.SaleEndsAt = 1 })
	mustPause(t, r, "paused")
	mustPause(t, r, "ended")
	for name, tc := range map[string]struct {
		lines []api.Line
		want  bool
	}{
		"paused-first":     {[]api.Line{anyOf(3, "paused", "empty")}, true},
		"paused-last":      {[]api.Line{anyOf(3, "empty", "paused")}, true},
		"before-unknown":   {[]api.Line{anyOf(3, "paused", "unknown")}, true},
		"nothing-paused":   {[]api.Line{anyOf(1, "empty", "also-empty")}, false},
		"too-few-units":    {[]api.Line{anyOf(4, "paused", "empty")}, false},
		"sale-has-ended":   {[]api.Line{anyOf(1, "ended", "empty")}, false},
		"other-line-short": {[]api.Line{anyOf(1, "paused", "empty"), {SKU: "also-empty", Quantity: 1}}, false},
	} {
		for _, key := range []string{name, ""} {
			_, err := r.Reserve(t.Context(), cartRequest(key, tc.lines...))
			if rejection, ok := errors.AsType[*Rejection](err); !ok || rejection.MaySucceedAfterResume != tc.want {
				t.Errorf("%s with the key %q: got %#v, want a rejection with MaySucceedAfterResume %v", name, key, err, tc.want)
			}
		}
	}
}
