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
	// devClockTimeout limits an advance. It is longer than the default timeout, because test machines are often busy.
	devClockTimeout = 30 * time.Second

	// devClockPollInterval is how often an advance checks whether the cluster has caught up. The check is cheap, because
	// all nodes run in this process.
	devClockPollInterval = 2 * time.Millisecond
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
