package clients

// These scenarios of TestClientBatching check the reads that travel in batches: turns and purchase tokens.

import (
	"maps"
	"net/http/httptest"
	"strings"
	"time"

	"stockade/router/api"
)

// newRead returns a call with the given fields. Its buyer is a new one, unless the fields say otherwise.
type newRead func(r *batchingRound, fields callFields) *runnerCall

// turn is a newRead for a turn in the draw of the round's SKU.
func (r *batchingRound) turn(fields callFields) *runnerCall { return r.read("availability", fields) }

// token is a newRead for a purchase token.
func (r *batchingRound) token(fields callFields) *runnerCall {
	return r.read("create_purchase_token", fields)
}

func (r *batchingRound) read(method string, fields callFields) *runnerCall {
	with := callFields{"buyer_id": r.cluster.newName("Zoë &+=")} // A URL and JSON encode the name differently.
	if fields["limit_group"] == nil {
		with["sku"] = r.sku
	}
	maps.Copy(with, fields)
	return &runnerCall{ID: r.runner.newID(), Method: method, With: with, label: with["buyer_id"].(string)}
}

// reads returns groupSize calls with the given fields.
func (r *batchingRound) reads(read newRead, fields callFields) (calls []*runnerCall) {
	for range groupSize {
		calls = append(calls, read(r, fields))
	}
	return calls
}

var bothReads = []newRead{(*batchingRound).turn, (*batchingRound).token}

// expectSuccess stops the scenario if one of the calls has failed.
func (r *batchingRound) expectSuccess(calls ...*runnerCall) {
	r.t.Helper()
	for _, call := range calls {
		if call.outcome.Error != nil {
			r.t.Fatalf("%v had the outcome %v, want success", call, call.outcome)
		}
	}
}

// checkLoneReads checks that a single caller sends ordinary requests.
func checkLoneReads(r *batchingRound) {
	c := r.open(clientOptions{})
	for _, read := range bothReads {
		call := read(r, nil)
		c.run(call)
		r.expectSuccess(call)
		r.expectSentOnce("by a single caller", call)
	}
	r.expectNoBatches("for a single caller")
}

// checkTurns checks that each buyer gets their own turn.
func checkTurns(r *batchingRound) {
	r.sku = r.cluster.createSKU(r.t, api.PolicyRequest{SaleStartsAt: api.TimeOf(time.Now().Add(time.Hour)), DrawSeconds: 86_400})
	calls := r.reads((*batchingRound).turn, nil)
	r.open(clientOptions{}).run(calls...)
	r.expectSuccess(calls...)
	for _, call := range calls {
		want, err := r.cluster.client.AvailabilityFor(r.t.Context(), r.sku, call.label)
		if err != nil {
			r.t.Fatal(err)
		}
		if got := call.outcome.Availability; got.Status != api.SaleNotOpen || got.OpensAt != want.OpensAt {
			r.t.Errorf("%v had the outcome %v, want the turn %v", call, call.outcome, want.OpensAt)
		}
	}
	r.expectSentOnce("for a valid turn", calls...)
	r.requireBatched(calls...)
}

// checkTokenRequests checks that each call gets a token of its own for its buyer, even if the calls are identical.
func checkTokenRequests(r *batchingRound) {
	r.sku = r.cluster.createSKU(r.t, api.PolicyRequest{RequireToken: true})
	c := r.open(clientOptions{})
	for _, fields := range []callFields{nil, {"buyer_id": "ann"}} {
		calls := r.reads((*batchingRound).token, fields)
		c.run(calls...)
		r.expectSuccess(calls...)
		var reserves []*runnerCall
		for _, call := range calls {
			reserves = append(reserves, r.reserve(callFields{"key": call.outcome.Token.Token, "buyer_id": call.label}))
		}
		c.run(reserves...)
		r.expectStatus(api.StatusReserved, reserves...)
		r.requireBatched(calls...)
	}
	r.expectUnitsTaken(2 * groupSize)
}

// checkGroupTokens checks that tokens for a limit group, which need no shard, do not wait for tokens for a SKU.
func checkGroupTokens(r *batchingRound) {
	c := r.open(clientOptions{})
	forSKU := r.reads((*batchingRound).token, nil)
	forGroup := r.reads((*batchingRound).token, callFields{"limit_group": "shoes"})
	var calls []*runnerCall
	for i := range groupSize {
		calls = append(calls, forSKU[i], forGroup[i])
	}
	release := r.proxy.hold(func(request *proxiedRequest) bool { return hasLabelOfAny(request.firstArrival, forSKU) })
	c.start(calls...)
	r.wait(forGroup...)
	r.ExpectUnlessStalled(!r.batch || r.proxy.abandonedCount() == 0, "the tokens for a group waited until other requests had timed out")
	release()
	r.wait(forSKU...)
	r.expectSuccess(calls...)
	for _, batch := range r.proxy.batches() {
		if batch.containsAny(forSKU) && batch.containsAny(forGroup) {
			r.t.Errorf("a batch has tokens for a SKU and for a limit group: %s", batch.body)
		}
	}
	r.requireBatched(forSKU...)
	r.requireBatched(forGroup...)
}

// checkRejectedReads is like checkRejectedReservations, for turns and purchase tokens.
func checkRejectedReads(r *batchingRound) {
	c := r.open(clientOptions{})
	for _, read := range bothReads {
		unknownSKU := read(r, callFields{"sku": "no-such-sku"})
		rejected := []*runnerCall{
			unknownSKU,
			read(r, callFields{"sku": " padded "}),
			read(r, callFields{"buyer_id": strings.Repeat("b", 200)}),
		}
		if r.language != "go" { // The types of the Go client rule this call out.
			rejected = append(rejected, read(r, callFields{"colour": "red"}))
		}
		neighbors := r.reads(read, nil)
		c.run(surround(neighbors, rejected...)...)
		r.expectSuccess(neighbors...)
		r.expectCode("sku-not-found", unknownSKU)
		r.expectSameErrorsAsUnbatched(rejected)
		r.expectSentOnce("beside rejected calls", neighbors...)
		r.requireBatched(unknownSKU)
	}
}

// checkReadsWithPrefix checks that the 403 for a SKU outside the API token's prefix concerns only its own call.
func checkReadsWithPrefix(r *batchingRound) {
	token := r.cluster.createToken(r.t, api.PutTokenRequest{Role: api.RoleSell, SKUPrefix: "sku-"})
	c := r.open(clientOptions{Token: token})
	for _, read := range bothReads {
		foreign := read(r, callFields{"sku": "foreign"})
		neighbors := r.reads(read, nil)
		c.run(surround(neighbors, foreign)...)
		r.expectSuccess(neighbors...)
		r.expectCode("forbidden", foreign)
		r.expectSentOnce("beside a forbidden call", neighbors...)
		r.requireBatched(foreign)
	}
}

// checkLostReads checks that a read is retried after a lost response, and never has an unknown outcome.
func checkLostReads(r *batchingRound) {
	c := r.open(clientOptions{})
	r.proxy.respondWith(func(request *proxiedRequest) *httptest.ResponseRecorder {
		if len(request.firstArrival) > 0 {
			return loseResponse(request)
		}
		return errorResponse("401") // It ends a call at once, and would leave the outcome of a write unknown.
	})
	for _, read := range bothReads {
		calls := r.reads(read, nil)
		c.run(calls...)
		r.expectCode("unauthorized", calls...)
		for _, call := range calls {
			if call.outcome.Error.Unknown {
				r.t.Errorf("%v has an unknown outcome, although it is a read", call)
			}
		}
		r.requireBatched(calls...)
	}
}

// checkMissingRoute returns a scenario in which a gateway blocks the batch route of one kind of read.
// The client must send those reads alone, and keep batching all other calls.
func checkMissingRoute(path, fault string, read, otherRead newRead) func(*batchingRound) {
	return func(r *batchingRound) {
		c := r.open(clientOptions{})
		r.proxy.respondWith(func(request *proxiedRequest) *httptest.ResponseRecorder {
			if request.original.URL.Path == path {
				return errorResponse(fault)
			}
			return request.forward()
		})
		first := r.reads(read, nil)
		c.run(first...)
		r.expectSuccess(first...)
		if !r.requireBatched(first...) {
			return
		}
		later := r.reads(read, nil)
		c.run(later...)
		r.expectSuccess(later...)
		r.ExpectUnlessStalled(!r.wasBatched(later...), "the client kept sending batches to %s", path)

		expectBatched := func(calls []*runnerCall) {
			r.t.Helper()
			release := r.proxy.holdAll() // Without responses, the calls cannot avoid a queue.
			c.start(calls...)
			r.waitForArrival(calls...)
			release()
			r.wait(calls...)
			r.expectSuccess(calls...)
			r.ExpectUnlessStalled(!r.batch || r.wasBatched(calls...), "the client stopped batching %s", calls[0].Method)
		}
		reserves := r.reserves(groupSize, nil)
		expectBatched(reserves)
		expectBatched(r.actions("confirm", reserves, nil))
		expectBatched(r.reads(otherRead, nil))
	}
}
