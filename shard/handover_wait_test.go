package shard

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// TestRemovalWaitsForHandover lets a handover run for longer than maxHandoverPause, and then ends it in different ways.
func TestRemovalWaitsForHandover(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, test := range map[string]struct {
		state        shardrpc.HandoverState
		stops, waits bool
	}{
		"done":    {state: shardrpc.HandoverDone},
		"stalled": {state: shardrpc.HandoverStalled, waits: true},
		"stopped": {state: shardrpc.HandoverRunning, stops: true, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				var state atomic.Pointer[shardrpc.HandoverState]
				state.Store(new(shardrpc.HandoverRunning))
				c := newTestCluster(t, 4, 1, func(cfg *Config) {
					cfg.HistoryHandoverState = func() shardrpc.HandoverState { return *state.Load() }
				})
				c.startAll()
				defer c.stopAll()
				c.waitForPlacement()
				expectMemberAfter := func(wait time.Duration, want bool) {
					t.Helper()
					time.Sleep(wait)
					if _, got := c.nodes["n1"].Cluster().Member("n4"); got != want {
						t.Fatalf("after %v, the node is a member: %v, want %v", wait, got, want)
					}
				}
				must(t, c.changeCluster(clusterconfig.Remove, "n4"))
				expectMemberAfter(maxHandoverPause+20*time.Second, true)
				state.Store(&test.state)
				if test.stops {
					c.stop("n4")
				}
				expectMemberAfter(5*time.Second, test.waits)
				if test.waits {
					expectMemberAfter(maxHandoverPause, false)
				}
				if !test.stops {
					assertContains(t, waitForFatal(t, c.nodes["n4"]).Error(), "was removed")
					must(t, c.nodes["n4"].Close(context.Background()))
					delete(c.nodes, "n4")
				}
			})
		})
	}
}
