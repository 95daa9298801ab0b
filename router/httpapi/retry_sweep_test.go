package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/tests/harness/fakeshards"
)

// These are the opposite changes that several writes share.
const (
	cancelOpenOrder = `POST /v1/reservations/$open/cancel`
	returnOpenOrder = `POST /v1/reservations/$open/return`
	reserveCup      = `POST /v1/reservations {"sku":"cup","quantity":1,"buyer_id":"ann"}`
	cancelNewOrder  = `POST /v1/reservations/cancel {"idempotency_key":"k","buyer_id":"new"}`
	voidShipment    = `POST /v1/reservations/$sold/cancel-shipment {"happened_at":"$now"}`
	addCup          = `POST /v1/skus/cup/adjust {"delta":1,"reason":"found"}`
	removeCup       = `POST /v1/skus/cup/adjust {"delta":-1,"reason":"lost"}`
	pauseAgain      = `POST /v1/skus/paused/pause`
	resumeCup       = `POST /v1/skus/cup/resume`
)

// oppositeByWrite has a method and a request for each row of casesByWrite. The request reverts or overrides the usual one.
var oppositeByWrite = map[string]string{
	"reserve": cancelNewOrder, "reserve_batch": cancelNewOrder, "join_waitlist": cancelNewOrder,
	"extend": cancelOpenOrder, "confirm": returnOpenOrder,
	"cancel": reserveCup, "release": reserveCup, "cancel_key": reserveCup,
	"exchange": reserveCup, "return": reserveCup, "reset_buyer": reserveCup, "reset_buyers": reserveCup,
	"ship": voidShipment, "actions_batch": voidShipment, "ship_sku": voidShipment,
	"restock": removeCup, "adjust": addCup, "move": addCup, "count": removeCup, "counts_batch": removeCup, "movements_batch": removeCup,
	"pause": resumeCup, "change_skus": resumeCup, "resume": pauseAgain, "undo_change": pauseAgain,

	"change":          `POST /v1/reservations/$open/change {"reference":"newer"}`,
	"cancel_shipment": `POST /v1/reservations/$shipped/ship`,
	"put_sku":         `PATCH /v1/skus/cup {"max_per_reservation":3}`,
	"patch_sku":       `PATCH /v1/skus/cup {"metadata":{"name":"Newer"}}`,
	"delete_sku":      `PUT /v1/skus/paused {"on_hand":1}`,
	"clear_waitlist":  `POST /v1/waitlist {"sku":"gone","quantity":1,"buyer_id":"late"}`,
	"erase_buyer":     `POST /v1/reservations {"sku":"cup","quantity":1,"buyer_id":"bob"}`,
}

// TestRetryOfEveryWriteChangesNothing loses the response to each write, and retries it before and after an opposite change.
func TestRetryOfEveryWriteChangesNothing(t *testing.T) {
	for _, op := range documentedOperations() {
		method, _, _ := strings.Cut(op.name, " ")
		id, _ := op.fields["operationId"].(string)
		cases, isWrite := casesByWrite[id]
		if !isWrite {
			continue
		}
		t.Run(id, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				undisturbed, w := newSuccessWorld(t), newSuccessWorld(t)
				undisturbed.write(method, cases.usual)
				w.shards.InjectFaults(fakeshards.FaultSequence(fakeshards.LostResponse))
				w.write(method, cases.usual)
				w.write(method, cases.usual)
				if got, want := w.state(), undisturbed.state(); got != want {
					t.Errorf("after a lost response and a retry, the state is\n%s\nwant\n%s", got, want)
				}

				oppositeMethod, opposite, _ := strings.Cut(oppositeByWrite[id], " ")
				path, body := w.expand(opposite)
				if response := w.do(oppositeMethod, path, body, newKey()); response.StatusCode >= http.StatusBadRequest {
					t.Fatalf("the opposite change returned %s, want success", response.body)
				}
				before := w.state()
				w.write(method, cases.usual)
				mustApplyAgain := id == "pause" // A pause is unconditional, because it is the safe direction.
				if hasChanged := w.state() != before; hasChanged != mustApplyAgain {
					t.Errorf("the retry after the opposite change has changed the state: %t, want %t", hasChanged, mustApplyAgain)
				}
			})
		})
	}
}
