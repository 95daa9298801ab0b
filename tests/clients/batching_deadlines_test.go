package clients

// These scenarios of TestClientBatching check timeouts and cancellation.

import (
	"net/http/httptest"
	"slices"

	"stockade/router/api"
)

// shortTimeoutMS is the timeout of calls that are meant to time out. It is shorter than the timeout of an attempt.
const shortTimeoutMS = 700

// checkTimeoutInFlight checks that a call that times out after it was sent has an unknown outcome.
func checkTimeoutInFlight(r *batchingRound) {
	c := r.open(clientOptions{TimeoutMS: shortTimeoutMS})
	r.proxy.holdAll()
	calls := r.reserves(groupSize, nil)
	c.run(calls...)
	r.expectUnknownIfSent(calls)
	r.expectShortTimeouts(calls)
	r.requireBatched(calls...)
}

// checkTimeoutInQueue checks that a timeout includes the time in the queue, and that a call that times out there is
// never sent. The calls stay in the queue because a client sends no batch before its first response.
func checkTimeoutInQueue(r *batchingRound) {
	c := r.openNew(clientOptions{TimeoutMS: shortTimeoutMS})
	release := r.proxy.holdAll()
	calls := r.reserves(2*manyCalls, nil)
	c.run(calls...)
	release()
	c.run(r.reserve(nil)) // A call that was still in the queue would be sent before this one.
	r.expectUnknownIfSent(calls)
	r.expectShortTimeouts(calls)
	isKnown := func(call *runnerCall) bool { return !call.outcome.Error.Unknown }
	r.ExpectUnlessStalled(slices.ContainsFunc(calls, isKnown), "every call has an unknown outcome, even those in the queue")
}

// checkDifferentDeadlines checks that a short deadline neither fails other calls nor is extended by them.
func checkDifferentDeadlines(r *batchingRound) {
	c := r.open(clientOptions{})
	hurried := r.reserves(groupSize, nil)
	for _, call := range hurried {
		call.TimeoutMS = shortTimeoutMS
	}
	r.proxy.hold(func(request *proxiedRequest) bool { return request.containsAny(hurried) })
	neighbors := r.reserves(groupSize, nil)
	c.run(surround(neighbors, hurried...)...)
	r.expectStatus(api.StatusReserved, neighbors...)
	r.expectUnknownIfSent(hurried)
	r.expectShortTimeouts(hurried)
	r.requireBatched(hurried...)
}

// expectUnknownIfSent checks that each call has failed, and that its outcome is unknown if it has reached the proxy.
func (r *batchingRound) expectUnknownIfSent(calls []*runnerCall) {
	r.t.Helper()
	for _, call := range calls {
		failure := call.outcome.Error
		if failure == nil {
			r.t.Fatalf("%v had the outcome %v, want an error", call, call.outcome)
		}
		if r.proxy.arrivalCount(call) > 0 && !failure.Canceled && (!failure.Unknown || failure.Key == "") {
			r.t.Fatalf("%v was sent and had the outcome %v, want an unknown outcome with a key", call, call.outcome)
		}
	}
}

// expectShortTimeouts checks that no request allows the node more time than the calls have.
func (r *batchingRound) expectShortTimeouts(calls []*runnerCall) {
	r.t.Helper()
	for _, request := range r.proxy.history() {
		if request.containsAny(calls) && (request.timeoutMS <= 0 || request.timeoutMS > shortTimeoutMS) {
			r.t.Fatalf("a request had X-Timeout-Ms %d, want 1 to %d", request.timeoutMS, shortTimeoutMS)
		}
	}
}

// checkCancelInFlight checks that canceling a call leaves the other calls of its request alone. The asyncio client must
// release the units of a canceled call, because only the client knows the generated key.
func checkCancelInFlight(r *batchingRound) {
	c := r.open(clientOptions{})
	release := r.proxy.holdAll()
	neighbors := r.reserves(groupSize, nil)
	canceled := r.reserves(3, nil)
	calls := surround(neighbors, canceled...)
	c.start(calls...)
	r.waitForArrival(calls...)
	c.execute("cancel", canceled)
	r.wait(canceled...)
	r.expectUnknownIfSent(canceled)
	release()
	r.wait(neighbors...)
	r.expectStatus(api.StatusReserved, neighbors...)
	r.expectSentOnce("after another call was canceled", neighbors...)
	if r.language == "asyncio" {
		r.expectUnitsTaken(len(neighbors))
	} else {
		r.expectUnknownAndRecover(canceled)
		r.expectUnitsTaken(len(calls))
	}
	r.requireBatched(canceled...)
}

// checkCancelInQueue checks that a call that is canceled in the queue is never sent. The calls stay in the queue because
// a client sends no batch before its first response.
func checkCancelInQueue(r *batchingRound) {
	c := r.openNew(clientOptions{})
	release := r.proxy.holdAll()
	var calls []*runnerCall
	for range manyCalls {
		calls = append(calls, r.reserve(callFields{"key": r.cluster.newName("key")}))
	}
	c.start(calls...)
	// The last calls are canceled first, so that they do not take the slots that the first calls give up.
	slices.Reverse(calls)
	c.execute("cancel", calls)
	r.wait(calls...)
	release()
	later := r.reserve(nil) // A call that was still in the queue would be sent before this one.
	c.run(later)
	r.expectStatus(api.StatusReserved, later)
	r.expectUnknownIfSent(calls)
	r.ExpectUnlessStalled(r.countArrived(calls) < len(calls), "every canceled call was sent, even those in the queue")
}

// checkCancelBetweenRetries checks that the asyncio client releases the units of a call that is canceled while it waits
// for its retry. The units of a call with the caller's own key stay reserved.
func checkCancelBetweenRetries(r *batchingRound) {
	c := r.open(clientOptions{})
	withOwnKey := r.reserve(callFields{"key": r.cluster.newName("key")})
	calls := surround(r.reserves(groupSize, nil), withOwnKey)
	r.proxy.respondWith(func(request *proxiedRequest) *httptest.ResponseRecorder {
		response := request.forward()
		if request.containsAny(calls) {
			return errorResponse("504 for 1")
		}
		return response
	})
	c.start(calls...)
	r.expectUnitsTaken(len(calls))
	c.execute("cancel", calls)
	r.wait(calls...)
	r.proxy.respondWith((*proxiedRequest).forward)
	r.expectUnitsTaken(1)
	r.requireBatched(calls...)
}
