package client

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// TestUnsentRetryKeepsTheLastProblem lets the deadline pass between the backoff and the sending of a retry.
func TestUnsentRetryKeepsTheLastProblem(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c, err := New(Config{Nodes: []string{"http://node.invalid"}, FixedNodes: true})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err = c.newCall(ctx, classDemand, "reserve", "key").runWithRetries(func(k *call) attemptResult {
			if k.attempts == 0 {
				return attemptResult{outcome: outcomeNotExecuted, problem: &api.Problem{Status: http.StatusServiceUnavailable, Code: "overloaded"}}
			}
			<-ctx.Done()
			return attemptResult{outcome: outcomeNotExecuted, err: ctx.Err()}
		})
		if e, _ := errors.AsType[*Error](err); e == nil || e.Problem == nil || e.Unknown || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the call returned %v, want the problem overloaded and the deadline", err)
		}
	})
}
