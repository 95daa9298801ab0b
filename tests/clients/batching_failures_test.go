package clients

// These scenarios of TestClientBatching check the calls of a request that fails.

import (
	"net/http"
	"net/http/httptest"
	"slices"

	"stockade/router/api"
)

// checkRejectedBatch returns a scenario in which a gateway rejects every batch with the given status.
func checkRejectedBatch(status string) func(*batchingRound) {
	return func(r *batchingRound) {
		r.requireBatched(r.checkOutWhileBatchesAreRejected(r.open(clientOptions{}), status)...)
	}
}

// checkBlockedRoute is like checkRejectedBatch, for a status after which the client must stop sending batches.
func checkBlockedRoute(status string) func(*batchingRound) {
	return func(r *batchingRound) {
		c := r.open(clientOptions{})
		if !r.requireBatched(r.checkOutWhileBatchesAreRejected(c, status)...) {
			return
		}
		later := r.reserves(groupSize, nil)
		c.run(later...)
		r.expectStatus(api.StatusReserved, later...)
		r.ExpectUnlessStalled(!r.wasBatched(later...), "the client kept sending batches after the status %s", status)
	}
}

func (r *batchingRound) checkOutWhileBatchesAreRejected(c runnerClient, status string) []*runnerCall {
	r.proxy.respondWith(func(request *proxiedRequest) *httptest.ResponseRecorder {
		if request.isBatch {
			return errorResponse(status)
		}
		return request.forward()
	})
	return r.checkOut(c, groupSize)
}

// checkOut reserves and confirms count units concurrently, expects every call to succeed, and returns the reserve calls.
func (r *batchingRound) checkOut(c runnerClient, count int) []*runnerCall {
	r.t.Helper()
	reserves := r.reserves(count, nil)
	c.run(reserves...)
	r.expectStatus(api.StatusReserved, reserves...)
	confirms := r.actions("confirm", reserves, nil)
	c.run(confirms...)
	r.expectStatus(api.StatusConfirmed, confirms...)
	r.expectUnitsTaken(count)
	return reserves
}

func loseResponse(request *proxiedRequest) *httptest.ResponseRecorder {
	request.forward()
	return nil
}

func replaceWithLoginPage(request *proxiedRequest) *httptest.ResponseRecorder {
	request.forward()
	return errorResponse("200")
}

// dropFirstResult makes the position of every result in a batch wrong.
func dropFirstResult(request *proxiedRequest) *httptest.ResponseRecorder {
	if !request.isBatch {
		return loseResponse(request)
	}
	return request.forwardAndEdit(func(results []api.BatchResult) []api.BatchResult { return results[1:] })
}

// emptyResults leaves only a successful status in each result of a batch.
func emptyResults(request *proxiedRequest) *httptest.ResponseRecorder {
	if !request.isBatch {
		return loseResponse(request)
	}
	return request.forwardAndEdit(func(results []api.BatchResult) []api.BatchResult {
		return slices.Repeat([]api.BatchResult{{Status: http.StatusCreated}}, len(results))
	})
}

// checkDamagedResponse returns a scenario in which the first attempt of each call takes effect, but gets no usable
// response. If the retry succeeds, the call has taken effect once. If the retry fails, the outcome is unknown.
func checkDamagedResponse(damage responder) func(*batchingRound) {
	return func(r *batchingRound) {
		c := r.open(clientOptions{})
		damageFirstAttempts := func(respondToRetry responder) {
			r.proxy.respondWith(func(request *proxiedRequest) *httptest.ResponseRecorder {
				if len(request.firstArrival) > 0 {
					return damage(request)
				}
				return respondToRetry(request)
			})
		}
		damageFirstAttempts((*proxiedRequest).forward)
		r.requireBatched(r.checkOut(c, groupSize)...)

		// A rejected token ends a call at once, and says nothing about its earlier attempts.
		damageFirstAttempts(func(*proxiedRequest) *httptest.ResponseRecorder { return errorResponse("401") })
		failed := r.reserves(groupSize, nil)
		c.run(failed...)
		r.expectCode("unauthorized", failed...)
		r.expectUnknownAndRecover(failed)
		r.expectUnitsTaken(2 * groupSize)
		r.requireBatched(failed...)
	}
}

// expectUnknownAndRecover checks that each reserve call has an unknown outcome, and repeats it with the key in its error.
func (r *batchingRound) expectUnknownAndRecover(calls []*runnerCall) {
	r.t.Helper()
	var replays []*runnerCall
	for _, call := range calls {
		failure := call.outcome.Error
		if failure == nil || !failure.Unknown || failure.Key == "" {
			r.t.Fatalf("%v had the outcome %v, want an unknown outcome with a key", call, call.outcome)
		}
		replays = append(replays, r.repeat(call, callFields{"key": failure.Key}))
	}
	r.openUnbatched().run(replays...)
	r.expectStatus(api.StatusReserved, replays...)
}

// checkRetryAfter checks that each call gets the Retry-After and the Request-Id of its request. The delay exceeds the
// timeout, so the calls fail without a retry.
func checkRetryAfter(r *batchingRound) {
	c := r.open(clientOptions{})
	r.proxy.respondWith(func(*proxiedRequest) *httptest.ResponseRecorder { return errorResponse("429 for 3600") })
	calls := r.reserves(groupSize, nil)
	c.run(calls...)
	r.expectCode("rate-limited", calls...)
	for _, call := range calls {
		if call.outcome.Error.RequestID == "" {
			r.t.Errorf("%v had the outcome %v, want an error with a request ID", call, call.outcome)
		}
		r.ExpectUnlessStalled(!call.outcome.Error.Unknown, "%v has an unknown outcome, although it was rejected", call)
	}
	r.expectSentOnce("before its Retry-After", calls...)
	r.requireBatched(calls...)
}

// checkFailedShard checks that only the calls for a shard that timed out are retried.
func checkFailedShard(r *batchingRound) {
	c := r.open(clientOptions{})
	affected := r.reserves(3, nil)
	timeout := &api.Problem{Status: http.StatusGatewayTimeout, Code: "outcome-unknown", Detail: "a test", Retryable: true}
	r.proxy.respondWith(func(request *proxiedRequest) *httptest.ResponseRecorder {
		if !request.isBatch && hasLabelOfAny(request.firstArrival, affected) {
			request.forward()
			return errorResponse("504")
		}
		return request.forwardAndEdit(func(results []api.BatchResult) []api.BatchResult {
			for i, label := range request.labels {
				if slices.Contains(request.firstArrival, label) && hasLabelOfAny([]string{label}, affected) {
					results[i] = api.BatchResult{Status: timeout.Status, Problem: timeout}
				}
			}
			return results
		})
	})
	neighbors := r.reserves(groupSize, nil)
	calls := surround(neighbors, affected...)
	c.run(calls...)
	r.expectStatus(api.StatusReserved, calls...)
	r.expectUnitsTaken(len(calls))
	r.expectSentOnce("to a shard that responded", neighbors...)
	r.requireBatched(affected...)
}
