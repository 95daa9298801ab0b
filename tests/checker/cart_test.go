package checker

import "testing"

// recart is a call that gives r1 of key a more units, or fewer, with the units in the answer.
func recart(op string, units, from, to int, o Outcome, has int) Call {
	c := back(op, units, from, to, o, has)
	c.Kind = Change
	return c
}

func TestChangedCarts(t *testing.T) {
	one, two := reserve("a", 1, 1, 2, Held, "r1"), reserve("a", 2, 1, 2, Held, "r1")
	judge(t, map[string]sample{
		"one more": {calls: []Call{
			two, recart("x", 1, 3, 4, Held, 3), has(5, 6, Held, 3), reserve("b", 1, 10, 11, Short, ""),
		}, final: inTheEnd(Held, 3, 3)},
		"one more, which is sold to somebody else": {calls: []Call{
			two, recart("x", 1, 3, 4, Held, 3), reserve("b", 1, 10, 11, Held, "r2"),
		}, wrong: "4 units of s are held"},
		"one more is forgotten": {calls: []Call{
			two, recart("x", 1, 3, 4, Held, 3), has(5, 6, Held, 2),
		}, wrong: "key a"},
		"one more is forgotten in the end": {calls: []Call{
			two, recart("x", 1, 3, 4, Held, 3),
		}, final: &Final{Taken: map[string]int{"s": 2}}, wrong: "in the end 2 units"},
		"one more, twice": {calls: []Call{
			one, recart("x", 1, 3, 4, Unknown, 0), recart("x", 1, 5, 6, Held, 3),
		}, wrong: "key a"},
		"one fewer, for somebody else": {calls: []Call{
			reserve("a", 3, 1, 2, Held, "r1"), recart("x", -1, 3, 4, Held, 2), reserve("b", 1, 5, 6, Held, "r2"),
		}, final: inTheEnd(Held, 2, 3)},
		"one fewer, and nobody gets it": {calls: []Call{
			reserve("a", 3, 1, 2, Held, "r1"), recart("x", -1, 3, 4, Held, 2), reserve("b", 1, 20, 21, Short, ""),
		}, wrong: "1 units of s were refused"},
		"a change that is lost while others buy": {calls: []Call{
			two, recart("x", 1, 3, 4, Unknown, 0), reserve("b", 1, 10, 11, Short, ""),
		}},
		"refused, and nothing is lost": {calls: []Call{
			two, reserve("b", 1, 3, 4, Held, "r2"), recart("x", 1, 5, 6, Short, 0), has(7, 8, Held, 2),
		}, final: inTheEnd(Held, 2, 3)},
		"refused, although there is one": {calls: []Call{
			two, recart("x", 1, 10, 11, Short, 0),
		}, wrong: "1 units of s were refused"},
		"refused while there was none, and told so later": {calls: []Call{
			one, reserve("b", 2, 3, 4, Held, "r2"), recart("x", 1, 5, 6, Unknown, 0), act(Cancel, "b", "r2", 7, 8, Canceled), recart("x", 1, 20, 21, Short, 0),
		}},
		"refused, and all is lost": {calls: []Call{
			two, reserve("b", 1, 3, 4, Held, "r2"), recart("x", 1, 5, 6, Short, 0), has(7, 8, Canceled, 0),
		}, wrong: "key a"},
		"canceled with all that came later": {calls: []Call{
			one, recart("x", 2, 3, 4, Held, 3), act(Cancel, "a", "r1", 5, 6, Canceled), reserve("b", 3, 7, 8, Held, "r2"),
		}, final: &Final{Taken: map[string]int{"s": 3}}},
		"sold, and changed": {calls: sold(recart("x", -1, 5, 6, Held, 2)), wrong: "key a"},
		"the reservation is repeated, and shows the cart": {calls: []Call{
			one, recart("x", 2, 3, 4, Held, 3), {Kind: Reserve, Key: "a", SKU: "s", Units: 1, Has: 3, Span: Span{at(5), at(6)}, Outcome: Held, ID: "r1"},
		}},
		"the reservation is repeated, and shows the first cart": {calls: []Call{
			one, recart("x", 2, 3, 4, Held, 3), {Kind: Reserve, Key: "a", SKU: "s", Units: 1, Has: 1, Span: Span{at(5), at(6)}, Outcome: Held, ID: "r1"},
		}, wrong: "key a"},
	})
}
