package backupcmd

import (
	"strings"
	"testing"

	"stockade/cmd/stockade/reentry"
	"stockade/cmd/stockade/reentry/missing"
)

// TestGapWarnsOfOverselling checks that nobody can mistake a gap for a line whose SKUs are paused.
func TestGapWarnsOfOverselling(t *testing.T) {
	for kind, wantWarning := range map[missing.Kind]bool{missing.KindGap: true, missing.KindCount: false} {
		changes := &missing.Changes{Listed: []missing.Listed{{Kind: kind}}}
		report := &reentry.Report{Unresolved: []reentry.Unresolved{{Listed: changes.Listed[0]}}}
		var preview, result strings.Builder
		newReenterPreview(&reentry.Plan{Changes: changes}).show(&preview)
		showReenterResult(&result, newReenterResult(report, changes, "ids.jsonl"))
		for _, output := range []string{preview.String(), result.String()} {
			if strings.Contains(output, "A gap pauses no SKU") != wantWarning {
				t.Errorf("the output for a %s is %q, want a warning only for a gap", kind, output)
			}
		}
	}
}
