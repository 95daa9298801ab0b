package checker

import (
	"net/http"
	"testing"
)

// shipCall returns a call that ships reservation r1 of key a. The response reports the given shipped units.
func gone(from, to int, o Outcome, away int) Call {
	c := act(Ship, "a", "r1", from, to, o)
	c.Away = away
	return c
}

// withOnHand sets the on-hand units of the SKU s in a final state.
func inTheHouse(f *Final, units int) *Final {
	f.OnHand = map[string]int{"s": units}
	return f
}

// TestShipments checks histories with shipments. The SKU starts with three units.
func TestShipments(t *testing.T) {
	judge(t, map[string]sample{
		"shipped":                                {calls: sold(gone(5, 6, Sold, 3), gone(7, 8, Sold, 3)), final: inTheHouse(inTheEnd(Sold, 3, 0), 0)},
		"shipped but still on hand":              {calls: sold(gone(5, 6, Sold, 3)), final: inTheHouse(inTheEnd(Sold, 3, 0), 3), wrong: "in the end there are 3 units"},
		"shipped but still committed":            {calls: sold(gone(5, 6, Sold, 3)), final: inTheHouse(inTheEnd(Sold, 3, 3), 0), wrong: "in the end 3 units of s are held or sold"},
		"not shipped but no longer on hand":      {calls: sold(gone(5, 6, NotDone, 0)), final: inTheHouse(inTheEnd(Sold, 3, 3), 0), wrong: "in the end there are 0 units"},
		"unknown shipment had no effect":         {calls: sold(gone(5, 6, Unknown, 0)), final: inTheHouse(inTheEnd(Sold, 3, 3), 3)},
		"unknown shipment took effect":           {calls: sold(gone(5, 6, Unknown, 0)), final: inTheHouse(inTheEnd(Sold, 3, 0), 0)},
		"shipped twice":                          {calls: sold(gone(5, 6, Sold, 6)), wrong: "key a"},
		"retry shows other shipped units":        {calls: sold(has(5, 6, Sold, 3), gone(7, 8, Sold, 3), gone(9, 10, Sold, 2)), wrong: "key a"},
		"shipment before the sale":               {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), gone(5, 6, Sold, 3)}, wrong: "key a"},
		"shipment before the sale is rejected":   {calls: []Call{reserve("a", 3, 1, 2, Held, "r1"), gone(5, 6, NotSold, 0)}},
		"rejected as unconfirmed after the sale": {calls: sold(gone(5, 6, NotSold, 0)), wrong: "key a"},
		"partial return after the shipment":      {calls: sold(gone(5, 6, Sold, 3), back("x", 1, 7, 8, Sold, 2)), final: inTheHouse(inTheEnd(Sold, 2, 0), 1)},
		"shipment after a partial return": {
			calls: sold(back("x", 1, 5, 6, Sold, 2), gone(7, 8, Sold, 2)), final: inTheHouse(inTheEnd(Sold, 2, 0), 1),
		},
		"shipped units are reserved again": {calls: sold(gone(5, 6, Sold, 3), reserve("b", 1, 7, 8, Held, "r2")), wrong: "4 units of s are held"},
		"count finds an extra unit":        {calls: sold(stock(Count, "x", 1, 5, 6, Done)), final: inTheHouse(inTheEnd(Sold, 3, 3), 4)},
	})
}

func TestAnswerToAShipment(t *testing.T) {
	body := `{"id":"r1","status":"confirmed","lines":[{"sku":"s","quantity":2}],"shipped":[{"sku":"s","quantity":3}],"returned":[{"sku":"s","quantity":1}]}`
	if a := ParseAnswer(Ship, http.StatusOK, []byte(body)); a.Outcome != Sold || a.Has != 2 || a.Away != 3 {
		t.Errorf("got %+v, want a sold reservation with 2 units and 3 shipped units", a)
	}
}
