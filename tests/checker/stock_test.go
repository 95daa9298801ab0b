package checker

import (
	"strings"
	"testing"
	"time"
)

// stockCall returns a call that changes the stock of the SKU s.
func stockCall(kind Kind, key string, units, from, to int, o Outcome) Call {
	return Call{Kind: kind, Key: key, SKU: "s", Units: units, Span: Span{millis(from), millis(to)}, Outcome: o}
}

// finalStock returns a final state with the given on-hand units, and the given reserved or committed units.
func finalStock(units, taken int) *FinalState {
	return &FinalState{At: millis(90), ReservedOrCommitted: map[string]int{"s": taken}, OnHand: map[string]int{"s": units}}
}

// TestStockChanges checks histories with restocks and adjustments. The SKU starts with three units.
func TestStockChanges(t *testing.T) {
	checkHistories(t, map[string]historyCase{
		"restocked and reserved":               {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged), reserveCall("a", 5, 6, 7, Reserved, "r1")}, final: finalStock(5, 5)},
		"reserved before the restock":          {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged), reserveCall("a", 5, 3, 4, Reserved, "r1")}, wantViolation: "5 units of s are reserved or sold"},
		"more is reserved than was restocked":  {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged), reserveCall("a", 6, 10, 11, Reserved, "r1")}, wantViolation: "6 units of s are reserved or sold at 11ms, but the stock is at most 5"},
		"reserved after an unknown restock":    {calls: []Call{stockCall(Restock, "x", 2, 5, 9, Unknown), reserveCall("a", 5, 10, 11, Reserved, "r1")}, final: finalStock(5, 5)},
		"rejected after an unknown restock":    {calls: []Call{stockCall(Restock, "x", 2, 5, 9, Unknown), reserveCall("a", 5, 20, 21, InsufficientStock, "")}, final: finalStock(3, 0)},
		"reserved after an unexecuted restock": {calls: []Call{stockCall(Restock, "x", 2, 5, 9, NotExecuted), reserveCall("a", 5, 10, 11, Reserved, "r1")}, wantViolation: "5 units of s are reserved or sold"},
		"rejected during the restock":          {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged), reserveCall("a", 5, 7, 8, InsufficientStock, "")}},
		"rejected soon after the restock":      {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged), reserveCall("a", 5, 13, 15, InsufficientStock, "")}},
		"rejected long after the restock":      {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged), reserveCall("a", 5, 15, 17, InsufficientStock, "")}, wantViolation: "5 units of s were rejected"},
		"retried restock is applied once":      {calls: []Call{stockCall(Restock, "x", 2, 5, 9, Unknown), stockCall(Restock, "x", 2, 10, 11, StockChanged)}, final: finalStock(5, 0)},
		"retried restock is applied twice":     {calls: []Call{stockCall(Restock, "x", 2, 5, 9, Unknown), stockCall(Restock, "x", 2, 10, 11, StockChanged)}, final: finalStock(7, 0), wantViolation: "in the end 7 units of s are on hand"},
		"one of two restocks is lost":          {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged), stockCall(Restock, "y", 2, 10, 11, StockChanged)}, final: finalStock(5, 0), wantViolation: "in the end 5 units of s are on hand"},
		"acknowledged restock is lost":         {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged)}, final: finalStock(3, 0), wantViolation: "in the end 3 units of s are on hand"},
		"final on-hand level is not known":     {calls: []Call{stockCall(Restock, "x", 2, 5, 9, StockChanged)}, final: &FinalState{}},
		"units removed":                        {calls: []Call{stockCall(Adjust, "x", -2, 5, 9, StockChanged), reserveCall("a", 2, 20, 21, InsufficientStock, ""), reserveCall("b", 1, 30, 31, Reserved, "r1")}, final: finalStock(1, 1)},
		"rejected before the removal":          {calls: []Call{stockCall(Adjust, "x", -2, 5, 9, StockChanged), reserveCall("a", 2, 3, 4, InsufficientStock, "")}, wantViolation: "2 units of s were rejected"},
		"reserved after the removal":           {calls: []Call{stockCall(Adjust, "x", -2, 5, 9, StockChanged), reserveCall("a", 2, 10, 11, Reserved, "r1")}, wantViolation: "2 units of s are reserved or sold at 11ms, but the stock is at most 1"},
		"reserved after an unknown removal":    {calls: []Call{stockCall(Adjust, "x", -2, 5, 9, Unknown), reserveCall("a", 3, 10, 11, Reserved, "r1")}, final: finalStock(3, 3)},
		"rejected after an unknown removal":    {calls: []Call{stockCall(Adjust, "x", -2, 5, 9, Unknown), reserveCall("a", 3, 10, 11, InsufficientStock, "")}, final: finalStock(1, 0)},
		"rejected after a rejected removal":    {calls: []Call{stockCall(Adjust, "x", -2, 5, 9, RejectedOther), reserveCall("a", 3, 10, 11, InsufficientStock, "")}, wantViolation: "3 units of s were rejected"},
		"rejected removal changes the stock":   {calls: []Call{stockCall(Adjust, "x", -2, 5, 9, RejectedOther)}, final: finalStock(1, 0), wantViolation: "in the end 1 units of s are on hand"},
		"reserved units are removed":           {calls: []Call{reserveCall("a", 3, 1, 2, Reserved, "r1"), stockCall(Adjust, "x", -2, 5, 9, StockChanged)}, wantViolation: "3 units of s are reserved or sold at 9ms, but the stock is at most 1"},
		"removed during a concurrent cancel":   {calls: []Call{reserveCall("a", 3, 1, 2, Reserved, "r1"), actionCall(Cancel, "a", "r1", 3, 6, Canceled), stockCall(Adjust, "x", -2, 4, 5, StockChanged)}, final: finalStock(1, 0)},
		"invalid response":                     {calls: []Call{stockCall(Adjust, "x", -2, 5, 9, InvalidResponse)}, wantViolation: "invalid response"},
	})
}

// TestNonLinearizableRestockIsDetected checks a history that has no linearization, although its totals are
// possible. The reservation of b proves that the restock had taken effect, so c should not have been rejected.
func TestNonLinearizableRestockIsDetected(t *testing.T) {
	calls := []Call{
		stockCall(Restock, "x", 2, 10, 40, StockChanged),
		reserveCall("b", 4, 11, 12, Reserved, "r2"),
		reserveCall("c", 1, 20, 21, InsufficientStock, ""),
	}
	rules := Rules{InitialStock: map[string]int{"s": 3}}
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Fatalf("checking only the totals found %v, want no violations", r.Violations)
	}
	rules.LinearizationTimeout = time.Minute
	r := Check(calls, rules, nil)
	if len(r.Violations) != 1 || !strings.Contains(r.Violations[0].Description, "rejections of s are not linearizable") {
		t.Errorf("got the report %v with %v, want one violation because there is no linearization", r, r.Violations)
	}
	calls[0].Units = 1 // Only one unit is added, and b reserves it.
	if r := Check(calls, rules, nil); len(r.Violations) > 0 || len(r.LinearizedSKUs) != 1 {
		t.Errorf("got the report %v with %v, want a linearized SKU and no violations", r, r.Violations)
	}
}
