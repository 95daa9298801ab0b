package router

import (
	"context"
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// fakeDevClock advances a fakeCluster, and counts the steps.
type fakeDevClock struct {
	cluster *fakeCluster
	steps   int
}

func (c *fakeDevClock) AdvanceTo(to time.Time) {
	c.steps++
	c.cluster.AdvanceTime(allocator.Millis(max(0, to.Sub(c.cluster.Now()).Milliseconds())))
	c.cluster.TickAll()
}

func (c *fakeDevClock) IsAhead() bool                            { return true }
func (c *fakeDevClock) HasClusterCaughtUp(allocator.Millis) bool { return true }

func newRouterWithDevClock(t *testing.T) (*Router, *fakeDevClock) {
	clock := &fakeDevClock{cluster: newFakeCluster(t, 2)}
	r := clock.cluster.router(t, func(r *Router) { r.devClock = clock })
	mustCreateSKU(t, r, "mug", 1000)
	return r, clock
}

func mustAdvanceDevClock(ctx context.Context, t *testing.T, r *Router, span time.Duration) {
	t.Helper()
	to := api.TimeOf(r.LogTime().Add(span))
	if now, err := r.AdvanceDevClock(ctx, to); err != nil || now < to {
		t.Fatalf("AdvanceDevClock returned %v and %v, want at least %v", now, err, to)
	}
}

func TestLongJumpOfDevClockEqualsShortOnes(t *testing.T) {
	for _, jumps := range []time.Duration{1, 12} {
		r, _ := newRouterWithDevClock(t)
		id := mustReserve(t, r, singleRequest("mug", 1, "order")).Reservation.ID
		for range jumps {
			mustAdvanceDevClock(t.Context(), t, r, 3*time.Hour/jumps)
		}
		if _, err := r.Confirm(t.Context(), id); !isRejectedWith(err, allocator.CodeReservationNotFound) {
			t.Errorf("after %d jumps, the late confirmation returned %v, want CodeReservationNotFound", jumps, err)
		}
	}
}

func TestDevClockTakesFewStepsForManyExpiries(t *testing.T) {
	const reservations, maxSteps = 500, 60
	r, clock := newRouterWithDevClock(t)
	for i := range int64(reservations) {
		request := singleRequest("mug", 1, fmt.Sprint(i))
		request.TTLSeconds = 10 * (i + 1)
		mustReserve(t, r, request)
	}
	mustAdvanceDevClock(t.Context(), t, r, 365*24*time.Hour)
	if clock.steps > maxSteps {
		t.Errorf("the advance took %d steps, want at most %d", clock.steps, maxSteps)
	}
}
