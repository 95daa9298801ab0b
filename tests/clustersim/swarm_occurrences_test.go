package clustersim

import (
	"slices"
	"sync"
	"testing"

	"stockade/tests/checker"
)

const (
	// ciRuns is the number of seeds that .ci/run selects.
	ciRuns = 4
	// runsForAllKinds is the number of runs with defaultFaults in which every kind of fault, change and call must occur.
	runsForAllKinds = 30
)

// occurrences counts what the runs of the swarm have done, so that a check cannot pass for lack of cases. It is safe for
// concurrent use.
type occurrences struct {
	mu     sync.Mutex
	counts map[string]int
}

func (o *occurrences) add(name string) { o.addCount(name, 1) }

func (o *occurrences) addCount(name string, count int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.counts == nil {
		o.counts = map[string]int{}
	}
	o.counts[name] += count
}

// addResults adds the faults of a finished run, and the calls of its single-line clients.
func (o *occurrences) addResults(sim *simulation) {
	for name, count := range sim.faultCounts {
		o.addCount(name, count)
	}
	for kind, count := range sim.report.Succeeded {
		o.addCount(checkedCall(kind), count)
	}
	for outcome, count := range sim.lastThirdOutcomes() {
		o.addCount(lateOutcome(outcome), count)
	}
}

func checkedCall(kind checker.Kind) string { return "checked " + string(kind) }

func lateOutcome(outcome checker.Outcome) string { return "late " + string(outcome) }

// check fails if something has not occurred that the given number of runs is certain to include.
func (o *occurrences) check(t *testing.T, runs uint64) {
	var want []string
	if runs >= ciRuns {
		want = append(want, "accepted cart", "reservations", "confirm", "cancel", "restock", "confirmed item", "rejected item")
		want = append(want, "retry after an opposite change",
			"buyer-required", "lines-exceed-reservation", "reservation-canceled", "from-required", "idempotency-key-required")
		want = append(want, "dated move", "included movement", "undo after a count", "undo without a count", "key in another case")
		// A run that sells out early tests little.
		want = append(want, lateOutcome(checker.Reserved), lateOutcome(checker.InsufficientStock), lateOutcome(checker.Canceled))
	}
	if runs >= runsForAllKinds {
		want = append(want, "item that needs a retry", "effective pause", "write to a quorum", "join", "remove", "replace", "drain", "split", "upgrade")
		want = append(want, "extend", "change", "exchange", "ship", "cancel-shipment", "return", "adjust", "count", "move",
			"waitlist", "pause", "resume", "batch", "release", "bulk", "erase", "GET", "PUT", "PATCH", "DELETE")
		want = append(want, "movement that needs a retry", "shortfall after a move", "delivery across the upgrade")
		for _, kind := range []checker.Kind{checker.Extend, checker.Change, checker.Ship, checker.Return, checker.Restock, checker.Adjust, checker.Count} {
			want = append(want, checkedCall(kind))
		}
		for _, f := range faultsOfFiveReplicas() {
			want = append(want, f.name)
		}
	}
	if missing := slices.DeleteFunc(want, func(name string) bool { return o.counts[name] > 0 }); len(missing) > 0 {
		t.Errorf("%d runs had no %q, want at least one of each", runs, missing)
	}
}
