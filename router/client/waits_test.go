package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
)

const testWait = 5 * time.Second

var waitForSoldOut = api.ReserveRequest{SKU: "gone", Quantity: 1, WaitMS: testWait.Milliseconds()}

// waitOf returns the wait_ms of a single reservation, or 0 for a batch.
func waitOf(q *fakeRequest) time.Duration {
	var r api.ReserveRequest
	_ = json.Unmarshal(q.body, &r) // The client sends valid JSON.
	return time.Duration(r.WaitMS) * time.Millisecond
}

// replyAfterWait accepts the key "in-stock" at once, and rejects any other reservation at the end of its wait.
func replyAfterWait(q *fakeRequest) fakeReply {
	reply := replyReserved(q)
	if batch, isBatch := reply.body.(api.BatchAnswer); isBatch {
		for i, key := range q.keys {
			if key != "in-stock" {
				batch.Results[i] = soldOutResult("gone")
			}
		}
	} else if q.key != "in-stock" {
		time.Sleep(waitOf(q))
		return replySoldOut(q)
	}
	return reply
}

// startWaits starts calls with ascending keys, each of which must be rejected at the end of its wait. It returns a
// function that waits for them.
func startWaits(t *testing.T, c *Client, calls int) (wait func()) {
	var running sync.WaitGroup
	var firstFailure sync.Once
	for i := range calls {
		running.Go(func() {
			began := time.Now()
			_, err := c.Reserve(t.Context(), fmt.Sprintf("%04d", i), waitForSoldOut)
			if took := time.Since(began); !errors.Is(err, InsufficientStock) || took.Round(10*time.Millisecond) != testWait {
				firstFailure.Do(func() { t.Errorf("a wait returned %v after %v, want a rejection after %v", err, took, testWait) })
			}
		})
		time.Sleep(time.Microsecond)
	}
	return running.Wait
}

func TestWaitsDoNotDelaySKUInStock(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: replyAfterWait}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		defer startWaits(t, c, 400)()
		began, limit := time.Now(), 3*f.latency
		_, err := c.Reserve(t.Context(), "in-stock", api.ReserveRequest{SKU: "mug", Quantity: 1, WaitMS: 5000})
		if took := time.Since(began); err != nil || took > limit {
			t.Errorf("Reserve returned %v after %v, want success within %v", err, took, limit)
		}
	})
}

func TestAllWaitsReachTheNodeInOrder(t *testing.T) {
	const calls = 1000
	f := &fakeNodes{latency: time.Millisecond, reply: replyAfterWait}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		defer startWaits(t, c, calls)()
		time.Sleep(time.Second)
		var waiting, tried []string
		for _, q := range f.requests() {
			if wait := waitOf(q); wait > 0 && q.timeout > wait {
				waiting = append(waiting, q.key)
			} else {
				tried = append(tried, q.keys...)
			}
		}
		if len(waiting) != calls || !slices.IsSorted(waiting) {
			t.Fatalf("the keys %v have time for their whole wait, want %d in ascending order", waiting, calls)
		}
		slices.Sort(tried)
		if !slices.Equal(tried, waiting[connectingSlots:]) {
			t.Errorf("the keys %v were tried without a wait, want each queued key once", tried)
		}
	})
}

func TestQueueDoesNotHideInvalidWait(t *testing.T) {
	for name, request := range map[string]api.ReserveRequest{
		"too long": {SKU: "mug", Quantity: 1, WaitMS: 30_001},
		"at_least": {SKU: "mug", Quantity: 2, AtLeast: 1, WaitMS: 1},
		"any_of":   {Lines: append(cartOf(32), api.Line{AnyOf: &[]string{"a", "b"}, Quantity: 1}), WaitMS: 1},
	} {
		f := &fakeNodes{reply: func(q *fakeRequest) fakeReply {
			if waitOf(q).Milliseconds() == request.WaitMS {
				return problemReply(http.StatusBadRequest, "invalid-request")
			}
			return replyAfterWait(q)
		}}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			defer startWaits(t, c, 2*connectingSlots)()
			if _, err := c.Reserve(t.Context(), "in-stock", request); !errors.Is(err, Code("invalid-request")) {
				t.Errorf("%s: Reserve returned %v, want invalid-request", name, err)
			}
		})
	}
}

// TestCanceledWaitIsNotRejected ends one call before its first attempt, and another after its attempt without a wait.
func TestCanceledWaitIsNotRejected(t *testing.T) {
	runInVirtualTime(t, Config{}, &fakeNodes{reply: replyAfterWait}, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		wait := startWaits(t, c, connectingSlots)
		time.AfterFunc(time.Millisecond, cancel)
		for range 2 {
			if _, err := c.Reserve(ctx, "", waitForSoldOut); !errors.Is(err, ErrNothingDone) || errors.Is(err, InsufficientStock) {
				t.Errorf("Reserve returned %v, want only ErrNothingDone", err)
			}
			wait()
		}
		if n := c.lanes.waits.requestsInFlight; n != 0 {
			t.Errorf("the lane counts %d requests in flight, want 0", n)
		}
	})
}
