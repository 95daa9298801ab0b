package client

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
)

// TestEachBuyerReadsTheirOwnTurn has buyer IDs that would collide if they were not escaped, and several calls for each.
func TestEachBuyerReadsTheirOwnTurn(t *testing.T) {
	turns := map[string]api.Time{"": 1000, "ann": 2000, "ann&x=1": 3000, "ann#1": 4000, "ann+b": 5000, "ann b": 6000}
	f := &fakeNodes{latency: 10 * time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		target, err := url.ParseRequestURI(q.path)
		if err != nil {
			return fakeReply{err: err}
		}
		turn := turns[target.Query().Get("buyer_id")]
		return fakeReply{status: http.StatusOK, body: api.Availability{SKU: "demo", Status: api.SaleNotOpen, OpensAt: turn}}
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		c.batchLimits.recordRejection(turnsBatchRoute, http.StatusNotFound, time.Now()) // The server has no batches of turns.
		var running sync.WaitGroup
		for range 10 {
			for buyer, want := range turns {
				running.Go(func() {
					if got, err := c.AvailabilityFor(t.Context(), "demo", buyer); err != nil || got.OpensAt != want {
						t.Errorf("buyer %q got the turn %v and %v, want %v", buyer, got.OpensAt, err, want)
					}
				})
			}
		}
		running.Wait()
		if got, want := len(f.requests()), 2*len(turns); got != want {
			t.Errorf("got %d requests, want %d, because the reads of one buyer share a request", got, want)
		}
	})
}

// TestErrorOfReadOmitsBuyer checks the text that a shop logs, because a buyer ID can be personal data.
func TestErrorOfReadOmitsBuyer(t *testing.T) {
	f := &fakeNodes{reply: func(*fakeRequest) fakeReply { return fakeReply{err: errBrokenConnection} }}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		_, err := c.AvailabilityFor(t.Context(), "demo", "ann@example.com")
		if !errors.Is(err, errBrokenConnection) || strings.Contains(err.Error(), "example.com") {
			t.Errorf("got the error %q, want the broken connection without the buyer ID", err)
		}
	})
}
