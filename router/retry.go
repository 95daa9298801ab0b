package router

import (
	"context"
	"errors"
	"time"

	"stockade/internal/sleep"
	"stockade/shard/shardrpc"
)

// Together, the attempts of Retry and the pauses between them last longer than a leader election.
const (
	maxRetryAttempts = 4
	retryInterval    = 500 * time.Millisecond
)

// IsTransient reports whether a retry may soon succeed after the error. An error that waits for a cluster upgrade
// is not transient.
func IsTransient(err error) bool {
	unavailableErr, unavailable := errors.AsType[*Unavailable](err)
	_, unknown := errors.AsType[*UnknownOutcome](err)
	needsUpgrade := unavailable && unavailableErr.RejectedByRouter && unavailableErr.Reason == shardrpc.ReasonNotReady
	return unknown || unavailable && !needsUpgrade
}

// Retry calls try, and repeats the call a few times while the error is transient. Operations on many SKUs use it,
// because their client cannot retry individual SKUs.
func Retry(ctx context.Context, try func() error) error {
	for n := 1; ; n++ {
		if err := try(); n == maxRetryAttempts || !IsTransient(err) || !sleep.For(ctx, retryInterval) {
			return err
		}
	}
}
