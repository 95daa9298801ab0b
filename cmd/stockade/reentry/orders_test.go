package reentry

import (
	"testing"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// TestOrderOfBackupIsNeverEnteredAgain has an order that the cluster has purged since the restore.
func TestOrderOfBackupIsNeverEnteredAgain(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 5})
	s.order("a", "", missing.OrderLine{SKU: "tee", Sold: 1, Shipped: 1}).StatusInBackup = api.StatusConfirmed
	report, _ := s.mustApply(t)
	expectLines(t, "the cluster", s.describe(), "tee: 5 on hand, paused=true")
	expectLines(t, "the problems", describeProblems(report),
		"events:1: Cannot ship order a: reservation-not-found", "tee: It has 1 unresolved line, such as events:1.")
}

// TestOpenOriginalPreventsReplacement has an original that cannot be canceled, so an application could still confirm it.
func TestOpenOriginalPreventsReplacement(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 5})
	s.original("a", api.StatusReserved, api.StatusReserved, one("tee")).IsUnchanged = false
	s.respondFirst(actionsRoute.path, api.BatchAnswer{Results: []api.BatchResult{{Problem: conflict("rejected")}}})
	report, _ := s.mustApply(t)
	expectLines(t, "the cluster", s.describe(), "a: reserved", "tee: 5 on hand, paused=true")
	expectLines(t, "the problems", describeProblems(report),
		"events:1: Cannot cancel the outdated reservation of order a: rejected", "tee: It has 1 unresolved line, such as events:1.")
}

func TestAbsentOrderOfEarlierRunIsUnresolved(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 5})
	s.order("a", "", one("tee"))
	report, _ := s.mustApply(t, OrderIDs{Old: "a", New: "absent"})
	expectLines(t, "the problems", describeProblems(report),
		"events:1: Cannot read order a: reservation-not-found", "tee: It has 1 unresolved line, such as events:1.")
}

// TestEarlierOrderMayHaveEmptyLine has a SKU that the buyer removed from the cart before paying.
func TestEarlierOrderMayHaveEmptyLine(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 5})
	s.original("a", api.StatusReserved, api.StatusConfirmed, one("tee"))
	s.find("a").unshipped["cap"] = 0
	report, _ := s.mustApply(t, OrderIDs{Old: "a", New: "a"})
	expectLines(t, "the problems", describeProblems(report))
}
