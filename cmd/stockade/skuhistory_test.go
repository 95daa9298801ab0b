package main

import (
	"strings"
	"testing"

	"stockade/router/api"
)

// TestShowHistory: the newest seconds have units, and no answers yet.
func TestShowHistory(t *testing.T) {
	var out strings.Builder
	showHistory(&out, &api.History{Data: []api.HistoryRow{{Held: 1}}})
	if strings.Contains(out.String(), "Responses") {
		t.Error(out.String())
	}
}
