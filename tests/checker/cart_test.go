package checker

import "testing"

// changeCall returns a call that adds units to reservation r1 of key a, or removes units. The response reports
// unitsAfter units.
func changeCall(op string, units, from, to int, o Outcome, unitsAfter int) Call {
	c := returnCall(op, units, from, to, o, unitsAfter)
	c.Kind = Change
	return c
}

func TestChangedCarts(t *testing.T) {
	one, two := reserveCall("a", 1, 1, 2, Reserved, "r1"), reserveCall("a", 2, 1, 2, Reserved, "r1")
	checkHistories(t, map[string]historyCase{
		"unit added": {calls: []Call{
			two, changeCall("x", 1, 3, 4, Reserved, 3), readWithUnits(5, 6, Reserved, 3), reserveCall("b", 1, 10, 11, InsufficientStock, ""),
		}, final: finalState(Reserved, 3, 3)},
		"added unit is also reserved by another key": {calls: []Call{
			two, changeCall("x", 1, 3, 4, Reserved, 3), reserveCall("b", 1, 10, 11, Reserved, "r2"),
		}, wantViolation: "4 units of s are reserved or sold"},
		"added unit is missing from a read": {calls: []Call{
			two, changeCall("x", 1, 3, 4, Reserved, 3), readWithUnits(5, 6, Reserved, 2),
		}, wantViolation: "key a"},
		"added unit is missing from the final state": {calls: []Call{
			two, changeCall("x", 1, 3, 4, Reserved, 3),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 2}}, wantViolation: "in the end 2 units"},
		"retried addition is applied twice": {calls: []Call{
			one, changeCall("x", 1, 3, 4, Unknown, 0), changeCall("x", 1, 5, 6, Reserved, 3),
		}, wantViolation: "key a"},
		"removed unit is reserved by another key": {calls: []Call{
			reserveCall("a", 3, 1, 2, Reserved, "r1"), changeCall("x", -1, 3, 4, Reserved, 2), reserveCall("b", 1, 5, 6, Reserved, "r2"),
		}, final: finalState(Reserved, 2, 3)},
		"removed unit does not become available": {calls: []Call{
			reserveCall("a", 3, 1, 2, Reserved, "r1"), changeCall("x", -1, 3, 4, Reserved, 2), reserveCall("b", 1, 20, 21, InsufficientStock, ""),
		}, wantViolation: "1 units of s were rejected"},
		"addition with an unknown outcome justifies a rejection": {calls: []Call{
			two, changeCall("x", 1, 3, 4, Unknown, 0), reserveCall("b", 1, 10, 11, InsufficientStock, ""),
		}},
		"rejected addition keeps the cart": {calls: []Call{
			two, reserveCall("b", 1, 3, 4, Reserved, "r2"), changeCall("x", 1, 5, 6, InsufficientStock, 0), readWithUnits(7, 8, Reserved, 2),
		}, final: finalState(Reserved, 2, 3)},
		"addition is rejected although a unit is available": {calls: []Call{
			two, changeCall("x", 1, 10, 11, InsufficientStock, 0),
		}, wantViolation: "1 units of s were rejected"},
		"stored rejection is replayed after units were released": {calls: []Call{
			one, reserveCall("b", 2, 3, 4, Reserved, "r2"), changeCall("x", 1, 5, 6, Unknown, 0), actionCall(Cancel, "b", "r2", 7, 8, Canceled), changeCall("x", 1, 20, 21, InsufficientStock, 0),
		}},
		"rejected addition loses the cart": {calls: []Call{
			two, reserveCall("b", 1, 3, 4, Reserved, "r2"), changeCall("x", 1, 5, 6, InsufficientStock, 0), readWithUnits(7, 8, Canceled, 0),
		}, wantViolation: "key a"},
		"cancel releases the added units too": {calls: []Call{
			one, changeCall("x", 2, 3, 4, Reserved, 3), actionCall(Cancel, "a", "r1", 5, 6, Canceled), reserveCall("b", 3, 7, 8, Reserved, "r2"),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 3}}},
		"change after the sale": {calls: afterSale(changeCall("x", -1, 5, 6, Reserved, 2)), wantViolation: "key a"},
		"reserve replay shows the changed cart": {calls: []Call{
			one, changeCall("x", 2, 3, 4, Reserved, 3), {Kind: Reserve, Key: "a", SKU: "s", Units: 1, ReservationUnits: 3, Span: Span{millis(5), millis(6)}, Outcome: Reserved, ID: "r1"},
		}},
		"reserve replay shows the original cart": {calls: []Call{
			one, changeCall("x", 2, 3, 4, Reserved, 3), {Kind: Reserve, Key: "a", SKU: "s", Units: 1, ReservationUnits: 1, Span: Span{millis(5), millis(6)}, Outcome: Reserved, ID: "r1"},
		}, wantViolation: "key a"},
	})
}
