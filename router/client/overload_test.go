package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

// replySoldOut rejects everything except confirmations.
func replySoldOut(q *fakeRequest) fakeReply {
	if strings.HasSuffix(q.path, "/confirm") {
		return replyReserved(q)
	}
	return problemReply(http.StatusConflict, string(InsufficientStock))
}

// crowdCalls has one call of each kind that can be dropped.
var crowdCalls = map[string]func(context.Context, *Client) error{
	"read": func(ctx context.Context, c *Client) error {
		_, err := c.Availability(ctx, "demo")
		return err
	},
	"browse": func(ctx context.Context, c *Client) error { // No two of these reads can share a request.
		_, err := c.Availability(ctx, NewKey())
		return err
	},
	"token": func(ctx context.Context, c *Client) error {
		_, err := c.PurchaseToken(ctx, "demo", "")
		return err
	},
	"reserve": func(ctx context.Context, c *Client) error {
		_, err := c.Reserve(ctx, "", reserveOneUnit)
		return err
	},
}

// TestBurstIsLimitedAndSucceeds sends a burst that needs most of the timeout. A confirmation must not wait for it.
func TestBurstIsLimitedAndSucceeds(t *testing.T) {
	const latency, rounds = 300 * time.Millisecond, 30
	for name, call := range crowdCalls {
		f := &fakeNodes{latency: latency, reply: replySoldOut}
		runInVirtualTime(t, Config{DisableBatching: true}, f, func(t *testing.T, c *Client) {
			var running sync.WaitGroup
			var failures atomic.Int64
			for range rounds * maxRequestsInFlight {
				running.Go(func() {
					if !errors.Is(call(t.Context(), c), InsufficientStock) {
						failures.Add(1)
					}
				})
			}
			synctest.Wait()
			if n := len(f.requests()); n != maxRequestsInFlight {
				t.Errorf("%s: got %d requests in flight, want %d", name, n, maxRequestsInFlight)
			}
			began := time.Now()
			if _, err := c.Confirm(t.Context(), "r-1"); err != nil || time.Since(began) != latency {
				t.Errorf("%s: Confirm returned %v after %v, want success after %v", name, err, time.Since(began), latency)
			}
			running.Wait()
			if n := failures.Load(); n != 0 {
				t.Errorf("%s: %d calls got no response, want 0", name, n)
			}
		})
	}
}

// TestWaitlistEntryDoesNotWaitForPolls sends more polls than the client can have in flight.
func TestWaitlistEntryDoesNotWaitForPolls(t *testing.T) {
	f := &fakeNodes{latency: 300 * time.Millisecond, reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		var running sync.WaitGroup
		defer running.Wait()
		for range 10 * maxRequestsInFlight {
			running.Go(func() { _, _ = c.Reservation(t.Context(), NewKey()) })
		}
		synctest.Wait()
		began := time.Now()
		if _, err := c.JoinWaitlist(t.Context(), "", api.WaitlistRequest{SKU: "demo"}); err != nil || time.Since(began) != f.latency {
			t.Errorf("JoinWaitlist returned %v after %v, want success after %v", err, time.Since(began), f.latency)
		}
	})
}

// TestLastingOverload offers three times the calls that the client can have in flight.
func TestLastingOverload(t *testing.T) {
	const latency, peak = 900 * time.Millisecond, 15 * time.Second
	for _, row := range []struct {
		call     string
		inFlight int
	}{{"browse", maxRequestsInFlight}, {"reserve", maxBatchesInFlight}} {
		f := &fakeNodes{latency: latency, reply: func(q *fakeRequest) fakeReply {
			reply := replySoldOut(q)
			reply.policy = `"requests";q=1;w=1` // This keeps the lane's capacity small.
			return reply
		}}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			var running sync.WaitGroup
			var responses atomic.Int64
			end := time.Now().Add(peak)
			for ; time.Now().Before(end); time.Sleep(latency / time.Duration(3*row.inFlight)) {
				running.Go(func() {
					if err := crowdCalls[row.call](t.Context(), c); errors.Is(err, InsufficientStock) {
						responses.Add(1)
					} else if !errors.Is(err, ErrNothingDone) {
						t.Errorf("%s returned %v, want a response or ErrNothingDone", row.call, err)
					}
				})
			}
			running.Wait()
			if sent, full := len(f.requests()), row.inFlight*int(peak/latency); int(responses.Load()) != sent || sent < full {
				t.Errorf("%s: %d of %d responses reached their callers, want all of at least %d", row.call, responses.Load(), sent, full)
			}
			if d, limit := time.Since(end), DefaultTimeout/overloadedWaitDivisor+latency; d > limit {
				t.Errorf("%s: the backlog outlasted the peak by %v, want at most %v", row.call, d, limit)
			}
		})
	}
}

func TestRetryOfUnknownOutcomeSkipsTheQueue(t *testing.T) {
	for _, disableBatching := range []bool{false, true} {
		const latency = 50 * time.Millisecond
		f := &fakeNodes{latency: latency, reply: failFirst(fakeReply{err: errBrokenConnection})}
		runInVirtualTime(t, Config{DisableBatching: disableBatching}, f, func(t *testing.T, c *Client) {
			began := time.Now()
			waitForFirst := reserveBurst(t, c, 1, reserveOneUnit)
			defer reserveBurst(t, c, 3000, reserveOneUnit)()
			waitForFirst()
			if d := time.Since(began); d > 3*latency {
				t.Errorf("DisableBatching %t: the call took %v, want at most %v", disableBatching, d, 3*latency)
			}
		})
	}
}

func TestRespondingNodeGetsNoProbes(t *testing.T) {
	f := &fakeNodes{latency: time.Second, reply: replySoldOut}
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1"}}, f, func(t *testing.T, c *Client) {
		var running sync.WaitGroup
		for i := range 100 {
			if i == 30 { // Both nodes have started to respond.
				f.probes.Store(0)
			}
			running.Go(func() { _ = crowdCalls["browse"](t.Context(), c) })
			time.Sleep(50 * time.Millisecond)
		}
		running.Wait()
		if n := f.probes.Load(); n != 0 {
			t.Errorf("got %d probes, want 0", n)
		}
	})
}

// TestReservationsInFlightAreLimited sends a burst to a node that is slow enough for requests to give up their slots.
func TestReservationsInFlightAreLimited(t *testing.T) {
	const latency = time.Second
	f := &fakeNodes{latency: latency, reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		reserveBurst(t, c, 1, reserveOneUnit)() // The response shows that the token has no rate limit.
		defer reserveBurst(t, c, 4*maxCrowdCallsInFlight, reserveOneUnit)()
		time.Sleep(latency - 1)
		inFlight := 0
		for _, q := range f.requests()[1:] {
			inFlight += len(q.keys)
		}
		if inFlight != maxCrowdCallsInFlight {
			t.Errorf("got %d reservations in flight, want %d", inFlight, maxCrowdCallsInFlight)
		}
	})
}

func TestLargeConfirmationDoesNotWaitForLargeReservations(t *testing.T) {
	const latency = time.Second
	f := &fakeNodes{latency: latency, reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		defer reserveBurst(t, c, 2*maxLargeRequestsInFlight, api.ReserveRequest{Lines: cartOf(33)})()
		began := time.Now()
		if _, err := c.Confirm(t.Context(), "r-1", cartOf(33)...); err != nil || time.Since(began) != latency {
			t.Errorf("Confirm returned %v after %v, want success after %v", err, time.Since(began), latency)
		}
	})
}

func TestShedItemWaitsBeforeItsRetry(t *testing.T) {
	var a queuedAttempt
	problem := &api.Problem{Status: http.StatusServiceUnavailable, Code: "overloaded"}
	a.setItemResult(&itemResult{Status: problem.Status, Problem: problem}, nil, false)
	if delay := new(call).retryDelay(a.result); delay < time.Second {
		t.Errorf("got a retry delay of %v, want at least a second", delay)
	}
}
