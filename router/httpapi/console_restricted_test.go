package httpapi

import (
	"net/http"
	"slices"
	"testing"

	"stockade/router/console"
)

func TestRestrictedViewNamesOnlyTheSKUsOfThePrefix(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	for token, want := range map[string][]string{"own": {"demo"}, "other": nil, "wall": nil} {
		var view console.RestrictedView
		h.do("GET", "/console/restricted?limit=1000", "", headers[token]).wantStatus(http.StatusOK).decode(&view)
		if !slices.Equal(view.SKUs, want) {
			t.Errorf("the token %s got the SKUs %q, want %q", token, view.SKUs, want)
		}
	}
}
