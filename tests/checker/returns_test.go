package checker

import (
	"strings"
	"testing"
	"time"
)

// returnCall returns a call that returns units of reservation r1 of key a. The response reports unitsAfter
// remaining units.
func returnCall(op string, units, from, to int, o Outcome, unitsAfter int) Call {
	c := actionCall(Return, "a", "r1", from, to, o)
	c.OperationKey, c.Units, c.ReservationUnits = op, units, unitsAfter
	return c
}

// afterSale returns a history in which all three units are sold, followed by more calls.
func afterSale(more ...Call) []Call {
	return append([]Call{reserveCall("a", 3, 1, 2, Reserved, "r1"), actionCall(Confirm, "a", "r1", 3, 4, Sold)}, more...)
}

// readWithUnits returns a read call whose response reports the given number of units.
func readWithUnits(from, to int, o Outcome, units int) Call {
	c := actionCall(Read, "a", "r1", from, to, o)
	c.ReservationUnits = units
	return c
}

// finalState returns a final state with the status and units of r1, and the reserved or committed units of the SKU
// s.
func finalState(status Outcome, unitsAfter, taken int) *FinalState {
	return &FinalState{At: millis(90), StatusByReservationID: map[string]Outcome{"r1": status}, ReservationUnits: map[string]int{"r1": unitsAfter}, ReservedOrCommitted: map[string]int{"s": taken}}
}

func TestReturns(t *testing.T) {
	checkHistories(t, map[string]historyCase{
		"partial return and then the rest": {calls: afterSale(
			returnCall("x", 1, 5, 6, Sold, 2), readWithUnits(7, 8, Sold, 2), returnCall("y", 2, 9, 10, FullyReturned, 0), readWithUnits(11, 12, FullyReturned, 0),
		), final: finalState(FullyReturned, 0, 0)},
		"retry gets the original response": {calls: afterSale(
			returnCall("x", 1, 5, 6, Sold, 2), returnCall("y", 1, 7, 8, Sold, 1), returnCall("x", 1, 9, 10, Sold, 2), readWithUnits(11, 12, Sold, 1),
		), final: finalState(Sold, 1, 1)},
		"retry gets another response": {calls: afterSale(
			returnCall("x", 1, 5, 6, Sold, 2), returnCall("y", 1, 7, 8, Sold, 1), returnCall("x", 1, 9, 10, Sold, 1),
		), wantViolation: "key a"},
		"applied twice in the response": {calls: afterSale(
			returnCall("x", 1, 5, 6, Unknown, 0), returnCall("x", 1, 7, 8, Sold, 1),
		), wantViolation: "key a"},
		"applied twice in a later read": {calls: afterSale(
			returnCall("x", 1, 5, 6, Unknown, 0), returnCall("x", 1, 7, 8, Sold, 2), readWithUnits(9, 10, Sold, 1),
		), wantViolation: "key a"},
		"applied twice in the final reservation": {calls: afterSale(
			returnCall("x", 1, 5, 6, Sold, 2),
		), final: finalState(Sold, 1, 1), wantViolation: "key a"},
		"applied twice in the final stock": {calls: afterSale(
			returnCall("x", 1, 5, 6, Sold, 2),
		), final: &FinalState{ReservedOrCommitted: map[string]int{"s": 1}}, wantViolation: "in the end 1 units"},
		"not applied in a later read": {calls: afterSale(
			returnCall("x", 1, 5, 6, Sold, 2), readWithUnits(7, 8, Sold, 3),
		), wantViolation: "key a"},
		"not applied in the final reservation": {calls: afterSale(
			returnCall("x", 3, 5, 6, FullyReturned, 0),
		), final: finalState(Sold, 3, 3), wantViolation: "key a"},
		"not applied in the final stock": {calls: afterSale(
			returnCall("x", 3, 5, 6, FullyReturned, 0),
		), final: &FinalState{ReservedOrCommitted: map[string]int{"s": 3}}, wantViolation: "in the end 3 units"},
		"unknown return took effect":                        {calls: afterSale(returnCall("x", 1, 5, 6, Unknown, 0), readWithUnits(7, 8, Sold, 3), readWithUnits(9, 10, Sold, 2)), final: finalState(Sold, 2, 2)},
		"unknown return had no effect":                      {calls: afterSale(returnCall("x", 1, 5, 6, Unknown, 0), readWithUnits(9, 10, Sold, 3)), final: finalState(Sold, 3, 3)},
		"unexecuted return changes the final reservation":   {calls: afterSale(returnCall("x", 1, 5, 6, NotExecuted, 0)), final: finalState(Sold, 2, 2), wantViolation: "key a"},
		"unexecuted return changes the final stock":         {calls: afterSale(returnCall("x", 1, 5, 6, NotExecuted, 0)), final: &FinalState{ReservedOrCommitted: map[string]int{"s": 2}}, wantViolation: "in the end 2 units"},
		"more than was sold":                                {calls: afterSale(returnCall("x", 2, 5, 6, Sold, 1), returnCall("y", 2, 7, 8, FullyReturned, 0)), wantViolation: "key a"},
		"return before the sale":                            {calls: []Call{reserveCall("a", 3, 1, 2, Reserved, "r1"), returnCall("x", 3, 5, 6, FullyReturned, 0)}, wantViolation: "key a"},
		"return before the sale is rejected":                {calls: []Call{reserveCall("a", 3, 1, 2, Reserved, "r1"), returnCall("x", 3, 5, 6, NotConfirmed, 0)}},
		"rejected as unconfirmed after the sale":            {calls: afterSale(returnCall("x", 1, 5, 6, NotConfirmed, 0)), wantViolation: "key a"},
		"confirm after a return":                            {calls: afterSale(returnCall("x", 3, 5, 6, FullyReturned, 0), actionCall(Confirm, "a", "r1", 7, 8, FullyReturned))},
		"cancel after a return is rejected":                 {calls: afterSale(returnCall("x", 3, 5, 6, FullyReturned, 0), actionCall(Cancel, "a", "r1", 7, 8, Sold))},
		"more than was sold, without units in the response": {calls: afterSale(returnCall("x", 2, 5, 6, Sold, 1), returnCall("y", 2, 7, 8, Sold, 0)), wantViolation: "key a"},
		"reported as fully returned although units remain":  {calls: afterSale(returnCall("x", 1, 5, 6, FullyReturned, 0)), wantViolation: "key a"},
		"unknown return takes effect before the sale":       {calls: []Call{reserveCall("a", 3, 1, 2, Reserved, "r1"), returnCall("x", 1, 5, 6, Unknown, 0), readWithUnits(7, 8, Reserved, 2)}, wantViolation: "key a"},
		"first of two unknown returns took effect": {calls: afterSale(
			returnCall("x", 1, 5, 6, Unknown, 0), returnCall("y", 1, 5, 6, Unknown, 0), readWithUnits(7, 8, Sold, 2), returnCall("y", 1, 9, 10, Sold, 1), returnCall("x", 1, 11, 12, Sold, 2),
		)},
		"second of two unknown returns took effect": {calls: afterSale(
			returnCall("x", 1, 5, 6, Unknown, 0), returnCall("y", 1, 5, 6, Unknown, 0), readWithUnits(7, 8, Sold, 2), returnCall("x", 1, 9, 10, Sold, 1), returnCall("y", 1, 11, 12, Sold, 2),
		)},
		"reserve replay excludes returned units": {calls: afterSale(
			returnCall("x", 1, 5, 6, Sold, 2), func() Call { c := reserveCall("a", 3, 7, 8, Reserved, "r1"); c.ReservationUnits = 2; return c }(),
		), final: finalState(Sold, 2, 2)},
		"reservation has fewer units than requested": {calls: []Call{
			func() Call { c := reserveCall("a", 3, 1, 2, Reserved, "r1"); c.ReservationUnits = 2; return c }(),
		}, wantViolation: "key a"},
	})
}

// TestReturnedUnits checks that returned units may be reserved as soon as the return starts, and must be available
// once it has been acknowledged.
func TestReturnedUnits(t *testing.T) {
	checkHistories(t, map[string]historyCase{
		"reserved again": {calls: afterSale(returnCall("x", 2, 10, 20, Sold, 1), reserveCall("b", 2, 11, 12, Reserved, "r2"))},
		"reserved again before the return": {calls: afterSale(
			reserveCall("b", 2, 5, 6, Reserved, "r2"), returnCall("x", 2, 10, 20, Sold, 1),
		), wantViolation: "5 units of s are reserved or sold"},
		"more units are reserved than were returned": {calls: afterSale(
			returnCall("x", 1, 10, 20, Sold, 2), reserveCall("b", 2, 30, 31, Reserved, "r2"),
		), wantViolation: "4 units of s are reserved or sold"},
		"reserved again after an unknown return": {calls: afterSale(
			returnCall("x", 2, 10, 20, Unknown, 0), reserveCall("b", 2, 30, 31, Reserved, "r2"),
		)},
		"reserved again after an unexecuted return": {calls: afterSale(
			returnCall("x", 2, 10, 20, NotExecuted, 0), reserveCall("b", 2, 30, 31, Reserved, "r2"),
		), wantViolation: "5 units of s are reserved or sold"},
		"rejection during the return":                {calls: afterSale(returnCall("x", 2, 10, 20, Sold, 1), reserveCall("b", 2, 18, 19, InsufficientStock, ""))},
		"rejection soon after the return":            {calls: afterSale(returnCall("x", 2, 10, 20, Sold, 1), reserveCall("b", 2, 24, 30, InsufficientStock, ""))},
		"rejection long after the return":            {calls: afterSale(returnCall("x", 2, 10, 20, Sold, 1), reserveCall("b", 2, 27, 30, InsufficientStock, "")), wantViolation: "2 units of s were rejected"},
		"rejection of more units than were returned": {calls: afterSale(returnCall("x", 2, 10, 20, Sold, 1), reserveCall("b", 3, 27, 30, InsufficientStock, ""))},
		"rejection after an unknown return": {calls: afterSale(
			returnCall("x", 2, 10, 20, Unknown, 0), reserveCall("b", 2, 27, 30, InsufficientStock, ""),
		)},
		"rejection long after a retried return": {calls: afterSale(
			returnCall("x", 2, 10, 20, Unknown, 0), returnCall("x", 2, 12, 15, Sold, 1), reserveCall("b", 2, 27, 30, InsufficientStock, ""),
		), wantViolation: "2 units of s were rejected"},
	})
}

// TestNonLinearizableReturnIsDetected checks a history that has no linearization, although its totals are possible.
// The reservation of b proves that the return had taken effect, so c should not have been rejected.
func TestNonLinearizableReturnIsDetected(t *testing.T) {
	calls := afterSale(
		returnCall("x", 2, 10, 40, Sold, 1),
		reserveCall("b", 1, 11, 12, Reserved, "r2"),
		reserveCall("c", 1, 20, 21, InsufficientStock, ""),
	)
	rules := Rules{InitialStock: map[string]int{"s": 3}}
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Fatalf("checking only the totals found %v, want no violations", r.Violations)
	}
	rules.LinearizationTimeout = time.Minute
	r := Check(calls, rules, nil)
	if len(r.Violations) != 1 || !strings.Contains(r.Violations[0].Description, "rejections of s are not linearizable") {
		t.Errorf("got the report %v with %v, want one violation because there is no linearization", r, r.Violations)
	}
	calls[2].Units, calls[2].ReservationUnits = 1, 2 // Only one unit is returned, and b reserves it.
	if r := Check(calls, rules, nil); len(r.Violations) > 0 || len(r.LinearizedSKUs) != 1 {
		t.Errorf("got the report %v with %v, want a linearized SKU and no violations", r, r.Violations)
	}
}
