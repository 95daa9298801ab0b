package httpapi

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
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

// TestEventOmitsUnshippedUnitsOfOtherSKUs checks that a restricted token receives an event about its own lines, whatever
// else is left to ship. The unrestricted token reads last, because streams share the encoded events.
func TestEventOmitsUnshippedUnitsOfOtherSKUs(t *testing.T) {
	const demo, mug = `{"sku":"demo","quantity":1}`, `{"sku":"mug","quantity":1}`
	simtime.Test(t, func(t *testing.T) {
		h, headers := newHarnessWithTokens(t)
		for _, lines := range []string{demo, demo + "," + mug} {
			id := h.do("POST", "/v1/reservations", `{"lines":[`+lines+`]}`, headers["boss"]).wantReservation(http.StatusCreated).ID
			act := func(action, body string) {
				h.do("POST", "/v1/reservations/"+id+"/"+action, body, "Idempotency-Key: "+action+id, headers["boss"]).wantStatus(http.StatusOK)
			}
			act("confirm", "")
			act("ship", `{"lines":[`+demo+`]}`)
			cursor := h.currentEventCursor()
			act("cancel-shipment", `{"lines":[`+demo+`],"happened_at":"`+time.Now().UTC().Format(time.RFC3339Nano)+`"}`)

			read := func(who string) string {
				return string(h.do("GET", "/v1/events?after="+cursor, "", headers[who]).wantStatus(http.StatusOK).body)
			}
			unshipped := `"unshipped":[` + lines + `]`
			own := read("own")
			if !strings.Contains(own, "reservation.shipment_canceled") || strings.Contains(own, `"mug"`) {
				t.Errorf("the restricted token received %s, want the canceled shipment without other SKUs", own)
			}
			if got, want := strings.Contains(own, `"unshipped"`), lines == demo; got != want {
				t.Errorf("the restricted token received %s, want unshipped units: %t", own, want)
			}
			if all := read("boss"); !strings.Contains(all, unshipped) {
				t.Errorf("the unrestricted token received %s, want %s", all, unshipped)
			}
		}
	})
}
