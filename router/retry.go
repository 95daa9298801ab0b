package router

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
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
func Retry(ctx context.Context, try func() error) (err error) {
	RetryWhileProgressing(ctx, func() (remaining int) {
		err = try()
		if IsTransient(err) {
			return 1
		}
		return 0
	})
	return err
}

// RetryWhileProgressing calls try until it reports that no work remains. It gives up when maxRetryAttempts consecutive
// calls have left the same amount, so an outage ends the work, but a slow cluster only delays it.
func RetryWhileProgressing(ctx context.Context, try func() (remaining int)) {
	least, attempts := math.MaxInt, 0
	for {
		remaining := try()
		if remaining < least {
			least, attempts = remaining, 0
		}
		attempts++
		if remaining == 0 || attempts == maxRetryAttempts || !sleep.For(ctx, retryInterval) {
			return
		}
	}
}

// RetryEach calls do concurrently for each index below n, and returns the last error of each index. It repeats the
// calls whose errors are transient for as long as RetryWhileProgressing allows.
func RetryEach(ctx context.Context, n int, do func(i int) error) []error {
	errs := make([]error, n)
	due := make([]int, n)
	for i := range due {
		due[i] = i
	}
	RetryWhileProgressing(ctx, func() (remaining int) {
		var calls sync.WaitGroup
		for _, i := range due {
			calls.Go(func() { errs[i] = do(i) })
		}
		calls.Wait()
		due = slices.DeleteFunc(due, func(i int) bool { return !IsTransient(errs[i]) })
		return len(due)
	})
	return errs
}
