package checker

import (
	"strings"
	"testing"
	"time"
)

// returnCall returns a call that returns units of reservation r1 of key a. The response reports unitsAfter
// remaining units.
func back(op string, units, from, to int, o Outcome, has int) Call {
	c := act(Return, "a", "r1", from, to, o)
	c.Op, c.Units, c.Has = op, units, has
	return c
}

// afterSale returns a history in which all three units are sold, followed by more calls.
func sold(more ...Call) []Call {
	return append([]Call{reserve("a", 3, 1, 2, Held, "r1"), act(Confirm, "a", "r1", 3, 4, Sold)}, more...)
}

// readWithUnits returns a read call whose response reports the given number of units.
func has(from, to int, o Outcome, units int) Call {
	c := act(Read, "a", "r1", from, to, o)
	c.Has = units
	return c
}

// finalState returns a final state with the status and units of r1, and the reserved or committed units of the SKU
// s.
func inTheEnd(status Outcome, has, taken int) *Final {
	return &Final{At: at(90), Status: map[string]Outcome{"r1": status}, Has: map[string]int{"r1": has}, Taken: map[string]int{"s": taken}}
}

func TestReturns(t *testing.T) {
	judge(t, map[string]sample{
		"partial return and then the rest": {calls: sold(
			back("x", 1, 5, 6, Sold, 2), has(7, 8, Sold, 2), back("y", 2, 9, 10, Returned, 0), has(11, 12, Returned, 0),
		), final: inTheEnd(Returned, 0, 0)},
		"retry gets the original response": {calls: sold(
			back("x", 1, 5, 6, Sold, 2), back("y", 1, 7, 8, Sold, 1), back("x", 1, 9, 10, Sold, 2), has(11, 12, Sold, 1),
		), final: inTheEnd(Sold, 1, 1)},
		"retry gets another response": {calls: sold(
			back("x", 1, 5, 6, Sold, 2), back("y", 1, 7, 8, Sold, 1), back("x", 1, 9, 10, Sold, 1),
		), wrong: "key a"},
		"applied twice in the response": {calls: sold(
			back("x", 1, 5, 6, Unknown, 0), back("x", 1, 7, 8, Sold, 1),
		), wrong: "key a"},
		"applied twice in a later read": {calls: sold(
			back("x", 1, 5, 6, Unknown, 0), back("x", 1, 7, 8, Sold, 2), has(9, 10, Sold, 1),
		), wrong: "key a"},
		"applied twice in the final reservation": {calls: sold(
			back("x", 1, 5, 6, Sold, 2),
		), final: inTheEnd(Sold, 1, 1), wrong: "key a"},
		"applied twice in the final stock": {calls: sold(
			back("x", 1, 5, 6, Sold, 2),
		), final: &Final{Taken: map[string]int{"s": 1}}, wrong: "in the end 1 units"},
		"not applied in a later read": {calls: sold(
			back("x", 1, 5, 6, Sold, 2), has(7, 8, Sold, 3),
		), wrong: "key a"},
		"not applied in the final reservation": {calls: sold(
			back("x", 3, 5, 6, Returned, 0),
		), final: inTheEnd(Sold, 3, 3), wrong: "key a"},
		"not applied in the final stock": {calls: sold(
			back("x", 3, 5, 6, Returned, 0),
		), final: &Final{Taken: map[string]int{"s": 3}}, wrong: "in the end 3 units"},
		"unknown return took effect":                        {calls: sold(back("x", 1, 5, 6, Unknown, 0), has(7, 8, Sold, 3), has(9, 10, Sold, 2)), final: inTheEnd(Sold, 2, 2)},
		"unknown return had no effect":                      {calls: sold(back("x", 1, 5, 6, Unknown, 0), has(9, 10, Sold, 3)), final: inTheEnd(Sold, 3, 3)},
		"unexecuted return changes the final reservation":   {calls: sold(back("x", 1, 5, 6, NotDone, 0)), final: inTheEnd(Sold, 2, 2), wrong: "key a"},
		"unexecuted return changes the final stock":         {calls: sold(back("x", 1, 5, 6, NotDone, 0)), final: &Final{Taken: map[string]int{"s": 2}}, wrong: "in the end 2 units"},
		"more than was sold":                                {calls: sold(back("x", 2, 5, 6, Sold, 1), back("y", 2, 7, 8, Returned, 0)), wrong: "key a"},
		"return before the sale":                            {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), back("x", 3, 5, 6, Returned, 0)}, wrong: "key a"},
		"return before the sale is rejected":                {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), back("x", 3, 5, 6, NotSold, 0)}},
		"rejected as unconfirmed after the sale":            {calls: sold(back("x", 1, 5, 6, NotSold, 0)), wrong: "key a"},
		"confirm after a return":                            {calls: sold(back("x", 3, 5, 6, Returned, 0), act(Confirm, "a", "r1", 7, 8, Returned))},
		"cancel after a return is rejected":                 {calls: sold(back("x", 3, 5, 6, Returned, 0), act(Cancel, "a", "r1", 7, 8, Sold))},
		"more than was sold, without units in the response": {calls: sold(back("x", 2, 5, 6, Sold, 1), back("y", 2, 7, 8, Sold, 0)), wrong: "key a"},
		"reported as fully returned although units remain":  {calls: sold(back("x", 1, 5, 6, Returned, 0)), wrong: "key a"},
		"unknown return takes effect before the sale":       {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), back("x", 1, 5, 6, Unknown, 0), has(7, 8, Held, 2)}, wrong: "key a"},
		"first of two unknown returns took effect": {calls: sold(
			back("x", 1, 5, 6, Unknown, 0), back("y", 1, 5, 6, Unknown, 0), has(7, 8, Sold, 2), back("y", 1, 9, 10, Sold, 1), back("x", 1, 11, 12, Sold, 2),
		)},
		"second of two unknown returns took effect": {calls: sold(
			back("x", 1, 5, 6, Unknown, 0), back("y", 1, 5, 6, Unknown, 0), has(7, 8, Sold, 2), back("x", 1, 9, 10, Sold, 1), back("y", 1, 11, 12, Sold, 2),
		)},
		"reserve replay excludes returned units": {calls: sold(
			back("x", 1, 5, 6, Sold, 2), func() Call { c := reserve("a", 3, 7, 8, Held, "r1"); c.Has = 2; return c }(),
		), final: inTheEnd(Sold, 2, 2)},
		"reservation has fewer units than requested": {calls: []Call{
			func() Call { c := reserve("a", 3, 1, 2, Held, "r1"); c.Has = 2; return c }(),
		}, wrong: "key a"},
	})
}

// TestReturnedUnits checks that returned units may be reserved as soon as the return starts, and must be available
// once it has been acknowledged.
func TestReturnedUnits(t *testing.T) {
	judge(t, map[string]sample{
		"reserved again": {calls: sold(back("x", 2, 10, 20, Sold, 1), reserve("b", 2, 11, 12, Held, "r2"))},
		"reserved again before the return": {calls: sold(
			reserve("b", 2, 5, 6, Held, "r2"), back("x", 2, 10, 20, Sold, 1),
		), wrong: "5 units of s are held"},
		"more units are reserved than were returned": {calls: sold(
			back("x", 1, 10, 20, Sold, 2), reserve("b", 2, 30, 31, Held, "r2"),
		), wrong: "4 units of s are held"},
		"reserved again after an unknown return": {calls: sold(
			back("x", 2, 10, 20, Unknown, 0), reserve("b", 2, 30, 31, Held, "r2"),
		)},
		"reserved again after an unexecuted return": {calls: sold(
			back("x", 2, 10, 20, NotDone, 0), reserve("b", 2, 30, 31, Held, "r2"),
		), wrong: "5 units of s are held"},
		"rejection during the return":                {calls: sold(back("x", 2, 10, 20, Sold, 1), reserve("b", 2, 18, 19, Short, ""))},
		"rejection soon after the return":            {calls: sold(back("x", 2, 10, 20, Sold, 1), reserve("b", 2, 24, 30, Short, ""))},
		"rejection long after the return":            {calls: sold(back("x", 2, 10, 20, Sold, 1), reserve("b", 2, 27, 30, Short, "")), wrong: "2 units of s were refused"},
		"rejection of more units than were returned": {calls: sold(back("x", 2, 10, 20, Sold, 1), reserve("b", 3, 27, 30, Short, ""))},
		"rejection after an unknown return": {calls: sold(
			back("x", 2, 10, 20, Unknown, 0), reserve("b", 2, 27, 30, Short, ""),
		)},
		"rejection long after a retried return": {calls: sold(
			back("x", 2, 10, 20, Unknown, 0), back("x", 2, 12, 15, Sold, 1), reserve("b", 2, 27, 30, Short, ""),
		), wrong: "2 units of s were refused"},
	})
}

// TestNonLinearizableReturnIsDetected checks a history that has no linearization, although its totals are possible.
// The reservation of b proves that the return had taken effect, so c should not have been rejected.
func TestNoOrderOfReturnsIsNoticed(t *testing.T) {
	calls := sold(
		back("x", 2, 10, 40, Sold, 1),
		reserve("b", 1, 11, 12, Held, "r2"),
		reserve("c", 1, 20, 21, Short, ""),
	)
	rules := Rules{Stock: map[string]int{"s": 3}}
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Fatalf("checking only the totals found %v, want no violations", r.Violations)
	}
	rules.Patience = time.Minute
	r := Check(calls, rules, nil)
	if len(r.Violations) != 1 || !strings.Contains(r.Violations[0].What, "no order") {
		t.Errorf("got the report %v with %v, want one violation because there is no linearization", r, r.Violations)
	}
	calls[2].Units, calls[2].Has = 1, 2 // Only one unit is returned, and b reserves it.
	if r := Check(calls, rules, nil); len(r.Violations) > 0 || len(r.Ordered) != 1 {
		t.Errorf("got the report %v with %v, want a linearized SKU and no violations", r, r.Violations)
	}
}
