package router

import (
	"context"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

func TestTimeAdvanceWaitsOnlyForActiveShardsWithoutLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		c.SetDown(c.Leader(1), true)
		for active := 1; active <= 2; active++ {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err := c.router(t, withActiveShards(active)).waitForLogTime(ctx, c.LogTime)
			cancel()
			if (err != nil) != (active == 2) {
				t.Errorf("waitForLogTime returned %v with %d active shards, want an error only if shard 1 is active", err, active)
			}
		}
	})
}
