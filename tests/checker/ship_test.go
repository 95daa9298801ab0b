package checker

import (
	"net/http"
	"testing"
)

// shipCall returns a call that ships reservation r1 of key a. The response reports the given shipped units.
func shipCall(from, to int, o Outcome, shipped int) Call {
	c := actionCall(Ship, "a", "r1", from, to, o)
	c.ShippedUnits = shipped
	return c
}

// withOnHand sets the on-hand units of the SKU s in a final state.
func withOnHand(f *FinalState, units int) *FinalState {
	f.OnHand = map[string]int{"s": units}
	return f
}

// TestShipments checks histories with shipments. The SKU starts with three units.
func TestShipments(t *testing.T) {
	checkHistories(t, map[string]historyCase{
		"shipped":                                {calls: afterSale(shipCall(5, 6, Sold, 3), shipCall(7, 8, Sold, 3)), final: withOnHand(finalState(Sold, 3, 0), 0)},
		"shipped but still on hand":              {calls: afterSale(shipCall(5, 6, Sold, 3)), final: withOnHand(finalState(Sold, 3, 0), 3), wantViolation: "in the end 3 units of s are on hand"},
		"shipped but still committed":            {calls: afterSale(shipCall(5, 6, Sold, 3)), final: withOnHand(finalState(Sold, 3, 3), 0), wantViolation: "in the end 3 units of s are reserved or committed"},
		"not shipped but no longer on hand":      {calls: afterSale(shipCall(5, 6, NotExecuted, 0)), final: withOnHand(finalState(Sold, 3, 3), 0), wantViolation: "in the end 0 units of s are on hand"},
		"unknown shipment had no effect":         {calls: afterSale(shipCall(5, 6, Unknown, 0)), final: withOnHand(finalState(Sold, 3, 3), 3)},
		"unknown shipment took effect":           {calls: afterSale(shipCall(5, 6, Unknown, 0)), final: withOnHand(finalState(Sold, 3, 0), 0)},
		"shipped twice":                          {calls: afterSale(shipCall(5, 6, Sold, 6)), wantViolation: "key a"},
		"retry shows other shipped units":        {calls: afterSale(readWithUnits(5, 6, Sold, 3), shipCall(7, 8, Sold, 3), shipCall(9, 10, Sold, 2)), wantViolation: "key a"},
		"shipment before the sale":               {calls: []Call{reserveCall("a", 3, 1, 2, Reserved, "r1"), shipCall(5, 6, Sold, 3)}, wantViolation: "key a"},
		"shipment before the sale is rejected":   {calls: []Call{reserveCall("a", 3, 1, 2, Reserved, "r1"), shipCall(5, 6, NotConfirmed, 0)}},
		"rejected as unconfirmed after the sale": {calls: afterSale(shipCall(5, 6, NotConfirmed, 0)), wantViolation: "key a"},
		"partial return after the shipment":      {calls: afterSale(shipCall(5, 6, Sold, 3), returnCall("x", 1, 7, 8, Sold, 2)), final: withOnHand(finalState(Sold, 2, 0), 1)},
		"shipment after a partial return": {
			calls: afterSale(returnCall("x", 1, 5, 6, Sold, 2), shipCall(7, 8, Sold, 2)), final: withOnHand(finalState(Sold, 2, 0), 1),
		},
		"shipped units are reserved again": {calls: afterSale(shipCall(5, 6, Sold, 3), reserveCall("b", 1, 7, 8, Reserved, "r2")), wantViolation: "4 units of s are reserved or sold"},
		"count finds an extra unit":        {calls: afterSale(stockCall(Count, "x", 1, 5, 6, StockChanged)), final: withOnHand(finalState(Sold, 3, 3), 4)},
	})
}

func TestParseShipmentResponse(t *testing.T) {
	body := `{"id":"r1","status":"confirmed","lines":[{"sku":"s","quantity":2}],"shipped":[{"sku":"s","quantity":3}],"returned":[{"sku":"s","quantity":1}]}`
	if a := ParseResponse(Ship, http.StatusOK, []byte(body)); a.Outcome != Sold || a.ReservationUnits != 2 || a.ShippedUnits != 3 {
		t.Errorf("got %+v, want a sold reservation with 2 units and 3 shipped units", a)
	}
}
