package router

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// devClockTimeout limits one step of an advance. It is longer than the default timeout, because test machines are often busy.
	devClockTimeout = 30 * time.Second

	// devClockPollInterval is how often an advance checks whether the cluster has caught up. The check is cheap, because
	// all nodes run in this process.
	devClockPollInterval = 2 * time.Millisecond

	// devClockPrecision is the longest time by which a step of an advance passes an expiry, at first.
	devClockPrecision api.Time = 1000
	// devClockStepsPerDoubling is the number of steps after which that time doubles, so that thousands of expiries do not take
	// thousands of steps.
	devClockStepsPerDoubling = 4
)

// devClockLimit is the earliest time to which a DevClock cannot be advanced.
var devClockLimit = api.Time(maxKeyTime)

// DevClock is the wall clock that the nodes of a development cluster share, and that tests can advance. Implementations
// are safe for concurrent use.
type DevClock interface {
	// AdvanceTo sets the clock forward to a time. It does nothing if the clock has reached that time.
	AdvanceTo(to time.Time)
	// IsAhead reports whether the clock is ahead of the machine's clock.
	IsAhead() bool
	// HasClusterCaughtUp reports whether all nodes use a log time of at least the given one, and whether all active
	// shards have done the work that was due by then.
	HasClusterCaughtUp(logTime allocator.Millis) bool
}

// HasDevClock reports whether AdvanceDevClock may be called.
func (r *core) HasDevClock() bool { return r.devClock != nil }

// AdvanceDevClock moves the wall clocks and the log time of a development cluster forward, and waits for the effects. It
// returns the new time, which is the current time if that is later than to. A retry therefore advances nothing twice.
func (r *clusterOps) AdvanceDevClock(ctx context.Context, to api.Time) (api.Time, error) {
	if to >= devClockLimit {
		return 0, invalidField(api.FieldAt("/to", "must be before "+devClockLimit.String()))
	}
	// A reservation ends when its shard notices the expiry. Its retention period and the next offer of a waitlist start only
	// then, so the clock stops at each expiry on its way.
	for step := 0; ; step++ {
		stop, err := r.findNextDevClockStop(ctx, to, devClockPrecision<<(step/devClockStepsPerDoubling))
		if err != nil {
			return 0, errorAfterPartialChange(err, step > 0)
		}
		now, err := r.stepDevClock(ctx, stop)
		if err != nil || now >= to {
			return now, errorAfterPartialChange(err, step > 0)
		}
	}
}

// findNextDevClockStop returns a time that is at most precision after the next expiry. It returns to if that is earlier.
func (r *clusterOps) findNextDevClockStop(ctx context.Context, to, precision api.Time) (api.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, devClockTimeout)
	defer cancel()
	if expires, err := r.expiresAnyBy(ctx, to); !expires {
		return to, err
	}
	tooEarly, lateEnough := api.TimeOf(r.logTime()), to
	for lateEnough-tooEarly > precision {
		middle := tooEarly + max(precision, (lateEnough-tooEarly)/2)
		expires, err := r.expiresAnyBy(ctx, middle)
		switch {
		case err != nil:
			return 0, err
		case expires:
			lateEnough = middle
		default:
			tooEarly = middle
		}
	}
	return min(to, tooEarly+precision), nil
}

// expiresAnyBy reports whether a reservation, an offer or a waitlist entry expires between now and a time.
func (r *clusterOps) expiresAnyBy(ctx context.Context, at api.Time) (bool, error) {
	for shard := range allocator.ShardID(r.activeShardCount()) {
		preview, err := r.dispatcher.PreviewTimeAdvance(ctx, shard, at.Time)
		if err != nil {
			return false, asUnavailable(err)
		}
		if e := preview.Effects; e.ExpiringReservations+e.ExpiringOffers+e.ExpiringWaitlistEntries > 0 {
			return true, nil
		}
	}
	return false, nil
}

// stepDevClock is AdvanceDevClock without stops on the way.
func (r *clusterOps) stepDevClock(ctx context.Context, to api.Time) (api.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, devClockTimeout)
	defer cancel()
	now := max(to, api.TimeOf(r.logTime()))
	r.devClock.AdvanceTo(to.Time())
	err := r.changeCluster(ctx, func() clusterconfig.Change {
		return clusterconfig.Change{Op: clusterconfig.AdvanceLogTime, MinLogTime: allocator.Millis(now)}
	})
	if err != nil {
		return 0, err
	}
	for !r.devClock.HasClusterCaughtUp(allocator.Millis(now)) {
		if !sleep.For(ctx, devClockPollInterval) {
			return 0, &UnknownOutcome{Reason: shardrpc.ReasonDeadline}
		}
	}
	return now, nil
}

// changeKeyTime is keyTime for a change, which is the only command whose key expires with the retention period. It
// returns 0 once a DevClock has been advanced, because clients still generate their keys from the machine's clock.
func (r *core) changeKeyTime(key string) allocator.Millis {
	if r.devClock != nil && r.devClock.IsAhead() {
		return 0
	}
	return keyTime(key)
}
