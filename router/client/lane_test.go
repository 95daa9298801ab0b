package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

// reserveBurst starts concurrent calls that must succeed. It returns a function that waits for them.
func reserveBurst(t *testing.T, c *Client, calls int, r api.ReserveRequest) (wait func()) {
	var running sync.WaitGroup
	var firstFailure sync.Once
	for range calls {
		running.Go(func() {
			if _, err := c.Reserve(t.Context(), "", r); err != nil {
				firstFailure.Do(func() { t.Errorf("a call of the burst returned %v, want success", err) })
			}
		})
	}
	synctest.Wait()
	return running.Wait
}

// TestLateRequestsFreeTheirSlots counts the requests of a burst while no response arrives. A call of another kind must
// still be sent at once.
func TestLateRequestsFreeTheirSlots(t *testing.T) {
	const calls, latency = 200, 1500 * time.Millisecond
	f := &fakeNodes{latency: latency, reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		checkRequestsAfter := func(delay time.Duration, want int) {
			time.Sleep(delay)
			synctest.Wait()
			if n := len(f.requests()); n != want {
				t.Errorf("got %d requests after a further %v, want %d", n, delay, want)
			}
		}
		wait := reserveBurst(t, c, calls, reserveOneUnit)
		checkRequestsAfter(lateResponseDelay-1, batchSlots)
		checkRequestsAfter(1, 2*batchSlots)
		checkRequestsAfter(time.Second, maxBatchesInFlight)
		began := time.Now()
		if _, err := c.Confirm(t.Context(), "r-1"); err != nil || time.Since(began) != latency {
			t.Errorf("Confirm returned %v after %v, want success after %v", err, time.Since(began), latency)
		}
		wait()
	})
}

// TestCallsBesideSlowBatch makes calls while one batch waits for a slow shard. Only reservations beside a crowd's batch may
// wait for more calls, and only until that batch gives up its slot.
func TestCallsBesideSlowBatch(t *testing.T) {
	const latency, crowd = 10 * time.Millisecond, minCrowdBatchCalls
	confirm := func(ctx context.Context, c *Client, id string) error {
		_, err := c.Confirm(ctx, id)
		return err
	}
	reserve := func(ctx context.Context, c *Client, key string) error {
		_, err := c.Reserve(ctx, key, reserveOneUnit)
		return err
	}
	for _, row := range []struct {
		name                 string
		call                 func(context.Context, *Client, string) error
		slowCalls, fastCalls int
		want                 time.Duration
	}{
		{"a confirmation beside a full batch", confirm, maxBatchCalls, 1, latency},
		{"a reservation beside a small batch", reserve, crowd - 1, 1, latency},
		{"as many reservations as the crowd's batch", reserve, crowd, crowd, latency},
		{"fewer reservations than the crowd's batch", reserve, crowd, crowd - 1, lateResponseDelay},
	} {
		f := &fakeNodes{latency: latency, reply: func(q *fakeRequest) fakeReply {
			if slices.Contains(q.keys, "slow") {
				time.Sleep(time.Second)
			}
			return replyReserved(q)
		}}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			var slow, fast sync.WaitGroup
			defer slow.Wait()
			start := func(group *sync.WaitGroup, calls int, name string) {
				for range calls {
					group.Go(func() {
						if err := row.call(t.Context(), c, name); err != nil {
							t.Errorf("%s: the call %q returned %v, want success", row.name, name, err)
						}
					})
					synctest.Wait()
				}
			}
			start(&slow, batchSlots, "first") // These calls occupy the slots, so that the slow ones form one batch.
			start(&slow, row.slowCalls, "slow")
			time.Sleep(2 * latency)
			if batches := f.batches(); len(batches) != 1 || len(batches[0].keys) != row.slowCalls {
				t.Fatalf("%s: got %d batches, want one with all slow calls", row.name, len(batches))
			}
			began := time.Now()
			start(&fast, row.fastCalls, "fast")
			fast.Wait()
			if took := time.Since(began); took != row.want {
				t.Errorf("%s: the calls took %v, want %v", row.name, took, row.want)
			}
		})
	}
}

// TestUnbatchedCallsInFlight counts the requests of a burst that no batch can carry. Large calls take turns, because
// they are expensive for a node. Calls that wait for units take turns only to connect, and the others
// meanwhile try without a wait.
func TestUnbatchedCallsInFlight(t *testing.T) {
	const calls = 500
	for _, row := range []struct {
		name     string
		request  api.ReserveRequest
		inFlight int
	}{
		{"large", api.ReserveRequest{Lines: cartOf(33)}, maxLargeRequestsInFlight},
		{"waiting", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 5000}, connectingSlots + batchSlots},
		{"large and waiting", api.ReserveRequest{Lines: cartOf(33), WaitMS: 5000}, connectingSlots + maxLargeRequestsInFlight},
	} {
		f := &fakeNodes{latency: 10 * time.Millisecond, reply: replyReserved}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			wait := reserveBurst(t, c, calls, row.request)
			if n := len(f.requests()); n != row.inFlight {
				t.Errorf("%s: got %d requests before the first response, want %d", row.name, n, row.inFlight)
			}
			wait()
		})
	}
}

// TestCallThatEndsInQueueIsNotSent ends a queued call in each possible way.
func TestCallThatEndsInQueueIsNotSent(t *testing.T) {
	const patience = 10 * time.Millisecond
	for _, cause := range []error{context.Canceled, context.DeadlineExceeded, ErrClosed} {
		f := &fakeNodes{latency: 5 * patience, reply: replyReserved}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			var others sync.WaitGroup
			for range batchSlots {
				others.Go(func() { _, _ = c.Reserve(t.Context(), "", reserveOneUnit) }) // They only occupy the slots.
			}
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
			defer cancel()
			if end := map[error]func(){context.Canceled: cancel, ErrClosed: c.Close}[cause]; end != nil {
				time.AfterFunc(patience, end)
			}
			_, err := c.Reserve(ctx, "queued", reserveOneUnit)
			if !errors.Is(err, ErrNothingDone) || !errors.Is(err, cause) {
				t.Errorf("got %v, want ErrNothingDone and %v", err, cause)
			}
			others.Wait()
			if slices.ContainsFunc(f.requests(), func(q *fakeRequest) bool { return slices.Contains(q.keys, "queued") }) {
				t.Errorf("the call was sent after %v, want it to be dropped", cause)
			}
		})
	}
}

// TestBurstSurvivesElection fails every request for the duration of a leader election. All calls of a burst must
// still succeed.
func TestBurstSurvivesElection(t *testing.T) {
	var electedAt time.Time
	f := &fakeNodes{latency: 50 * time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		if time.Now().Before(electedAt) {
			reply := problemReply(http.StatusServiceUnavailable, "shard-unavailable")
			reply.retryAfter = "1"
			return reply
		}
		return replyReserved(q)
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		electedAt = time.Now().Add(2 * time.Second)
		reserveBurst(t, c, 5000, reserveOneUnit)()
	})
}

// TestAbandonedAttemptIsNotSent abandons an attempt whose deadline has not passed, as after a step of the clock.
func TestAbandonedAttemptIsNotSent(t *testing.T) {
	runInVirtualTime(t, Config{}, new(fakeNodes), func(t *testing.T, c *Client) {
		l, k := c.lanes.reserveBatches, c.newCall(t.Context(), classDemand, "reserve", "key")
		a := &queuedAttempt{call: k, ctx: k.ctx, done: make(chan struct{})}
		l.queue = append(l.queue, a)
		l.abandon(a)
		if taken := l.takeNext(1); len(taken) != 0 {
			t.Error("the lane took the abandoned attempt, want it dropped")
		}
	})
}
