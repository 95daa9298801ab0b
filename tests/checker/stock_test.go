package checker

import (
	"strings"
	"testing"
	"time"
)

// stockCall returns a call that changes the stock of the SKU s.
func stock(kind Kind, key string, units, from, to int, o Outcome) Call {
	return Call{Kind: kind, Key: key, SKU: "s", Units: units, Span: Span{at(from), at(to)}, Outcome: o}
}

// finalStock returns a final state with the given on-hand units, and the given reserved or committed units.
func onHand(units, taken int) *Final {
	return &Final{At: at(90), Taken: map[string]int{"s": taken}, OnHand: map[string]int{"s": units}}
}

// TestStockChanges checks histories with restocks and adjustments. The SKU starts with three units.
func TestStockChanges(t *testing.T) {
	judge(t, map[string]sample{
		"restocked and reserved":               {calls: []Call{stock(Restock, "x", 2, 5, 9, Done), reserve("a", 5, 6, 7, Held, "r1")}, final: onHand(5, 5)},
		"reserved before the restock":          {calls: []Call{stock(Restock, "x", 2, 5, 9, Done), reserve("a", 5, 3, 4, Held, "r1")}, wrong: "5 units of s are held"},
		"more is reserved than was restocked":  {calls: []Call{stock(Restock, "x", 2, 5, 9, Done), reserve("a", 6, 10, 11, Held, "r1")}, wrong: "6 units of s are held at 11ms, and there are 5"},
		"reserved after an unknown restock":    {calls: []Call{stock(Restock, "x", 2, 5, 9, Unknown), reserve("a", 5, 10, 11, Held, "r1")}, final: onHand(5, 5)},
		"rejected after an unknown restock":    {calls: []Call{stock(Restock, "x", 2, 5, 9, Unknown), reserve("a", 5, 20, 21, Short, "")}, final: onHand(3, 0)},
		"reserved after an unexecuted restock": {calls: []Call{stock(Restock, "x", 2, 5, 9, NotDone), reserve("a", 5, 10, 11, Held, "r1")}, wrong: "5 units of s are held"},
		"rejected during the restock":          {calls: []Call{stock(Restock, "x", 2, 5, 9, Done), reserve("a", 5, 7, 8, Short, "")}},
		"rejected soon after the restock":      {calls: []Call{stock(Restock, "x", 2, 5, 9, Done), reserve("a", 5, 13, 15, Short, "")}},
		"rejected long after the restock":      {calls: []Call{stock(Restock, "x", 2, 5, 9, Done), reserve("a", 5, 15, 17, Short, "")}, wrong: "5 units of s were refused"},
		"retried restock is applied once":      {calls: []Call{stock(Restock, "x", 2, 5, 9, Unknown), stock(Restock, "x", 2, 10, 11, Done)}, final: onHand(5, 0)},
		"retried restock is applied twice":     {calls: []Call{stock(Restock, "x", 2, 5, 9, Unknown), stock(Restock, "x", 2, 10, 11, Done)}, final: onHand(7, 0), wrong: "in the end there are 7 units"},
		"one of two restocks is lost":          {calls: []Call{stock(Restock, "x", 2, 5, 9, Done), stock(Restock, "y", 2, 10, 11, Done)}, final: onHand(5, 0), wrong: "in the end there are 5 units"},
		"acknowledged restock is lost":         {calls: []Call{stock(Restock, "x", 2, 5, 9, Done)}, final: onHand(3, 0), wrong: "in the end there are 3 units"},
		"final on-hand level is not known":     {calls: []Call{stock(Restock, "x", 2, 5, 9, Done)}, final: &Final{}},
		"units removed":                        {calls: []Call{stock(Adjust, "x", -2, 5, 9, Done), reserve("a", 2, 20, 21, Short, ""), reserve("b", 1, 30, 31, Held, "r1")}, final: onHand(1, 1)},
		"rejected before the removal":          {calls: []Call{stock(Adjust, "x", -2, 5, 9, Done), reserve("a", 2, 3, 4, Short, "")}, wrong: "2 units of s were refused"},
		"reserved after the removal":           {calls: []Call{stock(Adjust, "x", -2, 5, 9, Done), reserve("a", 2, 10, 11, Held, "r1")}, wrong: "2 units of s are held at 11ms, and there are 1"},
		"reserved after an unknown removal":    {calls: []Call{stock(Adjust, "x", -2, 5, 9, Unknown), reserve("a", 3, 10, 11, Held, "r1")}, final: onHand(3, 3)},
		"rejected after an unknown removal":    {calls: []Call{stock(Adjust, "x", -2, 5, 9, Unknown), reserve("a", 3, 10, 11, Short, "")}, final: onHand(1, 0)},
		"rejected after a rejected removal":    {calls: []Call{stock(Adjust, "x", -2, 5, 9, Refused), reserve("a", 3, 10, 11, Short, "")}, wrong: "3 units of s were refused"},
		"rejected removal changes the stock":   {calls: []Call{stock(Adjust, "x", -2, 5, 9, Refused)}, final: onHand(1, 0), wrong: "in the end there are 1 units"},
		"reserved units are removed":           {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), stock(Adjust, "x", -2, 5, 9, Done)}, wrong: "3 units of s are held at 9ms, and there are 1"},
		"removed during a concurrent cancel":   {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), act(Cancel, "a", "r1", 3, 6, Canceled), stock(Adjust, "x", -2, 4, 5, Done)}, final: onHand(1, 0)},
		"invalid response":                     {calls: []Call{stock(Adjust, "x", -2, 5, 9, Odd)}, wrong: "no answer"},
	})
}

// TestNonLinearizableRestockIsDetected checks a history that has no linearization, although its totals are
// possible. The reservation of b proves that the restock had taken effect, so c should not have been rejected.
func TestNoOrderOfChangesIsNoticed(t *testing.T) {
	calls := []Call{
		stock(Restock, "x", 2, 10, 40, Done),
		reserve("b", 4, 11, 12, Held, "r2"),
		reserve("c", 1, 20, 21, Short, ""),
	}
	rules := Rules{Stock: map[string]int{"s": 3}}
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Fatalf("checking only the totals found %v, want no violations", r.Violations)
	}
	rules.Patience = time.Minute
	r := Check(calls, rules, nil)
	if len(r.Violations) != 1 || !strings.Contains(r.Violations[0].What, "no order") {
		t.Errorf("got the report %v with %v, want one violation because there is no linearization", r, r.Violations)
	}
	calls[0].Units = 1 // Only one unit is added, and b reserves it.
	if r := Check(calls, rules, nil); len(r.Violations) > 0 || len(r.Ordered) != 1 {
		t.Errorf("got the report %v with %v, want a linearized SKU and no violations", r, r.Violations)
	}
}
