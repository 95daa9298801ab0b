package httpapi

import (
	"net/http"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/tests/harness/fakeshards"
)

// TestCheckoutWithLostResponses loses the first response of the shard to each write, so that the router sends the command
// twice.
func TestCheckoutWithLostResponses(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		post := func(path, body, key string, wantAvailable int64) *testResponse {
			t.Helper()
			h.shards.InjectFaults(fakeshards.FaultSequence(fakeshards.LostResponse))
			response := h.do("POST", path, body, "Idempotency-Key: "+key)
			if got := h.stockLevels("mug").Available; got != wantAvailable {
				t.Fatalf("POST %s left %d units available, want %d: %s", path, got, wantAvailable, response.body)
			}
			return response
		}
		const reservations = "/v1/reservations"
		const cart = `{"lines":[{"sku":"demo","quantity":1},{"sku":"mug","quantity":5}]}`
		const oneMug = `{"lines":[{"sku":"mug","quantity":1}]}`
		paid := reservations + "/" + post(reservations, cart, "paid", 5).wantReservation(http.StatusCreated).ID
		left := reservations + "/" + post(reservations, cart, "left", 0).wantReservation(http.StatusCreated).ID
		post(reservations, cart, "late", 0).wantStatus(http.StatusConflict)
		post(paid+"/extend", `{"ttl_seconds":900}`, "extend", 0).wantStatus(http.StatusOK)
		post(paid+"/confirm", "", "confirm", 0).wantStatus(http.StatusOK)
		post(left+"/cancel", "", "cancel", 5).wantStatus(http.StatusOK)
		post(paid+"/return", oneMug, "return", 6).wantStatus(http.StatusOK)
		post("/v1/skus/mug/restock", `{"quantity":3}`, "restock", 9).wantStatus(http.StatusOK)
		post("/v1/skus/mug/adjust", `{"delta":-2,"reason":"broken"}`, "adjust", 7).wantStatus(http.StatusOK)

		post(reservations, cart, "paid", 7).wantStatus(http.StatusCreated)
		post(paid+"/return", oneMug, "return", 7).wantStatus(http.StatusOK)
		post("/v1/skus/mug/restock", `{"quantity":3}`, "restock", 7).wantStatus(http.StatusOK)
	})
}
