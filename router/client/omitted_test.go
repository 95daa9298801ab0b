package client

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
)

// TestNothingIsNotSentAsEverything makes calls whose requests would do more than their caller wrote.
func TestNothingIsNotSentAsEverything(t *testing.T) {
	f := &fakeNodes{reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		ctx := t.Context()
		empty := []api.Line{}
		expectAdvice := func(advice string) func(*api.Reservation, error) {
			return func(_ *api.Reservation, err error) {
				t.Helper()
				if !errors.Is(err, ErrNothingDone) || KindOf(err) != api.KindInvalid || !strings.Contains(err.Error(), advice) {
					t.Errorf("the call returned %v, want ErrNothingDone of the kind invalid, with %q", err, advice)
				}
			}
		}
		expectAdvice("len(lines)")(c.Confirm(ctx, "r-1", empty...))
		expectAdvice("len(lines)")(c.Ship(ctx, "", "r-1", empty...))
		expectAdvice("len(lines)")(c.Return(ctx, "", "r-1", empty...))
		expectAdvice("len(lines)")(c.CancelShipment(ctx, "", "r-1", api.CancelShipmentRequest{Lines: empty}))
		expectAdvice("call Cancel")(c.Change(ctx, "", "r-1", 1, api.ChangeRequest{Lines: empty, TTLSeconds: 60}))
		if _, err := (&Stock{c}).ResumeVersion(ctx, "", "mug", 0); KindOf(err) != api.KindInvalid {
			t.Errorf("ResumeVersion with version 0 returned %v, want an error of the kind invalid", err)
		}
		if sent := len(f.requests()); sent != 0 {
			t.Errorf("the client sent %d requests, want none", sent)
		}
		removal := api.ExchangeRequest{Lines: empty, InsteadOf: []api.Line{{SKU: "mug", Quantity: 1}}}
		if _, err := c.Exchange(ctx, "", "r-1", removal); err != nil {
			t.Errorf("an exchange that only removes units returned %v, want success", err)
		}
	})
}

func TestConfirmRevisionZeroChecksFirstRevision(t *testing.T) {
	f := &fakeNodes{reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		if _, err := c.ConfirmRevision(t.Context(), "r-1", 0); err != nil {
			t.Fatal(err)
		}
		if got, want := f.requests()[0].ifMatch, `"1"`; got != want {
			t.Errorf("If-Match is %s, want %s", got, want)
		}
	})
}

func expectEmptyLists(t *testing.T, source string, lists ...[]api.Line) {
	t.Helper()
	for i, list := range lists {
		if list == nil {
			t.Errorf("list %d of %s is nil, which selects all units, want an empty list", i, source)
		}
	}
}

// TestOmittedFieldsOfResponses makes enough calls that some have their own request, and others join a batch.
func TestOmittedFieldsOfResponses(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		allowOneBatchInFlight(c)
		const callCount = 5
		var calls sync.WaitGroup
		for range callCount {
			calls.Go(func() {
				r, err := c.Reserve(t.Context(), "", reserveOneUnit)
				if err != nil || r.Revision != 1 || r.Unshipped != nil {
					t.Errorf("Reserve returned %+v and %v, want revision 1 and unknown unshipped units", r, err)
					return
				}
				expectEmptyLists(t, "a response", r.Shipped, r.Returned, r.Backordered)
			})
		}
		calls.Wait()
		if len(f.requests()) == callCount {
			t.Error("no call joined a batch, want some")
		}
	})
}

func TestOmittedListsOfErrors(t *testing.T) {
	problem := api.Problem{Status: http.StatusConflict, Code: string(ReservationConfirmed), Reservation: &api.Reservation{ID: "r-1"}}
	f := &fakeNodes{reply: failFirst(fakeReply{status: problem.Status, body: problem})}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		_, err := c.Cancel(t.Context(), "r-1")
		e, ok := errors.AsType[*Error](err)
		if !ok || e.Problem == nil {
			t.Fatalf("Cancel returned %v, want a problem", err)
		}
		r := e.Problem.Reservation
		expectEmptyLists(t, "an error", r.Shipped, r.Returned, r.Backordered)
	})
}

func TestOmittedListsOfEvents(t *testing.T) {
	var e api.Event
	if err := decodeEvent([]byte(`{"data":{"reservation":{},"receipt":{}}}`), &e); err != nil {
		t.Fatal(err)
	}
	r, receipt := e.Data.Reservation, e.Data.Receipt
	expectEmptyLists(t, "an event", r.Shipped, r.Returned, r.Backordered, receipt.Shipped, receipt.Returned, receipt.Backordered)
}
