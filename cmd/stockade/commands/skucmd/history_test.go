package skucmd

import (
	"strings"
	"testing"

	"stockade/router/api"
)

// TestShowHistory checks the output for the newest seconds, which have unit counts but no response counts yet.
func TestShowHistory(t *testing.T) {
	var out strings.Builder
	showHistory(&out, &api.History{Data: []api.HistoryRow{{Held: 1}}})
	if strings.Contains(out.String(), "Responses") {
		t.Errorf("showHistory printed %s, want no response counts", out.String())
	}
}
