package skucmd

import (
	"strings"
	"testing"

	"stockade/router/api"
)

// TestShowHistory checks the output for the newest seconds, which have unit counts but no response counts yet.
func TestShowHistory(t *testing.T) {
	var out strings.Builder
	showHistory(&out, &api.History{Data: []api.HistoryRow{{Held: 1}}}, nil)
	if strings.Contains(out.String(), "Responses") {
		t.Errorf("showHistory printed %s, want no response counts", out.String())
	}
}

func TestHistoryShowsMissedDemand(t *testing.T) {
	var out strings.Builder
	showHistory(&out, &api.History{Data: []api.HistoryRow{{MissedDemand: 95}}}, nil)
	if !strings.Contains(out.String(), "\tMISSED\n") || !strings.Contains(out.String(), "\t95\n") {
		t.Errorf("showHistory printed %s, want 95 in the last column, MISSED", out.String())
	}
}

func TestHistoryOfDeletedSKUHasNoStock(t *testing.T) {
	var out strings.Builder
	showHistory(&out, &api.History{Deleted: true, Data: []api.HistoryRow{{Sold: 2}}}, nil)
	if want := "\t0\t2\t0\t-\t"; !strings.Contains(out.String(), want) {
		t.Errorf("showHistory printed %q, want it to contain %q", out.String(), want)
	}
}

func TestHistoryShowsTheEstimateOfADraw(t *testing.T) {
	var out strings.Builder
	showHistory(&out, &api.History{EstimatedMissedDemand: 490, Data: []api.HistoryRow{{Held: 10}}}, nil)
	if want := "about 490 (estimated"; !strings.Contains(out.String(), want) {
		t.Errorf("showHistory printed %q, want it to contain %q", out.String(), want)
	}
}
