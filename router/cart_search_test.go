package router

import (
	"errors"
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// anyOf returns a line that requests units of any one of the SKUs.
func anyOf(units int64, skus ...string) api.Line { return api.Line{AnyOf: &skus, Quantity: units} }

// TestAnyOf reserves from locations that are empty, paused, unknown or stocked, on several shards.
func TestAnyOf(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "lamp:hamburg", 1)
	mustCreateSKU(t, r, "lamp:munich", 9, func(p *api.PatchSKURequest) { p.MaxPerBuyer = 4 })
	mustCreateSKU(t, r, "lamp:paused", 9)
	mustCreateSKU(t, r, "bulb", 3)
	if _, err := r.SetPaused(t.Context(), "lamp:paused", true); err != nil {
		t.Fatal(err)
	}
	lamp := func(units int64) api.Line {
		return anyOf(units, "lamp:nowhere", "lamp:paused", "lamp:hamburg", "lamp:munich")
	}
	for _, step := range []struct {
		key   string
		lines []api.Line
		want  string
	}{
		{"1", []api.Line{lamp(2)}, "[{lamp:munich 2}]"},
		{"2", []api.Line{lamp(1)}, "[{lamp:hamburg 1}]"},
		{"1", []api.Line{lamp(2)}, "again [{lamp:munich 2}]"},
		{"1", []api.Line{lamp(1)}, "idempotency-key-reused"},
		{"3", []api.Line{{SKU: "bulb", Quantity: 1}, lamp(1)}, "[{bulb 1} {lamp:munich 1}]"},
		{"4", []api.Line{{SKU: "bulb", Quantity: 3}, lamp(1)}, "insufficient-stock bulb []"},
		{"5", []api.Line{lamp(2)}, "buyer-limit-exceeded lamp:munich []"},
		{"6", []api.Line{lamp(10)}, "insufficient-stock lamp:hamburg [lamp:nowhere lamp:paused lamp:hamburg lamp:munich]"},
	} {
		got, err := r.Reserve(t.Context(), withBuyer("ann", cartRequest(step.key, step.lines...)))
		text := fmt.Sprint(got.Reservation.Lines)
		if rejection, ok := errors.AsType[*Rejection](err); ok {
			text = fmt.Sprint(rejection.Code, " ", rejection.SKU, " ", rejection.AnyOf)
			if rejection.Code == allocator.CodeKeyReused {
				text = rejection.Code.String()
			}
		} else if got.Replayed {
			text = "again " + text
		}
		if text != step.want {
			t.Errorf("key %s, lines %+v: got %s (error %v), want %s", step.key, step.lines, text, err, step.want)
		}
	}
}

// TestAnyOfTakesStockFirst checks that units in stock are preferred to backorders, whatever the order of the
// locations.
func TestAnyOfTakesStockFirst(t *testing.T) {
	c := newFakeCluster(t, 1)
	r := c.router(t)
	mustCreateSKU(t, r, "empty", 0)
	mustCreateSKU(t, r, "ahead", 0, func(p *api.PatchSKURequest) { p.BackorderLimit = 1 })
	mustCreateSKU(t, r, "there", 1)
	mustCreateSKU(t, r, "screw", 0, func(p *api.PatchSKURequest) { p.BackorderLimit = 9 })
	for i, want := range []string{"[{screw 1} {there 1}]", "[{ahead 1} {screw 1}]", "rejected: insufficient-stock"} {
		res, err := r.Reserve(t.Context(), cartRequest(fmt.Sprint(i), anyOf(1, "empty", "ahead", "there"), api.Line{SKU: "screw", Quantity: 1}))
		got := fmt.Sprint(res.Reservation.Lines)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("buyer %d got %s, want %s", i, got, want)
		}
	}
}

// TestAnyOfWaitsOnAllCandidates checks that a request waits for every location that is merely out of stock, and is
// rejected once all of them have rejected it.
func TestAnyOfWaitsOnAllCandidates(t *testing.T) {
	for _, delivered := range []string{"b", ""} {
		c := newFakeCluster(t, 1)
		r := c.router(t)
		mustCreateSKU(t, r, "a", 0)
		mustCreateSKU(t, r, "b", 0)
		waiting := make(chan struct{}, 2)
		c.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
			if p.WaitQueueDeadline.IsZero() {
				return fakeshards.NoFault
			}
			waiting <- struct{}{}
			return fakeshards.HoldProposal
		})
		req, answer := cartRequest("k", anyOf(1, "a", "nowhere", "b")), make(chan Outcome, 1)
		req.WaitMS = 20_000
		r.ReserveAsync(t.Context(), &req, func(res allocator.Result, err error) { answer <- Outcome{res, err} })
		<-waiting
		<-waiting
		if delivered != "" {
			if _, err := r.Restock(t.Context(), delivered, "d", &api.RestockRequest{Quantity: 1}); err != nil {
				t.Fatal(err)
			}
		}
		c.ApplyHeldProposals()
		got := <-answer
		if delivered != "" && (got.Err != nil || c.TotalReservedUnits("b") != 1) || delivered == "" && !isRejectedWith(got.Err, allocator.CodeInsufficientStock) {
			t.Errorf("with a restock of %q, got %+v, want a unit of that SKU, or CodeInsufficientStock without a restock", delivered, got)
		}
	}
}

// TestAnyOfChange checks that the retry of a change with any_of gets the first result, whether that was a success
// or a rejection.
func TestAnyOfChange(t *testing.T) {
	c := newFakeCluster(t, 1)
	r := c.router(t)
	mustCreateSKU(t, r, "a", 1)
	mustCreateSKU(t, r, "b", 5)
	id := mustReserve(t, r, singleRequest("b", 1, "k")).Reservation.ID
	change := func(key string, units int64) string {
		got, err := r.act(t.Context(), id, api.Action{Op: api.ActionChange, IdempotencyKey: key, Lines: []api.Line{anyOf(units, "a", "b")}})
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(got.Reservation.Lines)
	}
	steps := []struct {
		key   string
		units int64
		want  string
	}{{"1", 3, "[{b 3}]"}, {"2", 1, "[{a 1} {b 0}]"}, {"1", 3, "[{b 3}]"}, {"3", 7, "rejected: insufficient-stock"}, {"3", 7, "rejected: insufficient-stock"}}
	for _, step := range steps {
		if got := change(step.key, step.units); got != step.want {
			t.Errorf("the change %+v returned %s, want %s", step, got, step.want)
		}
	}
}

// TestAnyOfWithLostResponses retries a request while responses are lost. It must reserve units only once, even if a
// preferred SKU is restocked in between.
func TestAnyOfWithLostResponses(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "a", 0)
	mustCreateSKU(t, r, "b", 2)
	c.InjectFaults(fakeshards.FaultSequence(fakeshards.LostResponse, fakeshards.LostResponse, fakeshards.LostRequest))
	first := mustReserve(t, r, cartRequest("k", anyOf(1, "a", "b")))
	if _, err := r.Restock(t.Context(), "a", "more", &api.RestockRequest{Quantity: 5}); err != nil {
		t.Fatal(err)
	}
	again := mustReserve(t, r, cartRequest("k", anyOf(1, "a", "b")))
	if !again.Replayed || fmt.Sprint(again.Reservation.Lines) != fmt.Sprint(first.Reservation.Lines) || c.TotalReservedUnits("b") != 1 || c.TotalReservedUnits("a") != 0 {
		t.Errorf("the request returned %+v and its retry %+v, want a replay with one unit of b reserved", first, again)
	}
}

// TestAnyOfValidation covers the requests that the router rejects before a shard sees them.
func TestAnyOfValidation(t *testing.T) {
	r := newFakeCluster(t, 1).router(t)
	for _, lines := range [][]api.Line{{anyOf(1, "a", "a")}, {anyOf(1, "a", "b"), anyOf(1, "b", "c")}} {
		if _, err := r.Reserve(t.Context(), cartRequest("k", lines...)); !isInvalid(err) {
			t.Errorf("the lines %+v returned %v, want an *Invalid", lines, err)
		}
	}
	if _, err := r.Confirm(t.Context(), allocator.ReservationID{Seq: 1}, anyOf(1, "a", "b")); !isInvalid(err) {
		t.Errorf("a confirm with any_of returned %v, want an *Invalid", err)
	}
}

func isInvalid(err error) bool {
	_, ok := errors.AsType[*Invalid](err)
	return ok
}
