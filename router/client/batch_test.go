package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

func (q *fakeRequest) isBatch() bool { return strings.HasSuffix(q.path, "/batch") }

// batches returns the batch requests so far.
func (f *fakeNodes) batches() []*fakeRequest {
	return slices.DeleteFunc(f.requests(), func(q *fakeRequest) bool { return !q.isBatch() })
}

// reserveTogether queues a call for each key behind a first call, so that the calls can share a batch. It returns the
// error of each call. A key in timeouts gets a context with that timeout.
func reserveTogether(t *testing.T, c *Client, timeouts map[string]time.Duration, keys ...string) map[string]error {
	t.Helper()
	allowOneBatchInFlight(c)
	errs := make(map[string]error)
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, key := range slices.Concat([]string{"first"}, keys) {
		calls.Go(func() {
			ctx := t.Context()
			if timeout, ok := timeouts[key]; ok {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, timeout)
				defer cancel()
			}
			_, err := c.Reserve(ctx, key, reserveOneUnit)
			mu.Lock()
			defer mu.Unlock()
			errs[key] = err
		})
		synctest.Wait()
	}
	calls.Wait()
	return errs
}

func checkAllSucceeded(t *testing.T, errs map[string]error) {
	t.Helper()
	for key, err := range errs {
		if err != nil {
			t.Errorf("Reserve with the key %s returned %v, want success", key, err)
		}
	}
}

// replyWithItemProblem returns the reply to a batch in which one key gets a problem and the others succeed.
func replyWithItemProblem(q *fakeRequest, key string, problem *api.Problem) fakeReply {
	reply := replyReserved(q)
	if i := slices.Index(q.keys, key); i >= 0 {
		reply.body.(api.BatchAnswer).Results[i] = api.BatchResult{Status: problem.Status, Problem: problem}
	}
	return reply
}

func TestDisableBatching(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: replyReserved}
	runInVirtualTime(t, Config{DisableBatching: true}, f, func(t *testing.T, c *Client) {
		checkAllSucceeded(t, reserveTogether(t, c, nil, "a", "b", "c"))
		if n := len(f.batches()); n != 0 {
			t.Errorf("got %d batches, want none", n)
		}
	})
}

// TestRejectedBatchIsSentAlone checks that a rejection of a whole batch fails no call, and that the statuses of a
// blocked route pause batching.
func TestRejectedBatchIsSentAlone(t *testing.T) {
	for status, pausesBatching := range map[int]bool{400: false, 413: false, 403: true, 404: true, 405: true} {
		f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
			if q.isBatch() {
				return fakeReply{status: status, body: "<html>"}
			}
			return replyReserved(q)
		}}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			keys := make([]string, maxBatchCalls+2) // Two calls are still queued when the first batch is rejected.
			for i := range keys {
				keys[i] = fmt.Sprint("key-", i)
			}
			checkAllSucceeded(t, reserveTogether(t, c, nil, keys...))
			time.Sleep(blockedRoutePause - time.Second)
			checkAllSucceeded(t, reserveTogether(t, c, nil, "a", "b"))
			batches := len(f.batches())
			if isPaused := batches == 1; isPaused != pausesBatching {
				t.Errorf("status %d: got %d batches, want a pause after the first: %t", status, batches, pausesBatching)
			}
			time.Sleep(time.Second)
			checkAllSucceeded(t, reserveTogether(t, c, nil, "a", "b"))
			if n := len(f.batches()) - batches; n != 1 {
				t.Errorf("status %d: got %d batches after a minute, want 1", status, n)
			}
		})
	}
}

// TestItemErrorEqualsOwnError checks that a call gets the error of its own request if the error in a batch refers to
// the batch's body or may be shortened.
func TestItemErrorEqualsOwnError(t *testing.T) {
	for name, inBatch := range map[string]*api.Problem{
		"invalid":   {Status: 400, Code: "invalid-request", Errors: []api.FieldError{api.FieldAt("/reservations/1/sku", "is missing")}},
		"shortened": {Status: 409, Code: "insufficient-stock", Detail: strings.Repeat("x", maxUnshortenedResponseBytes)},
	} {
		f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
			switch {
			case q.isBatch():
				return replyWithItemProblem(q, "bad", inBatch)
			case q.key == "bad":
				return problemReply(inBatch.Status, "own-error")
			}
			return replyReserved(q)
		}}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			errs := reserveTogether(t, c, nil, "good", "bad")
			e, ok := errors.AsType[*Error](errs["bad"])
			if !ok || !e.Final || e.Attempts != 1 || e.Problem.Code != "own-error" {
				t.Errorf("%s: got %.200v, want the final error of the call's own request after one attempt", name, errs["bad"])
			}
			if n := len(f.requests()); errs["good"] != nil || n != 3 {
				t.Errorf("%s: the neighbor returned %v after %d requests, want success after 3", name, errs["good"], n)
			}
		})
	}
}

// TestSlowShardFailsNoNeighbor lets a batch wait for its timeout, because one item has a slow shard. The other item's
// result must arrive before the deadline that both calls have.
func TestSlowShardFailsNoNeighbor(t *testing.T) {
	const networkDelay = 10 * time.Millisecond
	unknown := &api.Problem{Status: http.StatusGatewayTimeout, Code: "outcome-unknown"}
	f := &fakeNodes{latency: networkDelay, reply: func(q *fakeRequest) fakeReply {
		if !q.isBatch() {
			return replyReserved(q)
		}
		time.Sleep(q.timeout)
		return replyWithItemProblem(q, "slow", unknown)
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		timeouts := map[string]time.Duration{"fast": time.Second, "slow": time.Second}
		checkAllSucceeded(t, reserveTogether(t, c, timeouts, "fast", "slow"))
		if requests := f.requests(); len(requests) != 3 || requests[2].key != "slow" {
			t.Errorf("got %d requests, want 3, of which the last retries only the slow call", len(requests))
		}
	})
}

// TestBatchesHaveSimilarTimeouts checks that calls with very different deadlines do not share a batch, and that no
// batch outlasts one of its calls.
func TestBatchesHaveSimilarTimeouts(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		timeouts := map[string]time.Duration{
			"a": 300 * time.Millisecond, "b": time.Hour, "c": 200 * time.Millisecond, "d": 1500 * time.Millisecond,
			"e": 500 * time.Millisecond,
		}
		checkAllSucceeded(t, reserveTogether(t, c, timeouts, "a", "b", "c", "d", "e"))
		var groups []string
		for _, q := range f.requests()[1:] {
			groups = append(groups, strings.Join(q.keys, ""))
			for _, key := range q.keys {
				if q.timeout > timeouts[key] {
					t.Errorf("the call %s was sent with the timeout %v, want at most %v", key, q.timeout, timeouts[key])
				}
			}
		}
		if want := []string{"ac", "bd", "e"}; !slices.Equal(groups, want) {
			t.Errorf("got the requests %v, want %v", groups, want)
		}
	})
}

// TestTimeoutStaysWithinServerLimit checks that a long AttemptTimeout does not make the server reject a request.
func TestTimeoutStaysWithinServerLimit(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: replyReserved}
	runInVirtualTime(t, Config{Timeout: time.Hour, AttemptTimeout: time.Hour}, f, func(t *testing.T, c *Client) {
		checkAllSucceeded(t, reserveTogether(t, c, nil, "a", "b"))
		for _, q := range f.requests() {
			if q.timeout != maxRequestTimeout {
				t.Errorf("the request for %s has the timeout %v, want %v", q.path, q.timeout, maxRequestTimeout)
			}
		}
	})
}

// TestBatchSizeFollowsRateLimit makes a burst of calls on a new client. Even the first batch must respect the limit.
func TestBatchSizeFollowsRateLimit(t *testing.T) {
	for policy, want := range map[string]int{
		"": maxBatchCalls, `"requests";q=100000;w=1`: maxBatchCalls, `"requests";q=40;w=1`: 10, `"requests";q=3;w=1`: 1,
	} {
		f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
			reply := replyReserved(q)
			reply.policy = policy
			return reply
		}}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			reserveBurst(t, c, 1000, reserveOneUnit)()
			largest := 0
			for _, q := range f.requests() {
				largest = max(largest, len(q.keys))
			}
			if largest != want {
				t.Errorf("policy %q: the largest request has %d calls, want %d", policy, largest, want)
			}
		})
	}
}

// TestStartingNodeShowsNoRateLimit checks that the 503 of a node that has not read the token allows no full batch.
func TestStartingNodeShowsNoRateLimit(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		if q.sequence == 0 {
			return problemReply(http.StatusServiceUnavailable, "not-ready")
		}
		reply := replyReserved(q)
		reply.policy = `"requests";q=4;w=1`
		return reply
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		checkAllSucceeded(t, reserveTogether(t, c, nil, "a", "b", "c"))
		if n := len(f.batches()); n != 0 {
			t.Errorf("got %d batches, want none for a limit of 4 requests per second", n)
		}
	})
}

// TestSoldOutCallsAreBatched checks that a rejection also shows that the token has no rate limit.
func TestSoldOutCallsAreBatched(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		if q.isBatch() {
			return replyReserved(q)
		}
		return problemReply(http.StatusConflict, "insufficient-stock")
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		reserveTogether(t, c, nil, "a", "b")
		if n := len(f.batches()); n != 1 {
			t.Errorf("got %d batches, want 1", n)
		}
	})
}

// TestCanceledCallLeavesItsBatchRunning cancels one call while its batch is in flight.
func TestCanceledCallLeavesItsBatchRunning(t *testing.T) {
	f := &fakeNodes{latency: 10 * time.Millisecond, reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(15*time.Millisecond, cancel)
		var canceled sync.WaitGroup
		canceled.Go(func() {
			time.Sleep(time.Millisecond)
			if _, err := c.Reserve(ctx, "canceled", reserveOneUnit); !errors.Is(err, ErrUnknown) || !errors.Is(err, context.Canceled) {
				t.Errorf("the canceled call returned %v, want ErrUnknown and context.Canceled", err)
			}
		})
		checkAllSucceeded(t, reserveTogether(t, c, nil, "neighbor"))
		canceled.Wait()
		if requests, batches := len(f.requests()), len(f.batches()); requests != 2 || batches != 1 {
			t.Errorf("got %d requests and %d batches, want 2 and 1", requests, batches)
		}
	})
}
