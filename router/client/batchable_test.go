package client

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// cartOf returns lines whose SKU names have the maximum length.
func cartOf(lines int) []api.Line {
	cart := make([]api.Line, lines)
	for i := range cart {
		cart[i] = api.Line{SKU: fmt.Sprintf("%0128d", i), Quantity: 1}
	}
	return cart
}

// TestBatchesStayWithinServerLimits makes concurrent calls that together exceed the limits of a batch. Only carts
// of up to 32 lines may share a request.
func TestBatchesStayWithinServerLimits(t *testing.T) {
	suite.Require(t, suite.Slow)
	line := api.Line{SKU: "demo", Quantity: 1}
	alternatives := slices.Repeat([]string{strings.Repeat(`"`, 128)}, 32)
	for _, row := range []struct {
		name    string
		lines   []api.Line
		batched bool
	}{
		{"1 line", cartOf(1), true},
		{"32 lines", slices.Repeat([]api.Line{line}, 32), true},
		{"33 lines", slices.Repeat([]api.Line{line}, 33), false},
		{"2,000 lines", slices.Repeat([]api.Line{line}, 2000), false},
		{"long alternatives", slices.Repeat([]api.Line{{AnyOf: &alternatives, Quantity: 1}}, 32), false},
	} {
		const calls = 160
		f := &fakeNodes{latency: time.Millisecond, reply: replyReserved}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			var running sync.WaitGroup
			for range calls {
				running.Go(func() {
					if _, err := c.Reserve(t.Context(), "", api.ReserveRequest{Lines: row.lines}); err != nil {
						t.Errorf("%s: Reserve returned %v, want success", row.name, err)
					}
				})
			}
			running.Wait()
			if batched := len(f.requests()) < calls; batched != row.batched {
				t.Errorf("%s: the calls were batched: %t, want %t", row.name, batched, row.batched)
			}
		})
	}
}

// TestTruncatedBatchResultIsReplayed confirms large carts by their IDs, so that the client learns their size only
// from the response. A caller must get all lines, or an unknown outcome if the replay fails.
func TestTruncatedBatchResultIsReplayed(t *testing.T) {
	cart := cartOf(2000)
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		reply := replyReserved(q)
		switch {
		case q.path == actionsBatchPath:
			for _, result := range reply.body.(api.BatchAnswer).Results {
				result.Reservation.Lines = cart[:1]
				result.Reservation.Truncated = true
			}
		case strings.Contains(q.path, "r-overloaded"):
			return problemReply(http.StatusServiceUnavailable, "overloaded")
		default:
			reply.body = api.Reservation{ID: "r-1", Status: api.StatusConfirmed, Lines: cart}
		}
		return reply
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		allowOneBatchInFlight(c)
		var running sync.WaitGroup
		for _, id := range []string{"r-alone", "r-batched", "r-overloaded"} {
			running.Go(func() {
				r, err := c.Confirm(t.Context(), id)
				if id == "r-overloaded" {
					if !errors.Is(err, ErrUnknown) {
						t.Errorf("Confirm of %s returned %v, want ErrUnknown", id, err)
					}
				} else if err != nil || len(r.Lines) != len(cart) {
					t.Errorf("Confirm of %s returned the error %v or too few lines, want %d lines", id, err, len(cart))
				}
			})
			synctest.Wait()
		}
		running.Wait()
	})
}

// TestReplaysOfTruncatedResultsTakeTurns confirms a burst of large carts by their IDs. Each replay has a large response.
func TestReplaysOfTruncatedResultsTakeTurns(t *testing.T) {
	var mu sync.Mutex
	ownRequestsByTime := make(map[time.Time]int)
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		reply := replyReserved(q)
		if q.path == actionsBatchPath {
			for _, result := range reply.body.(api.BatchAnswer).Results {
				result.Reservation.Truncated = true
			}
			return reply
		}
		mu.Lock()
		defer mu.Unlock()
		ownRequestsByTime[time.Now()]++
		return reply
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		allowOneBatchInFlight(c)
		var running sync.WaitGroup
		for i := range 5 * maxLargeRequestsInFlight {
			running.Go(func() {
				if _, err := c.Confirm(t.Context(), fmt.Sprint("r-", i)); err != nil {
					t.Errorf("Confirm returned %v, want success", err)
				}
			})
		}
		running.Wait()
	})
	if most := slices.Max(slices.Collect(maps.Values(ownRequestsByTime))); most != maxLargeRequestsInFlight {
		t.Errorf("%d replays were in flight at once, want %d", most, maxLargeRequestsInFlight)
	}
}
