package router

import (
	"context"
	"errors"
	"time"

	"stockade/internal/sleep"
	"stockade/shard/shardrpc"
)

// What a shard could not take, or did not answer, is tried so often, with such a pause: longer than the election of a leader takes.
const (
	insistTries = 4
	insistPause = 500 * time.Millisecond
)

// Passing reports whether an error may be over soon.
func Passing(err error) bool {
	gone, unavailable := errors.AsType[*Unavailable](err)
	_, unknown := errors.AsType[*UnknownOutcome](err)
	return unknown || unavailable && (!gone.Local || gone.Reason != shardrpc.ReasonNotReady) // that one waits for an upgrade
}

// Insist tries again while errors are Passing. It is for work on many SKUs, which nobody can repeat for a few of them.
func Insist(ctx context.Context, try func() error) error {
	for n := 1; ; n++ {
		if err := try(); n == insistTries || !Passing(err) || !sleep.For(ctx, insistPause) {
			return err
		}
	}
}
