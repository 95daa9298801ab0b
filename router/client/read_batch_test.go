package client

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
)

// replyToBuyers serves turns and purchase tokens. A result names its buyer, and the buyer "late" is rejected.
func replyToBuyers(q *fakeRequest) fakeReply {
	var body struct {
		api.PurchaseTokenRequest
		Turns, Tokens []api.PurchaseTokenRequest
	}
	_ = json.Unmarshal(q.body, &body) // A single turn has no body.
	resultOf := func(buyer string) itemResult {
		if buyer == "late" {
			return itemResult{Status: http.StatusConflict, Problem: soldOutResult("demo").Problem}
		}
		return itemResult{
			Status:       http.StatusOK,
			Availability: &api.Availability{SKU: buyer, Status: api.SaleOn},
			Token:        &api.PurchaseToken{Token: buyer, ExpiresAt: 1},
		}
	}
	target, _ := url.Parse(q.path)
	switch single := resultOf(body.BuyerID + target.Query().Get("buyer_id")); {
	case q.isBatch():
		var response batchResponse
		for _, item := range append(body.Turns, body.Tokens...) {
			response.Results = append(response.Results, resultOf(item.BuyerID))
		}
		return fakeReply{status: http.StatusOK, body: response}
	case single.Problem != nil:
		return fakeReply{status: single.Status, body: single.Problem}
	case q.method == http.MethodGet:
		return fakeReply{status: http.StatusOK, body: single.Availability}
	default:
		return fakeReply{status: http.StatusCreated, body: single.Token}
	}
}

// callForBuyers lets 100 buyers make each kind of call at once, and checks that each buyer gets its own result.
func callForBuyers(t *testing.T, c *Client) {
	var running sync.WaitGroup
	for i := range 100 {
		buyer := strconv.Itoa(i)
		if i%10 == 9 {
			buyer = "late"
		}
		check := func(got string, err error) {
			if buyer == "late" && !errors.Is(err, InsufficientStock) || buyer != "late" && got != buyer {
				t.Errorf("buyer %s got the result %q and the error %v, want its own result", buyer, got, err)
			}
		}
		running.Go(func() {
			turn, err := c.AvailabilityFor(t.Context(), "demo", buyer)
			check(turn.SKU, err)
		})
		for _, r := range []api.PurchaseTokenRequest{{SKU: "demo", BuyerID: buyer}, {LimitGroup: "shoe", BuyerID: buyer}} {
			running.Go(func() {
				token, err := c.PurchaseTokenAs(t.Context(), r)
				check(token.Token, err)
			})
		}
	}
	running.Wait()
}

func TestTurnsAndTokensTravelInBatches(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		reply := replyToBuyers(q)
		reply.preferred = "n1:1"
		return reply
	}}
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1"}}, f, func(t *testing.T, c *Client) {
		callForBuyers(t, c)
		callForBuyers(t, c)
		if n := len(f.requests()); n > 60 {
			t.Errorf("600 calls took %d requests, want at most 60", n)
		}
		hosts := make(map[string]bool)
		for _, q := range f.batches() {
			hosts[q.host] = true
			if body := string(q.body); strings.Contains(body, `"limit_group"`) && strings.Contains(body, `"sku"`) {
				t.Errorf("the batch %s mixes tokens for a limit group and for a SKU", body)
			}
		}
		if len(hosts) != 2 {
			t.Errorf("the batches went to %v, want both nodes instead of the preferred one", hosts)
		}
	})
}

// TestBlockedReadRoutesKeepBatchesOfReservations lets the routes for turns and tokens return 404.
func TestBlockedReadRoutesKeepBatchesOfReservations(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		switch {
		case strings.HasPrefix(q.path, reservationsPath):
			return replyReserved(q)
		case q.isBatch():
			return problemReply(http.StatusNotFound, "not-found")
		}
		return replyToBuyers(q)
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		callForBuyers(t, c)
		rejected := len(f.batches())
		if rejected == 0 {
			t.Fatal("the client sent no batch, want some")
		}
		callForBuyers(t, c)
		reserveBurst(t, c, 50, reserveOneUnit)()
		later := f.batches()[rejected:]
		if len(later) == 0 {
			t.Error("50 concurrent reservations formed no batch")
		}
		for _, q := range later {
			if q.path != reserveBatchRoute.path {
				t.Errorf("the client sent another batch to %s, want a pause", q.path)
			}
		}
	})
}
