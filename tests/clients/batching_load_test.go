package clients

// These scenarios of TestClientBatching check that slow or numerous calls do not harm other calls.

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	"stockade/internal/testutil/await"
	"stockade/router/api"
)

// manyCalls is more than the number of requests that a client has in flight, not counting calls that wait for units.
const manyCalls = 160

// checkSlowShard checks that requests without a response do not hold up later calls until their attempts time out.
func checkSlowShard(r *batchingRound) {
	c := r.open(clientOptions{})
	slow := r.reserves(4, nil)
	release := r.proxy.hold(func(request *proxiedRequest) bool { return hasLabelOfAny(request.firstArrival, slow) })
	for _, call := range slow {
		c.start(call)
		r.waitForArrival(call)
	}
	others := r.reserves(groupSize, nil)
	c.run(others...)
	r.expectStatus(api.StatusReserved, others...)
	r.ExpectUnlessStalled(r.proxy.abandonedCount() == 0, "the other calls ended only after a slow request had timed out")
	release()
	r.wait(slow...)
	r.expectStatus(api.StatusReserved, slow...)
	r.requireBatched(others...)
}

// checkWaitingCalls checks that calls with wait_ms delay neither each other nor any other call. The proxy holds them as
// a node does while it has no units.
func checkWaitingCalls(r *batchingRound) {
	c := r.open(clientOptions{})
	const wait = 20 * time.Second // The API limits wait_ms.
	waiting := r.reserves(manyCalls, callFields{"wait_ms": wait.Milliseconds()})
	waitsEndAt := time.Now().Add(wait)
	r.proxy.respondWith(rejectDeferredWaits(waiting))
	release := r.proxy.hold(hasWait)
	neighbors := r.reserves(groupSize, nil)
	c.start(surround(neighbors, waiting...)...)
	await.Eventually(r.t, "each call waits at the proxy", func() error {
		for _, call := range waiting {
			if r.arrivalsWithWait(call) == 0 && time.Now().Before(waitsEndAt) {
				return fmt.Errorf("%v has not arrived with wait_ms", call)
			}
		}
		return nil
	})
	if slices.ContainsFunc(r.proxy.batches(), hasWait) {
		r.t.Fatal("a call with wait_ms was in a batch, want a request of its own")
	}
	r.wait(neighbors...)
	r.expectStatus(api.StatusReserved, neighbors...)
	confirms := r.actions("confirm", neighbors, nil)
	c.run(confirms...)
	r.expectStatus(api.StatusConfirmed, confirms...)
	r.proxy.respondWith((*proxiedRequest).forward)
	areWaiting := time.Now().Before(waitsEndAt)
	r.ExpectUnlessStalled(areWaiting, "the other calls ended only after the waits had ended")
	for _, call := range waiting {
		r.ExpectUnlessStalled(r.arrivalsWithWait(call) == 1, "the wait of %v was not sent exactly once", call)
	}
	release()
	r.wait(waiting...)
	if areWaiting { // Otherwise, the proxy may have rejected the last attempt of a call.
		r.expectStatus(api.StatusReserved, waiting...)
	}
	r.requireBatched(append(neighbors, confirms...)...)
}

func hasWait(request *proxiedRequest) bool { return bytes.Contains(request.body, []byte(`"wait_ms"`)) }

func (r *batchingRound) arrivalsWithWait(call *runnerCall) (count int) {
	for _, request := range r.proxy.history() {
		if slices.Contains(request.labels, call.label) && hasWait(request) {
			count++
		}
	}
	return count
}

// rejectDeferredWaits returns a responder that reports a lack of units to each call that arrives without wait_ms.
func rejectDeferredWaits(waiting []*runnerCall) responder {
	soldOut := &api.Problem{Status: http.StatusConflict, Code: "insufficient-stock", Detail: "a test"}
	return func(request *proxiedRequest) *httptest.ResponseRecorder {
		if hasWait(request) || !request.containsAny(waiting) {
			return request.forward()
		}
		if !request.isBatch {
			return errorResponse("409 as insufficient-stock")
		}
		return request.forwardAndEdit(func(results []api.BatchResult) []api.BatchResult {
			for i, label := range request.labels {
				if hasLabelOfAny([]string{label}, waiting) {
					results[i] = api.BatchResult{Status: soldOut.Status, Problem: soldOut}
				}
			}
			return results
		})
	}
}

// checkRateLimit checks that a new client does not use up the quota of the following seconds. A node accepts a batch of
// any size, and then rejects all requests until the quota has recovered.
func checkRateLimit(r *batchingRound) {
	const limit = 40
	token := r.cluster.createToken(r.t, api.PutTokenRequest{Role: api.RoleSell, RequestsPerSecond: limit})
	c := r.openNew(clientOptions{Token: token})
	reserves := r.reserves(2*limit, nil)
	c.run(reserves...)
	r.expectStatus(api.StatusReserved, reserves...)
	for _, batch := range r.proxy.batches() {
		if len(batch.labels) > limit {
			r.t.Errorf("a batch had %d calls, want at most the %d that the token allows per second", len(batch.labels), limit)
		}
	}
	r.expectUnitsTaken(len(reserves))
	r.requireBatched(reserves...)
}

// checkBurst checks that a new client queues a burst of checkouts, instead of opening a connection for each.
func checkBurst(r *batchingRound) {
	const checkouts = 512
	r.requireBatched(r.checkOut(r.openNew(clientOptions{}), checkouts)...)
	// After a stall, the client replaces connections, and the proxy can be late to notice that the old ones were closed.
	peak := r.proxy.peakConnectionCount()
	r.ExpectUnlessStalled(peak <= checkouts/2, "%d checkouts had %d connections open at once, want at most half as many", checkouts, peak)
}
