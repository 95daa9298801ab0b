package checker

import "testing"

// changeCall returns a call that adds units to reservation r1 of key a, or removes units. The response reports
// unitsAfter units.
func recart(op string, units, from, to int, o Outcome, has int) Call {
	c := back(op, units, from, to, o, has)
	c.Kind = Change
	return c
}

func TestChangedCarts(t *testing.T) {
	one, two := reserve("a", 1, 1, 2, Held, "r1"), reserve("a", 2, 1, 2, Held, "r1")
	judge(t, map[string]sample{
		"unit added": {calls: []Call{
			two, recart("x", 1, 3, 4, Held, 3), has(5, 6, Held, 3), reserve("b", 1, 10, 11, Short, ""),
		}, final: inTheEnd(Held, 3, 3)},
		"added unit is also reserved by another key": {calls: []Call{
			two, recart("x", 1, 3, 4, Held, 3), reserve("b", 1, 10, 11, Held, "r2"),
		}, wrong: "4 units of s are held"},
		"added unit is missing from a read": {calls: []Call{
			two, recart("x", 1, 3, 4, Held, 3), has(5, 6, Held, 2),
		}, wrong: "key a"},
		"added unit is missing from the final state": {calls: []Call{
			two, recart("x", 1, 3, 4, Held, 3),
		}, final: &Final{Taken: map[string]int{"s": 2}}, wrong: "in the end 2 units"},
		"retried addition is applied twice": {calls: []Call{
			one, recart("x", 1, 3, 4, Unknown, 0), recart("x", 1, 5, 6, Held, 3),
		}, wrong: "key a"},
		"removed unit is reserved by another key": {calls: []Call{
			reserve("a", 3, 1, 2, Held, "r1"), recart("x", -1, 3, 4, Held, 2), reserve("b", 1, 5, 6, Held, "r2"),
		}, final: inTheEnd(Held, 2, 3)},
		"removed unit does not become available": {calls: []Call{
			reserve("a", 3, 1, 2, Held, "r1"), recart("x", -1, 3, 4, Held, 2), reserve("b", 1, 20, 21, Short, ""),
		}, wrong: "1 units of s were refused"},
		"addition with an unknown outcome justifies a rejection": {calls: []Call{
			two, recart("x", 1, 3, 4, Unknown, 0), reserve("b", 1, 10, 11, Short, ""),
		}},
		"rejected addition keeps the cart": {calls: []Call{
			two, reserve("b", 1, 3, 4, Held, "r2"), recart("x", 1, 5, 6, Short, 0), has(7, 8, Held, 2),
		}, final: inTheEnd(Held, 2, 3)},
		"addition is rejected although a unit is available": {calls: []Call{
			two, recart("x", 1, 10, 11, Short, 0),
		}, wrong: "1 units of s were refused"},
		"stored rejection is replayed after units were released": {calls: []Call{
			one, reserve("b", 2, 3, 4, Held, "r2"), recart("x", 1, 5, 6, Unknown, 0), act(Cancel, "b", "r2", 7, 8, Canceled), recart("x", 1, 20, 21, Short, 0),
		}},
		"rejected addition loses the cart": {calls: []Call{
			two, reserve("b", 1, 3, 4, Held, "r2"), recart("x", 1, 5, 6, Short, 0), has(7, 8, Canceled, 0),
		}, wrong: "key a"},
		"cancel releases the added units too": {calls: []Call{
			one, recart("x", 2, 3, 4, Held, 3), act(Cancel, "a", "r1", 5, 6, Canceled), reserve("b", 3, 7, 8, Held, "r2"),
		}, final: &Final{Taken: map[string]int{"s": 3}}},
		"change after the sale": {calls: sold(recart("x", -1, 5, 6, Held, 2)), wrong: "key a"},
		"reserve replay shows the changed cart": {calls: []Call{
			one, recart("x", 2, 3, 4, Held, 3), {Kind: Reserve, Key: "a", SKU: "s", Units: 1, Has: 3, Span: Span{at(5), at(6)}, Outcome: Held, ID: "r1"},
		}},
		"reserve replay shows the original cart": {calls: []Call{
			one, recart("x", 2, 3, 4, Held, 3), {Kind: Reserve, Key: "a", SKU: "s", Units: 1, Has: 1, Span: Span{at(5), at(6)}, Outcome: Held, ID: "r1"},
		}, wrong: "key a"},
	})
}
