package router

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/overload"
	"stockade/internal/testutil/overloadtest"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// waitingRequest returns a request for one unit of the SKU "a" that may wait for the given time.
func waitingRequest(wait time.Duration, key string) api.ReserveBatchItem {
	req := singleRequest("a", 1, key)
	req.WaitMS = wait.Milliseconds()
	return req
}

// TestWaitAndDeadline checks that a request's deadline limits its wait, leaving time for a rejection. Without a
// deadline, the default timeout is added to the wait.
func TestWaitAndDeadline(t *testing.T) {
	for _, row := range []struct {
		timeout, wait   time.Duration // A timeout of 0 means no deadline.
		deadline, until time.Duration
	}{
		{0, 0, 2 * time.Second, 0},
		{0, time.Second, 3 * time.Second, time.Second},
		{0, MaxWait, 32 * time.Second, MaxWait},
		{0, time.Millisecond, 2001 * time.Millisecond, time.Millisecond},
		{10 * time.Second, time.Second, 10 * time.Second, time.Second},
		{10 * time.Second, MaxWait, 10 * time.Second, 9500 * time.Millisecond},
		{time.Second, time.Second, time.Second, 500 * time.Millisecond},
		{time.Second, 700 * time.Millisecond, time.Second, 700 * time.Millisecond},
		{100 * time.Millisecond, time.Second, 100 * time.Millisecond, 50 * time.Millisecond},
		{10 * time.Second, 0, 10 * time.Second, 0},
	} {
		for _, batch := range []bool{false, true} {
			simtime.Test(t, func(t *testing.T) {
				c := newFakeCluster(t, 1)
				r := c.router(t)
				mustCreateSKU(t, r, "a", 10)
				synctest.Wait()
				began := time.Now()
				var got *shardrpc.Proposal
				c.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
					got = p
					return fakeshards.NoFault
				})
				ctx := t.Context()
				if row.timeout != 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, row.timeout)
					defer cancel()
				}
				var err error
				if batch {
					// Items of a batch have separate waits.
					var out []Outcome
					out, err = collectOutcomes(ctx, r.ReserveBatchAsync, []api.ReserveBatchItem{waitingRequest(MaxWait, "other"), waitingRequest(row.wait, "k")})
					err = errors.Join(err, out[1].Err)
				} else {
					_, err = r.Reserve(ctx, waitingRequest(row.wait, "k"))
				}
				if err != nil {
					t.Fatal(err)
				}
				// The dispatcher passes on a slightly earlier deadline.
				if d := got.Deadline.Sub(began); d > row.deadline || d < row.deadline-60*time.Millisecond {
					t.Errorf("%+v: the proposal's deadline is in %v, want slightly less than %v", row, d, row.deadline)
				}
				until := time.Duration(0)
				if !got.WaitQueueDeadline.IsZero() {
					until = got.WaitQueueDeadline.Sub(began)
				}
				if until != row.until {
					t.Errorf("%+v: the proposal waits for %v, want %v", row, until, row.until)
				}
			})
		}
	}
}

// TestRetryMayChangeWait checks that a retry with the same key may have a different wait.
func TestRetryMayChangeWait(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "a", 5)
	first := mustReserve(t, r, waitingRequest(MaxWait, "k"))
	again := mustReserve(t, r, waitingRequest(0, "k"))
	if !again.Replayed || again.Reservation.ID != first.Reservation.ID {
		t.Errorf("the request returned %+v and its retry %+v, want a replay", first, again)
	}
}

// startWaitingRequests starts one request per key, which waits until the cluster releases it. It returns once all
// requests have reached their shards. The channel receives each request's error.
func startWaitingRequests(ctx context.Context, t *testing.T, c *fakeCluster, r *Router, keys ...string) chan error {
	t.Helper()
	c.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
		if p.WaitQueueDeadline.IsZero() {
			return fakeshards.NoFault
		}
		return fakeshards.HoldProposal
	})
	ended := make(chan error, len(keys))
	for _, key := range keys {
		go func() {
			_, err := r.Reserve(ctx, waitingRequest(MaxWait, key))
			ended <- err
		}()
	}
	waitForDispatch()
	return ended
}

// waitForDispatch lets all requests reach their shards, in virtual time. synctest.Wait is not enough, because the
// first node may not be the leader, and the dispatcher may pause before it tries the next.
func waitForDispatch() {
	time.Sleep(time.Second)
	synctest.Wait()
}

// TestWaitingRequestsHaveSeparateLimit checks that waiting requests above their own limit are rejected immediately,
// while other requests are served.
func TestWaitingRequestsHaveSeparateLimit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		r := c.router(t, func(r *Router) { r.inFlightLimit, r.core.waitLimiter.limit = 1, 3 })
		mustCreateSKU(t, r, "a", 10)
		ended := startWaitingRequests(t.Context(), t, c, r, "1", "2", "3")
		_, err := r.Reserve(t.Context(), waitingRequest(time.Second, "4"))
		if u, ok := errors.AsType[*Unavailable](err); !ok || !u.TooManyWaitingRequests || !u.RejectedByRouter {
			t.Errorf("a waiting request above the limit returned %v, want a local *Unavailable with Waiting", err)
		}
		_, err = collectOutcomes(t.Context(), r.ReserveBatchAsync, []api.ReserveBatchItem{waitingRequest(time.Second, "5"), singleRequest("a", 1, "6")})
		if u, ok := errors.AsType[*Unavailable](err); !ok || !u.TooManyWaitingRequests {
			t.Errorf("a batch with a waiting request above the limit returned %v, want an *Unavailable with Waiting", err)
		}
		mustReserve(t, r, singleRequest("a", 1, "7"))
		overloadtest.ExpectOnly(t, r.metrics.overloadRejections, overload.WaitingRequests, 3) // Both items of the batch count.
		if got := metricValue(r.metrics.waiting); got != 3 {
			t.Errorf("the metric reports %v waiting requests, want 3", got)
		}
		c.ApplyHeldProposals()
		for range 3 {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
		c.InjectFaults(nil)
		mustReserve(t, r, waitingRequest(time.Second, "8"))
		if requests, open := r.waitLimiter.connectedRequests.Load(), r.waitLimiter.outstandingProposals.Load(); requests != 0 || open != 0 || metricValue(r.metrics.waiting) != 0 {
			t.Errorf("%d requests and %d proposals are still waiting, want 0 in both counters and in the metric", requests, open)
		}
	})
}

// TestWaitingClientDisconnects checks that a disconnect frees the request's permit immediately. A reservation that
// the request gets later is canceled if it has no key, and kept otherwise.
func TestWaitingClientDisconnects(t *testing.T) {
	for _, key := range []string{"", "key"} {
		for _, batch := range []bool{false, true} {
			t.Run(fmt.Sprintf("key %q, batch %v", key, batch), func(t *testing.T) {
				simtime.Test(t, func(t *testing.T) { testWaitingClientDisconnects(t, key, batch) })
			})
		}
	}
}

func testWaitingClientDisconnects(t *testing.T, key string, batch bool) {
	c := newFakeCluster(t, 1)
	r := c.router(t, func(r *Router) { r.core.waitLimiter.limit = 1 })
	mustCreateSKU(t, r, "a", 10)
	ctx, leave := context.WithCancel(t.Context())
	var ended chan error
	if batch {
		startWaitingRequests(ctx, t, c, r) // Without keys, this only installs the fault.
		ended = make(chan error, 1)
		go func() {
			out, err := collectOutcomes(ctx, r.ReserveBatchAsync, []api.ReserveBatchItem{waitingRequest(MaxWait, key)})
			ended <- errors.Join(err, out[0].Err)
		}()
		waitForDispatch()
	} else {
		ended = startWaitingRequests(ctx, t, c, r, key)
	}
	leave()
	err := <-ended
	if _, ok := errors.AsType[*UnknownOutcome](err); !ok {
		t.Errorf("the abandoned request returned %v, want an *UnknownOutcome", err)
	}
	if requests, open := r.waitLimiter.connectedRequests.Load(), r.waitLimiter.outstandingProposals.Load(); requests != 0 || open != 1 {
		t.Errorf("%d requests and %d proposals are waiting, want 0 and 1", requests, open)
	}
	next := startWaitingRequests(t.Context(), t, c, r, "next") // The permit is free again.
	c.ApplyHeldProposals()
	if err := <-next; err != nil {
		t.Errorf("the next waiting request returned %v, want nil", err)
	}
	synctest.Wait()
	want := allocator.Quantity(2) // The next request and the abandoned one each reserve a unit.
	if key == "" {
		want = 1
	}
	if got := c.TotalReservedUnits("a"); got != want {
		t.Errorf("%d units are reserved, want %d", got, want)
	}
	if got := metricValue(r.metrics.abandonedReservations); (got == 1) != (key == "") {
		t.Errorf("%v abandoned reservations were canceled, want 1 only if the request has no key", got)
	}
	if open := r.waitLimiter.outstandingProposals.Load(); open != 0 {
		t.Errorf("%d proposals are still waiting, want 0", open)
	}
}

// TestDisconnectWithdrawsWaitingAttempts checks that every waiting attempt of a request learns of its client's
// disconnect.
func TestDisconnectWithdrawsWaitingAttempts(t *testing.T) {
	anyOf := api.ReserveBatchItem{IdempotencyKey: "key"}
	anyOf.Lines = []api.Line{{AnyOf: &[]string{"a", "b"}, Quantity: 1}}
	anyOf.WaitMS = MaxWait.Milliseconds()
	for attemptCount, request := range map[int]api.ReserveBatchItem{1: waitingRequest(MaxWait, "key"), 2: anyOf} {
		simtime.Test(t, func(t *testing.T) {
			c := newFakeCluster(t, 1)
			r := c.router(t)
			mustCreateSKU(t, r, "a", 0)
			mustCreateSKU(t, r, "b", 0)
			waiting := make(chan *shardrpc.Proposal, attemptCount)
			c.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
				if p.WaitQueueDeadline.IsZero() {
					return fakeshards.NoFault
				}
				waiting <- p
				return fakeshards.HoldProposal
			})
			ctx, leave := context.WithCancel(t.Context())
			go func() { _, _ = r.Reserve(ctx, request) }()
			waitForDispatch()
			leave()
			synctest.Wait()
			for i := range attemptCount {
				if attempt := <-waiting; !attempt.CallerDisconnected() {
					t.Errorf("attempt %d of %d still has a caller after the disconnect, want it withdrawn", i+1, attemptCount)
				}
			}
			c.ApplyHeldProposals()
		})
	}
}

// TestAbandonedProposalsAreLimited checks that clients that keep disconnecting leave only a limited number of
// proposals in the wait queues.
func TestAbandonedProposalsAreLimited(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const limit = 4
		c := newFakeCluster(t, 1)
		r := c.router(t, func(r *Router) { r.core.waitLimiter.limit = limit })
		mustCreateSKU(t, r, "a", 100)
		admitted := 0
		for i := range 5 * limit {
			ctx, leave := context.WithCancel(t.Context())
			ended := startWaitingRequests(ctx, t, c, r, fmt.Sprint(i))
			leave()
			err := <-ended
			if _, ok := errors.AsType[*Unavailable](err); !ok {
				admitted++
			}
		}
		if admitted != 2*limit {
			t.Errorf("%d proposals were left in the wait queues, want %d", admitted, 2*limit)
		}
		c.ApplyHeldProposals()
	})
}

// TestAbandonedBatchKeepsResults checks that completed items keep their results when the client disconnects, and
// that the others get an unknown outcome.
func TestAbandonedBatchKeepsResults(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		r := c.router(t)
		mustCreateSKU(t, r, "a", 10)
		startWaitingRequests(t.Context(), t, c, r)
		ctx, leave := context.WithCancel(t.Context())
		got := make(chan []Outcome, 1)
		go func() {
			out, _ := collectOutcomes(ctx, r.ReserveBatchAsync, []api.ReserveBatchItem{singleRequest("a", 1, "now"), waitingRequest(MaxWait, "later")})
			got <- out
		}()
		waitForDispatch()
		leave()
		out := <-got
		if _, ok := errors.AsType[*UnknownOutcome](out[1].Err); out[0].Err != nil || !ok {
			t.Errorf("the items returned %v and %v, want success and an unknown outcome", out[0].Err, out[1].Err)
		}
		c.ApplyHeldProposals()
	})
}

// TestAbandonedBatchIsNotRetried checks that no attempt follows a disconnect, because another router may have
// reported to the client that nothing was applied.
func TestAbandonedBatchIsNotRetried(t *testing.T) {
	const items = 10
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 1)
		r := c.router(t)
		mustCreateSKU(t, r, "a", items)
		c.InjectFaults(fakeshards.AlwaysFault(fakeshards.LostRequest))
		ctx, leave := context.WithCancel(t.Context())
		got := make(chan []Outcome, 1)
		go func() {
			out, _ := collectOutcomes(ctx, r.ReserveBatchAsync, numberedRequests("a", items))
			got <- out
		}()
		<-time.After(300 * time.Millisecond)
		leave()
		out := <-got
		for i := range items {
			if _, ok := errors.AsType[*UnknownOutcome](out[i].Err); !ok {
				t.Errorf("the abandoned item %d returned %v, want an *UnknownOutcome", i, out[i].Err)
			}
		}
		before := c.AppliedCommandCount()
		c.InjectFaults(fakeshards.AlwaysFault(fakeshards.NoFault))
		<-time.After(5 * time.Second)
		if after := c.AppliedCommandCount(); after != before {
			t.Errorf("%d commands were applied after the client disconnected, want 0", after-before)
		}
	})
}

// metricValue returns the value of a counter or gauge.
func metricValue(c prometheus.Collector) float64 {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c)
	families, err := registry.Gather()
	if err != nil || len(families) != 1 || len(families[0].GetMetric()) != 1 {
		panic(fmt.Sprint(families, err))
	}
	m := families[0].GetMetric()[0]
	return m.GetCounter().GetValue() + m.GetGauge().GetValue()
}
