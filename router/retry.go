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

// timeoutAfterTimeout is the time for a call of RetryEach whose previous attempt has timed out. It allows for several
// consecutive commits on the slowest supported disks. Other calls keep the default timeout of each operation, so that
// an outage is reported soon.
const timeoutAfterTimeout = 15 * time.Second

// IsTransient reports whether a retry may soon succeed after the error.
func IsTransient(err error) bool {
	_, unavailable := errors.AsType[*Unavailable](err)
	_, unknown := errors.AsType[*UnknownOutcome](err)
	return unknown || unavailable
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
func RetryEach(ctx context.Context, n int, do func(ctx context.Context, i int) error) []error {
	errs := make([]error, n)
	due := make([]int, n)
	for i := range due {
		due[i] = i
	}
	RetryWhileProgressing(ctx, func() (remaining int) {
		patient, cancel := context.WithTimeout(ctx, timeoutAfterTimeout)
		defer cancel()
		var calls sync.WaitGroup
		for _, i := range due {
			calls.Go(func() {
				if isTimeout(errs[i]) {
					errs[i] = do(patient, i)
				} else {
					errs[i] = do(ctx, i)
				}
			})
		}
		calls.Wait()
		due = slices.DeleteFunc(due, func(i int) bool { return !IsTransient(errs[i]) })
		return len(due)
	})
	return errs
}

// isTimeout reports whether an operation ran out of time, although its shard is not known to be down.
func isTimeout(err error) bool {
	if unknown, ok := errors.AsType[*UnknownOutcome](err); ok {
		return unknown.Reason == shardrpc.ReasonDeadline
	}
	unavailable, ok := errors.AsType[*Unavailable](err)
	return ok && unavailable.Reason == shardrpc.ReasonDeadline
}
