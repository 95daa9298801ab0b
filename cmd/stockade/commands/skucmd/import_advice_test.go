package skucmd

import (
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/router/imports"
)

// TestDeliveryFlagIsNotOfferedAfterPartialImport checks that the summary never suggests a restock with a file whose new
// SKUs already have their units.
func TestDeliveryFlagIsNotOfferedAfterPartialImport(t *testing.T) {
	exists := api.ImportReason{Code: "sku-exists", Lines: "2", Hint: api.NewHint("delivery", "REFERENCE")}
	matches := exists
	matches.MatchesFile = true
	for _, c := range []struct {
		name      string
		summary   api.ImportSummary
		isOffered bool
	}{
		{"nothing created", api.ImportSummary{Reasons: []api.ImportReason{exists}}, true},
		{"dry run", api.ImportSummary{DryRun: true, Created: 1, Reasons: []api.ImportReason{exists}}, true},
		{"partial import", api.ImportSummary{Created: 1, Reasons: []api.ImportReason{exists}}, false},
		{"repeated partial import", api.ImportSummary{Reasons: []api.ImportReason{exists, matches}}, false},
	} {
		var output strings.Builder
		showImportSummary(&output, &c.summary, &imports.Import{})
		if got := strings.Contains(output.String(), "--delivery"); got != c.isOffered {
			t.Errorf("%s: the summary offers --delivery: %t, want %t:\n%s", c.name, got, c.isOffered, &output)
		}
	}
}
