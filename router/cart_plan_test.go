package router

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

// TestSplitAndPartialLines checks what a line gets from three locations, depending on their stock and backorder
// limits.
func TestSplitAndPartialLines(t *testing.T) {
	for _, tc := range []struct {
		stock, ahead [3]int64
		wants, least int64
		split        bool
		want         string
	}{
		{stock: [3]int64{1, 1, 2}, wants: 2, split: true, want: "[{c 2}] []"},
		{stock: [3]int64{1, 0, 2}, wants: 3, split: true, want: "[{a 1} {c 2}] []"},
		{stock: [3]int64{2, 2, 2}, wants: 3, split: true, want: "[{a 2} {b 1}] []"},
		{stock: [3]int64{1, 1, 1}, wants: 4, split: true, want: "[{a 4 1 false} {b 4 1 false} {c 4 1 false}]"},
		{stock: [3]int64{1, 1, 1}, wants: 4, least: 2, split: true, want: "[{a 1} {b 1} {c 1}] []"},
		{stock: [3]int64{1, 3, 3}, wants: 4, least: 1, want: "[{b 3}] []"},
		{stock: [3]int64{1, 1, 0}, wants: 4, least: 2, want: "[{a 2 1 false} {b 2 1 false} {c 2 0 false}]"},
		{stock: [3]int64{0, 1, 1}, ahead: [3]int64{9, 0, 0}, wants: 2, split: true, want: "[{b 1} {c 1}] []"},
		{stock: [3]int64{1, 0, 1}, ahead: [3]int64{9, 0, 0}, wants: 4, split: true, want: "[{a 3} {c 1}] [{a 2}]"},
	} {
		for _, shards := range []int{1, 4} {
			r := newFakeCluster(t, shards).router(t)
			for i, sku := range []string{"a", "b", "c"} {
				mustCreateSKU(t, r, sku, tc.stock[i], func(p *api.PatchSKURequest) { p.BackorderLimit = tc.ahead[i] })
			}
			l := anyOf(tc.wants, "a", "b", "c")
			l.Split, l.AtLeast = tc.split, tc.least
			for range 2 { // A retry must get the same result.
				res, err := r.Reserve(t.Context(), cartRequest("k", l))
				got := fmt.Sprint(res.Reservation.Lines, res.Reservation.Backordered)
				if rejection, rejected := errors.AsType[*Rejection](err); rejected && rejection.Code == allocator.CodeInsufficientStock {
					got = fmt.Sprint(rejection.Shortages)
				}
				if got != tc.want {
					t.Errorf("with %d shards and %+v, got %s (error %v), want %s", shards, tc, got, err, tc.want)
				}
			}
		}
	}
}

// TestLinesThatShareUnits checks that candidates and lines that need the same SKU share its available units.
func TestLinesThatShareUnits(t *testing.T) {
	some := func(l api.Line) api.Line {
		l.AtLeast, l.Split = 1, l.AnyOf != nil
		return l
	}
	for want, lines := range map[string][]api.Line{
		"[{box 3} {h 2} {m 1}]":             {some(anyOf(4, "set-h", "set-m"))},
		"[{box 3} {h 1} {m 2}]":             {some(api.Line{SKU: "set-m", Quantity: 5}), {SKU: "set-h", Quantity: 1}},
		"[{box 3} {h 2} {m 1}] ":            {some(api.Line{SKU: "set-h", Quantity: 5}), some(api.Line{SKU: "set-m", Quantity: 5})},
		"rejected: quantity-limit-exceeded": {anyOf(1, "h", "rare"), {SKU: "rare", Quantity: 2}},
	} {
		r := newFakeCluster(t, 2).router(t)
		mustCreateSKU(t, r, "box", 3)
		mustCreateSKU(t, r, "rare", 9, func(p *api.PatchSKURequest) { p.MaxPerReservation = 1 })
		for _, at := range []string{"h", "m"} {
			mustCreateSKU(t, r, at, 2)
			putBundle(t, r, "set-"+at, api.Component{SKU: at, Quantity: 1}, api.Component{SKU: "box", Quantity: 1})
		}
		res, err := r.Reserve(t.Context(), cartRequest("k", lines...))
		if want = strings.TrimSpace(want); fmt.Sprint(res.Reservation.Lines) != want && fmt.Sprint(err) != want {
			t.Errorf("Reserve returned %v, %v, want %s", res.Reservation.Lines, err, want)
		}
	}
}

// TestSplitChangeKeepsPausedUnits checks that a change keeps the units that it holds of a location that is now
// paused.
func TestSplitChangeKeepsPausedUnits(t *testing.T) {
	r := newFakeCluster(t, 1).router(t)
	mustCreateSKU(t, r, "h", 3)
	mustCreateSKU(t, r, "m", 3)
	l := anyOf(5, "h", "m")
	l.Split, l.AtLeast = true, 1
	id := mustReserve(t, r, cartRequest("k", l)).Reservation.ID
	if _, err := r.SetPaused(t.Context(), "h", true); err != nil {
		t.Fatal(err)
	}
	res, err := r.act(t.Context(), id, api.Action{Op: api.ActionChange, IdempotencyKey: "c", Lines: []api.Line{l}})
	if got := fmt.Sprint(res.Reservation.Lines); got != "[{h 3} {m 2}]" {
		t.Errorf("the changed reservation has %s (error %v), want 3 of h and 2 of m", got, err)
	}
}

// TestAtLeastWithBundle checks that the scarcest component determines how many bundles a line with at_least gets.
func TestAtLeastWithBundle(t *testing.T) {
	r := newFakeCluster(t, 2).router(t)
	mustCreateSKU(t, r, "lamp", 4)
	mustCreateSKU(t, r, "bulb", 5)
	putBundle(t, r, "set", api.Component{SKU: "lamp", Quantity: 1}, api.Component{SKU: "bulb", Quantity: 2})
	req := singleRequest("set", 5, "k")
	req.AtLeast = 1
	if got := fmt.Sprint(mustReserve(t, r, req).Reservation.Lines); got != "[{bulb 4} {lamp 2}]" {
		t.Errorf("the reservation has %s, want 4 of bulb and 2 of lamp", got)
	}
	req.AtLeast = 3
	if _, err := r.Reserve(t.Context(), req); !isRejectedWith(err, allocator.CodeKeyReused) {
		t.Errorf("the same key with another at_least returned %v, want CodeKeyReused", err)
	}
}
