package httpapi

import (
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/router/access"
)

// TestEventVisibilityCoversWholeOrder checks that a restricted token does not see other SKUs in the lists that describe
// the whole order, when the event's lines are only a part of it.
func TestEventVisibilityCoversWholeOrder(t *testing.T) {
	own := []allocator.Line{{SKU: "demo", Quantity: 1}}
	other := []allocator.Line{{SKU: "mug", Quantity: 1}}
	w := eventWriter{call: new(call)}
	w.token = new(access.Token)
	w.token.SKUPrefix = "demo"
	for _, tc := range []struct {
		order allocator.Reservation
		want  bool
	}{
		{allocator.Reservation{Lines: own, Shipped: own, Returned: own, Backordered: own}, true},
		{allocator.Reservation{Lines: other}, false},
		{allocator.Reservation{Lines: own, Shipped: other}, false},
		{allocator.Reservation{Lines: own, Returned: other}, false},
		{allocator.Reservation{Lines: own, Unshipped: other, UnshippedKnown: true}, false},
		{allocator.Reservation{Lines: own, Backordered: other}, false},
	} {
		var e events.Event
		e.Kind = allocator.EventShipmentCanceled
		e.Reservation = tc.order
		if got := w.isVisibleToClient(&e); got != tc.want {
			t.Errorf("the visibility of %+v is %t, want %t", tc.order, got, tc.want)
		}
	}
}
