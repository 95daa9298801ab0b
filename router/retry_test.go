package router

import (
	"context"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// TestRetryEachContinuesWhileCallsSucceed lets one more call succeed in each attempt. The last call never succeeds.
func TestRetryEachContinuesWhileCallsSucceed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const last = 3 * maxRetryAttempts
		attempts := make([]int, last+1)
		errs := RetryEach(t.Context(), len(attempts), func(_ context.Context, i int) error {
			attempts[i]++
			if i == last || attempts[i] <= i {
				return &Unavailable{Reason: shardrpc.ReasonOverloaded}
			}
			return nil
		})
		for i, err := range errs {
			if (err != nil) != (i == last) {
				t.Errorf("call %d returned %v, want an error only for call %d", i, err, last)
			}
		}
		if want := last + maxRetryAttempts - 1; attempts[last] != want {
			t.Errorf("the failing call had %d attempts, want %d", attempts[last], want)
		}
	})
}
