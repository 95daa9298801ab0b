package clients

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/rounds"
	"stockade/router/api"
)

// groupSize is a number of concurrent calls that is enough to form a batch.
const groupSize = 12

// batchingRun is a run of the scenarios with one client library, with batching either on or off.
type batchingRun struct {
	cluster  *batchingCluster
	runner   *callRunner
	language string
	batch    bool
}

// batchingRound is one execution of a scenario, with its own proxy and SKU.
//
// An assertion that a retry can upset uses ExpectUnlessStalled. The round measures the delays of the runner and of the
// cluster. The setup that a scenario needs is a batch, which calls form only if they overlap.
type batchingRound struct {
	batchingRun
	*rounds.Round
	t     *testing.T
	proxy *batchingProxy
	sku   string
}

func (run batchingRun) play(t *testing.T, scenario batchingScenario) {
	minStall := minRetryStall
	if scenario.holdsRequests {
		minStall = minHoldStall
	}
	rounds.Run(t, minStall, func(round *rounds.Round) {
		r := &batchingRound{batchingRun: run, Round: round, t: t, sku: run.cluster.createSKU(t, api.PolicyRequest{})}
		r.proxy = newBatchingProxy(run.cluster.node.HTTP, round)
		defer r.proxy.stop()
		scenario.run(r)
		if !run.batch {
			r.expectNoBatches("with batching off")
		}
	})
}

// runnerClient is a client that a runner has opened.
type runnerClient struct {
	round *batchingRound
	id    int64
}

// openNew opens a client that has not sent a request yet. By default, the client uses the proxy and the admin token,
// and has a timeout that no call reaches.
func (r *batchingRound) openNew(options clientOptions) runnerClient {
	options.Batch = r.batch
	return r.openWith(options)
}

// openUnbatched opens a client that shows the outcome of a call without batching, and that bypasses the proxy.
func (r *batchingRound) openUnbatched() runnerClient {
	return r.openWith(clientOptions{Node: "http://" + r.cluster.node.HTTP})
}

func (r *batchingRound) openWith(options clientOptions) runnerClient {
	r.t.Helper()
	options.Node = cmp.Or(options.Node, r.proxy.URL)
	options.Token = cmp.Or(options.Token, r.cluster.adminToken)
	options.TimeoutMS = cmp.Or(options.TimeoutMS, clitest.Timeout.Milliseconds())
	c := runnerClient{round: r, id: r.runner.newID()}
	r.runner.execute(r.t, runnerCommand{Do: "open", Client: c.id, Options: options})
	return c
}

// open is like openNew, but also makes one call, because a client sends no batch before its first response.
func (r *batchingRound) open(options clientOptions) runnerClient {
	r.t.Helper()
	c := r.openNew(options)
	warmUp := r.reserve(callFields{"sku": r.cluster.warmUpSKU})
	c.run(warmUp)
	if options.TimeoutMS == 0 {
		r.expectStatus(api.StatusReserved, warmUp)
	} else {
		r.ExpectUnlessStalled(warmUp.outcome.Error == nil, "the first call had the outcome %v, want success", warmUp.outcome)
	}
	return c
}

func (c runnerClient) execute(command string, calls []*runnerCall) {
	c.round.t.Helper()
	began := time.Now()
	c.round.runner.execute(c.round.t, runnerCommand{Do: command, Client: c.id, Calls: calls})
	c.round.RecordDelay("the runner", time.Since(began))
}

// start starts calls concurrently. The proxy holds all requests meanwhile, so that the calls queue up in the client.
func (c runnerClient) start(calls ...*runnerCall) {
	c.round.t.Helper()
	release := c.round.proxy.holdAll()
	c.execute("start", calls)
	release()
}

// run starts calls concurrently, and waits for their outcomes.
func (c runnerClient) run(calls ...*runnerCall) {
	c.round.t.Helper()
	c.start(calls...)
	c.round.wait(calls...)
}

// wait waits for the outcomes of calls.
func (r *batchingRound) wait(calls ...*runnerCall) {
	r.t.Helper()
	for _, call := range calls {
		call.outcome = r.runner.waitFor(r.t, call.ID, call)
		if err := call.outcome.decodeResponse(call.Method); err != nil {
			r.t.Fatalf("%v had the outcome %v, which is invalid: %v", call, call.outcome, err)
		}
	}
}

// waitForArrival waits until each call has arrived at the proxy.
func (r *batchingRound) waitForArrival(calls ...*runnerCall) {
	r.t.Helper()
	await.Eventually(r.t, "the calls arrive at the proxy", func() error {
		if arrived := r.countArrived(calls); arrived < len(calls) {
			return fmt.Errorf("%d of %d calls have arrived", arrived, len(calls))
		}
		return nil
	})
}

func (r *batchingRound) countArrived(calls []*runnerCall) (arrived int) {
	for _, call := range calls {
		if r.proxy.arrivalCount(call) > 0 {
			arrived++
		}
	}
	return arrived
}

// reserve returns a call that reserves one unit of the round's SKU, unless the given fields say otherwise.
func (r *batchingRound) reserve(fields callFields) *runnerCall {
	with := callFields{"reference": r.cluster.newName("call")}
	if fields["lines"] == nil {
		with["sku"] = r.sku
		with["quantity"] = 1
	}
	maps.Copy(with, fields)
	return &runnerCall{ID: r.runner.newID(), Method: "reserve", With: with, label: with["reference"].(string)}
}

// reserves returns count reserve calls with the given fields.
func (r *batchingRound) reserves(count int, fields callFields) (calls []*runnerCall) {
	for range count {
		calls = append(calls, r.reserve(fields))
	}
	return calls
}

// action returns a call of an action on a reservation.
func (r *batchingRound) action(method, id string, fields callFields) *runnerCall {
	with := callFields{"id": id}
	maps.Copy(with, fields)
	return &runnerCall{ID: r.runner.newID(), Method: method, With: with, label: id}
}

// actions returns a call of an action for the reservation of each given call, which must have succeeded.
func (r *batchingRound) actions(method string, earlier []*runnerCall, fields callFields) (calls []*runnerCall) {
	for _, call := range earlier {
		calls = append(calls, r.action(method, call.outcome.Reservation.ID, fields))
	}
	return calls
}

// repeat returns a new call with the arguments of an earlier call, of which the given fields are replaced.
func (r *batchingRound) repeat(earlier *runnerCall, fields callFields) *runnerCall {
	with := maps.Clone(earlier.With)
	maps.Copy(with, fields)
	return &runnerCall{ID: r.runner.newID(), Method: earlier.Method, With: with, label: earlier.label}
}

// surround returns the calls with neighbors before and after them. The first neighbors occupy the request slots.
func surround(neighbors []*runnerCall, calls ...*runnerCall) []*runnerCall {
	before := len(neighbors) * 2 / 3
	return slices.Concat(neighbors[:before], calls, neighbors[before:])
}

// expectStatus stops the scenario unless each call has returned its own reservation with the given status.
func (r *batchingRound) expectStatus(want api.Status, calls ...*runnerCall) {
	r.t.Helper()
	for _, call := range calls {
		got := call.outcome.Reservation
		if got == nil || got.Status != want || (got.Reference != call.label && got.ID != call.label) {
			r.t.Fatalf("%v had the outcome %v, want its own reservation with the status %s", call, call.outcome, want)
		}
	}
}

// expectCode stops the scenario unless each call has failed with the given error code.
func (r *batchingRound) expectCode(want string, calls ...*runnerCall) {
	r.t.Helper()
	for _, call := range calls {
		if got := call.outcome.Error; got == nil || got.Problem == nil || got.Problem.Code != want {
			r.t.Fatalf("%v had the outcome %v, want the error %s", call, call.outcome, want)
		}
	}
}

// expectUnitsTaken waits until exactly the given number of units of the round's SKU are reserved or sold.
func (r *batchingRound) expectUnitsTaken(want int) {
	r.t.Helper()
	// Units are not available while they are in transit between shards.
	await.Eventually(r.t, "the stock matches the outcomes of the calls", func() error {
		left, err := r.cluster.client.StrongAvailability(r.t.Context(), r.sku)
		if err == nil && left.Available != int64(initialUnits-want) {
			err = fmt.Errorf("%d units are taken, want %d", initialUnits-left.Available, want)
		}
		return err
	})
}

// wasBatched reports whether one of the calls has shared a request with another call.
func (r *batchingRound) wasBatched(calls ...*runnerCall) bool {
	return slices.ContainsFunc(r.proxy.batches(), func(batch *proxiedRequest) bool {
		return len(batch.labels) > 1 && batch.containsAny(calls)
	})
}

// requireBatched repeats the scenario if batching is on and none of the calls was in a batch. It returns false then.
func (r *batchingRound) requireBatched(calls ...*runnerCall) bool {
	return r.RequireSetup(!r.batch || r.wasBatched(calls...), "no batch contained %v or a similar call", calls[0])
}

// expectSentOnce checks that the client has neither retried nor duplicated any of the calls.
func (r *batchingRound) expectSentOnce(situation string, calls ...*runnerCall) {
	for _, call := range calls {
		sent := r.proxy.arrivalCount(call)
		r.ExpectUnlessStalled(sent == 1, "%v was sent %d times %s, want once", call, sent, situation)
	}
}

func (r *batchingRound) expectNoBatches(situation string) {
	r.t.Helper()
	if batches := len(r.proxy.batches()); batches > 0 {
		r.t.Errorf("the client sent %d batches %s, want none", batches, situation)
	}
}
