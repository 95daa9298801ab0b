package clients

// These scenarios of TestClientBatching check that a call has the same result or error in a batch as alone.

import (
	"fmt"
	"net/http/httptest"
	"reflect"
	"slices"

	"stockade/router/api"
)

// checkLoneCalls checks that a single caller sends ordinary requests.
func checkLoneCalls(r *batchingRound) {
	c := r.open(clientOptions{})
	reserve := r.reserve(nil)
	c.run(reserve)
	r.expectStatus(api.StatusReserved, reserve)
	confirm := r.action("confirm", reserve.outcome.Reservation.ID, nil)
	c.run(confirm)
	r.expectStatus(api.StatusConfirmed, confirm)
	r.expectNoBatches("for a single caller")
}

// checkActions takes reservations through their life. The actions differ in whether a batch accepts a key for them, and
// If-Match has another form in a batch.
func checkActions(r *batchingRound) {
	c := r.open(clientOptions{})
	units := func(quantity int64) []api.Line { return []api.Line{{SKU: r.sku, Quantity: quantity}} }
	runStep := func(calls []*runnerCall, want api.Status) {
		r.t.Helper()
		earlier := len(r.proxy.batches())
		c.run(calls...)
		r.expectStatus(want, calls...)
		r.RequireSetup(!r.batch || len(r.proxy.batches()) > earlier, "no %s call was in a batch", calls[0].Method)
	}
	reserves := r.reserves(2*groupSize, nil)
	runStep(reserves, api.StatusReserved)
	sold := reserves[:groupSize]
	runStep(r.actions("cancel", reserves[groupSize:], nil), api.StatusCanceled)
	runStep(r.actions("extend", sold, callFields{"ttl_seconds": 900}), api.StatusReserved)
	runStep(r.actions("change", sold, callFields{"lines": units(3), "if_match": `"1"`}), api.StatusReserved)
	runStep(r.actions("confirm", sold, callFields{"if_match": `"2"`}), api.StatusConfirmed)
	runStep(r.actions("return", sold, callFields{"lines": units(1)}), api.StatusConfirmed)
	runStep(r.actions("ship", sold, callFields{"lines": units(1)}), api.StatusConfirmed)
	r.expectUnitsTaken(2 * groupSize)
}

// checkSameKey checks that concurrent calls with one key create one reservation.
func checkSameKey(r *batchingRound) {
	calls := r.reserves(groupSize, callFields{"key": r.cluster.newName("key"), "reference": "one order"})
	r.open(clientOptions{}).run(calls...)
	r.expectStatus(api.StatusReserved, calls...)
	r.expectUnitsTaken(1)
	r.requireBatched(calls...)
}

// checkKeySpellings checks that a key means the same in a batch as in a header, where the node removes quotes, escapes,
// parameters and spaces. A client may send such a call alone.
func checkKeySpellings(r *batchingRound) {
	var spelled []*runnerCall
	for _, spelling := range []string{`%s`, `"%s"`, `%s `, `"%s\"x"`, `"%s\\x"`, `"%s";a=1`, `%s"x`} {
		spelled = append(spelled, r.reserve(callFields{"key": fmt.Sprintf(spelling, r.cluster.newName("key"))}))
	}
	calls := surround(r.reserves(groupSize, nil), spelled...)
	r.open(clientOptions{}).run(calls...)
	r.expectStatus(api.StatusReserved, calls...)
	unbatched := r.openUnbatched()
	for _, call := range spelled {
		replay := r.repeat(call, nil)
		unbatched.run(replay)
		r.expectStatus(api.StatusReserved, replay)
		if got, want := replay.outcome.Reservation.ID, call.outcome.Reservation.ID; got != want {
			r.t.Fatalf("the replay of %v returned the reservation %s, want %s", call, got, want)
		}
	}
	r.expectUnitsTaken(len(calls))
	r.requireBatched(spelled...)
}

// checkPurchaseTokenKeys checks that a purchase token works as a key, and that the 403 for a missing token concerns only
// its own call.
func checkPurchaseTokenKeys(r *batchingRound) {
	r.sku = r.cluster.createSKU(r.t, api.PolicyRequest{RequireToken: true})
	var admitted []*runnerCall
	for range groupSize {
		token, err := r.cluster.client.PurchaseToken(r.t.Context(), r.sku, "")
		if err != nil {
			r.t.Fatal(err)
		}
		admitted = append(admitted, r.reserve(callFields{"key": token.Token}))
	}
	withoutToken := r.reserve(nil)
	c := r.open(clientOptions{})
	c.run(surround(admitted, withoutToken)...)
	r.expectStatus(api.StatusReserved, admitted...)
	r.expectCode("purchase-token-required", withoutToken)
	r.requireBatched(withoutToken)

	later := r.reserves(groupSize, callFields{"sku": r.cluster.warmUpSKU})
	release := r.proxy.holdAll() // Without responses, the calls cannot avoid a queue.
	c.start(later...)
	r.waitForArrival(later...)
	release()
	r.wait(later...)
	r.ExpectUnlessStalled(!r.batch || r.wasBatched(later...), "the client stopped sending batches after the 403 for one call")
}

// checkRejectedReservations covers rejections by the state machine and by validation, whose JSON Pointers differ in a
// batch.
func checkRejectedReservations(r *batchingRound) {
	batchable := []*runnerCall{
		r.reserve(callFields{"sku": "no-such-sku", "key": r.cluster.newName("key")}),
		r.reserve(callFields{"quantity": -1}),
		r.reserve(callFields{"lines": []api.Line{{SKU: r.sku, Quantity: 1}, {SKU: r.cluster.warmUpSKU, Quantity: -1}}}),
	}
	rejected := append(slices.Clone(batchable),
		r.reserve(callFields{"key": "two words"}),
		r.reserve(callFields{"key": `"unclosed`}),
		r.reserve(callFields{"key": fmt.Sprintf("%0300d", 1)}),
	)
	if r.language != "go" { // The types of the Go client rule these calls out.
		rejected = append(rejected,
			r.reserve(callFields{"quantity": "one"}),
			r.reserve(callFields{"colour": "red"}),
			r.reserve(callFields{"idempotency_key": "only-valid-in-a-batch"}),
		)
	}
	neighbors := r.reserves(groupSize, nil)
	r.open(clientOptions{}).run(surround(neighbors, rejected...)...)
	r.expectStatus(api.StatusReserved, neighbors...)
	r.expectSameErrorsAsUnbatched(rejected)
	r.expectUnitsTaken(len(neighbors))
	for _, call := range batchable {
		r.requireBatched(call)
	}
}

// checkRejectedActions is like checkRejectedReservations, for actions.
func checkRejectedActions(r *batchingRound) {
	c := r.open(clientOptions{})
	reserves := r.reserves(groupSize+2, nil)
	c.run(reserves...)
	r.expectStatus(api.StatusReserved, reserves...)
	staleID := reserves[0].outcome.Reservation.ID
	id := reserves[1].outcome.Reservation.ID
	stale := r.action("confirm", staleID, callFields{"if_match": `"7"`})
	rejected := []*runnerCall{
		stale,
		r.action("confirm", "no-such-id", nil),
		r.action("confirm", id, callFields{"lines": []api.Line{{SKU: r.sku, Quantity: -1}}}),
		r.action("extend", id, callFields{"ttl_seconds": -1}),
		r.action("ship", id, nil),
		r.action("change", id, callFields{"buyer_id": "ann", "key": "two words"}),
	}
	if r.language != "go" { // The types of the Go client rule these calls out.
		rejected = append(rejected,
			r.action("confirm", id, callFields{"if_match": "not a revision"}),
			r.action("confirm", id, callFields{"if_match": `"0"`}),
			r.action("confirm", id, callFields{"revision": 1}),
			r.action("confirm", id, callFields{"op": "cancel"}),
			r.action("confirm", id, callFields{"ttl_seconds": 0}),
		)
	}
	neighbors := r.actions("confirm", reserves[2:], nil)
	c.run(surround(neighbors, rejected...)...)
	r.expectStatus(api.StatusConfirmed, neighbors...)
	r.expectCode("precondition-failed", stale)
	r.expectSameErrorsAsUnbatched(rejected)
	r.requireBatched(stale)
}

// checkUnencodableCalls checks that a call without a valid JSON form, which would invalidate a whole batch, fails alone.
func checkUnencodableCalls(r *batchingRound) {
	c := r.open(clientOptions{})
	invalid := []*runnerCall{r.reserve(callFields{"buyer_id": "$unencodable"})}
	if r.language != "go" {
		invalid = append(invalid, r.reserve(callFields{"quantity": "$nan"}))
	}
	for _, call := range invalid {
		neighbors := r.reserves(groupSize, nil)
		c.run(surround(neighbors, call)...)
		r.expectStatus(api.StatusReserved, neighbors...)
	}
	r.expectSameErrorsAsUnbatched(invalid)
	// A retry shows that the client blamed the batch, and so also delayed the other calls.
	if attempts := invalid[0].outcome.Error.Attempts; attempts > 1 {
		r.t.Errorf("%v took %d attempts, want at most 1", invalid[0], attempts)
	}
	r.expectUnitsTaken(len(invalid) * groupSize)
	r.RequireSetup(!r.batch || len(r.proxy.batches()) > 0, "the client sent no batch")
}

// expectSameErrorsAsUnbatched checks that each call has failed, and that it fails in the same way without batching.
func (r *batchingRound) expectSameErrorsAsUnbatched(calls []*runnerCall) {
	r.t.Helper()
	unbatched := r.openUnbatched()
	for _, call := range calls {
		alone := r.repeat(call, nil)
		unbatched.run(alone)
		got, want := call.outcome.Error, alone.outcome.Error
		if got == nil || want == nil {
			r.t.Fatalf("%v had the outcome %v, and without batching %v, want two errors", call, call.outcome, alone.outcome)
		}
		isSameKey := (got.Key == "") == (want.Key == "") && (call.With["key"] == nil || got.Key == want.Key)
		isSameRequestID := (got.RequestID == "") == (want.RequestID == "")
		if !reflect.DeepEqual(got.Problem, want.Problem) || got.Unknown != want.Unknown || !isSameKey || !isSameRequestID {
			r.t.Errorf("%v had the outcome\n%v, want the same as without batching:\n%v", call, call.outcome, alone.outcome)
		}
	}
}

// checkLargeCarts checks that a call returns all lines of a large reservation. The proxy truncates results as a node
// does once a batch response has reached 4 MiB.
func checkLargeCarts(r *batchingRound) {
	c := r.open(clientOptions{})
	r.proxy.respondWith(func(request *proxiedRequest) *httptest.ResponseRecorder {
		return request.forwardAndEdit(truncateResults)
	})
	var lines []api.Line
	for _, sku := range r.cluster.cartSKUs {
		lines = append(lines, api.Line{SKU: sku, Quantity: 1})
	}
	cart := r.reserve(callFields{"lines": lines})
	reserves := surround(r.reserves(groupSize, nil), cart)
	c.run(reserves...)
	r.expectStatus(api.StatusReserved, reserves...)
	confirms := r.actions("confirm", reserves, nil)
	c.run(confirms...)
	r.expectStatus(api.StatusConfirmed, confirms...)
	confirmCart := confirms[slices.Index(reserves, cart)]
	for _, call := range []*runnerCall{cart, confirmCart} {
		if got := call.outcome.Reservation; len(got.Lines) != len(lines) || got.Truncated {
			r.t.Errorf("%s returned %d lines with truncated=%t, want all %d", call.Method, len(got.Lines), got.Truncated, len(lines))
		}
	}
	r.requireBatched(confirmCart)
}

func truncateResults(results []api.BatchResult) []api.BatchResult {
	for _, result := range results {
		if reservation := result.Reservation; reservation != nil && len(reservation.Lines) > truncatedLines {
			reservation.Lines = reservation.Lines[:truncatedLines]
			reservation.Truncated = true
		}
	}
	return results
}
