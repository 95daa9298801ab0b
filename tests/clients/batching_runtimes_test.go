package clients

// These scenarios of TestClientBatching check the peculiarities of Python's and JavaScript's runtimes.

import (
	"slices"

	"stockade/router/api"
)

// checkSecondContext returns a scenario that uses a busy client from a forked process or from another event loop. The
// command selects one of the two. A fork must not reuse the parent's queue, connections or random bytes.
func checkSecondContext(command string) func(*batchingRound) {
	return func(r *batchingRound) {
		c := r.open(clientOptions{})
		busy := r.reserves(groupSize, nil)
		second := r.reserves(2*groupSize, nil)
		// Event loops share the client's queue, so a batch can have calls of both. Holding it would block the second loop.
		release := r.proxy.hold(func(request *proxiedRequest) bool { return request.containsAny(busy) && !request.containsAny(second) })
		c.start(busy...)
		c.execute(command, second)
		r.wait(second...)
		r.expectStatus(api.StatusReserved, second...)
		release()
		r.wait(busy...)
		later := r.reserves(groupSize, nil)
		c.run(later...)
		calls := slices.Concat(busy, second, later)
		r.expectStatus(api.StatusReserved, calls...)
		r.expectUnitsTaken(len(calls))
		r.expectSentOnce("by a client with two contexts", calls...)
		r.requireBatched(second...)
	}
}

// checkBrowser checks that the client batches calls without the modules and globals of Node.js.
func checkBrowser(r *batchingRound) {
	c := r.open(clientOptions{Runtime: "Mozilla/5.0"})
	r.requireBatched(r.checkOut(c, groupSize)...)
}

// checkEdgeRuntime checks that calls share no request in a runtime where I/O belongs to one incoming request.
func checkEdgeRuntime(r *batchingRound) {
	r.checkOut(r.open(clientOptions{Runtime: "Cloudflare-Workers"}), groupSize)
	r.expectNoBatches("in Cloudflare Workers")
}
