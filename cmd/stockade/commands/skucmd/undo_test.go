package skucmd

import (
	"strings"
	"testing"

	"stockade/router/api"
)

func TestUndoPointsOutReadyPreorders(t *testing.T) {
	result := &api.BulkResult{Total: 1, Changed: 1, Shortfall: 2, ReadyPreorderSKUs: []string{"kite"}}
	var preview, done strings.Builder
	showUndoPreview(&preview, result)
	showUndoResult(&done, result)
	for _, output := range []string{preview.String(), done.String()} {
		for _, want := range []string{"a shortfall of 2 units", "may be missing: kite", "stockade sku preorders"} {
			if !strings.Contains(output, want) {
				t.Errorf("the output is %q, want it to contain %q", output, want)
			}
		}
	}
}
