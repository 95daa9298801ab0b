package checker

import (
	"net/http"
	"testing"
)

// gone is a shipment of r1 of key a, with the units in the answer that were shipped.
func gone(from, to int, o Outcome, away int) Call {
	c := act(Ship, "a", "r1", from, to, o)
	c.Away = away
	return c
}

// inTheHouse adds to a final state how many units of s there are.
func inTheHouse(f *Final, units int) *Final {
	f.OnHand = map[string]int{"s": units}
	return f
}

// Each of these begins with three units, which are sold.
func TestShipments(t *testing.T) {
	judge(t, map[string]sample{
		"shipped":                        {calls: sold(gone(5, 6, Sold, 3), gone(7, 8, Sold, 3)), final: inTheHouse(inTheEnd(Sold, 3, 0), 0)},
		"shipped, and still there":       {calls: sold(gone(5, 6, Sold, 3)), final: inTheHouse(inTheEnd(Sold, 3, 0), 3), wrong: "in the end there are 3 units"},
		"shipped, and still to ship":     {calls: sold(gone(5, 6, Sold, 3)), final: inTheHouse(inTheEnd(Sold, 3, 3), 0), wrong: "in the end 3 units of s are held or sold"},
		"not shipped, and gone":          {calls: sold(gone(5, 6, NotDone, 0)), final: inTheHouse(inTheEnd(Sold, 3, 3), 0), wrong: "in the end there are 0 units"},
		"nobody knows, and it is there":  {calls: sold(gone(5, 6, Unknown, 0)), final: inTheHouse(inTheEnd(Sold, 3, 3), 3)},
		"nobody knows, and it is gone":   {calls: sold(gone(5, 6, Unknown, 0)), final: inTheHouse(inTheEnd(Sold, 3, 0), 0)},
		"twice as much":                  {calls: sold(gone(5, 6, Sold, 6)), wrong: "key a"},
		"seen before it was asked for":   {calls: sold(has(5, 6, Sold, 3), gone(7, 8, Sold, 3), gone(9, 10, Sold, 2)), wrong: "key a"},
		"what is held":                   {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), gone(5, 6, Sold, 3)}, wrong: "key a"},
		"what is held, refused":          {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), gone(5, 6, NotSold, 0)}},
		"refused, as if it was not sold": {calls: sold(gone(5, 6, NotSold, 0)), wrong: "key a"},
		"a part came back":               {calls: sold(gone(5, 6, Sold, 3), back("x", 1, 7, 8, Sold, 2)), final: inTheHouse(inTheEnd(Sold, 2, 0), 1)},
		"the rest, after a part came back": {
			calls: sold(back("x", 1, 5, 6, Sold, 2), gone(7, 8, Sold, 2)), final: inTheHouse(inTheEnd(Sold, 2, 0), 1),
		},
		"shipped units are sold again": {calls: sold(gone(5, 6, Sold, 3), reserve("b", 1, 7, 8, Held, "r2")), wrong: "4 units of s are held"},
		"a count found one":            {calls: sold(stock(Count, "x", 1, 5, 6, Done)), final: inTheHouse(inTheEnd(Sold, 3, 3), 4)},
	})
}

func TestAnswerToAShipment(t *testing.T) {
	body := `{"id":"r1","status":"confirmed","lines":[{"sku":"s","quantity":2}],"shipped":[{"sku":"s","quantity":3}],"returned":[{"sku":"s","quantity":1}]}`
	if a := ParseAnswer(Ship, http.StatusOK, []byte(body)); a.Outcome != Sold || a.Has != 2 || a.Away != 3 {
		t.Errorf("%+v", a)
	}
}
