package shard

import (
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// reportedTimeLags returns the values of the lag metric on all nodes.
func (c *testCluster) reportedTimeLags() (seconds []float64) {
	for _, n := range c.nodes {
		families, err := n.cfg.Metrics.(*prometheus.Registry).Gather()
		must(c.t, err)
		for _, family := range families {
			if family.GetName() == "stockade_shard_time_lag_seconds" {
				for _, m := range family.GetMetric() {
					seconds = append(seconds, m.GetGauge().GetValue())
				}
			}
		}
	}
	return seconds
}

// TestTimeLagMetric shifts the wall clocks under an idle shard, starting with the leader's.
func TestTimeLagMetric(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		clocks := make(map[shardrpc.NodeID]*shiftedClock)
		for _, p := range c.base.InitialPeers {
			clocks[p.ID] = &shiftedClock{Clock: simtime.Clock{}}
		}
		c.configureNode = func(cfg *Config) { cfg.Clock, cfg.Metrics = clocks[cfg.NodeID], prometheus.NewRegistry() }
		c.startAll()
		defer c.stopAll()
		<-time.After(time.Minute)
		leader := c.waitForLeader(0)
		follower := c.otherNode(leader)
		wantLag := func(state string, want float64) {
			t.Helper()
			<-time.After(2 * peerPollInterval)
			got := c.reportedTimeLags()
			if len(got) != 1 || math.IsNaN(got[0]) != math.IsNaN(want) || math.Abs(got[0]-want) > 0.1 {
				t.Errorf("%s, the nodes report the lags %v, want only %v", state, got, want)
			}
		}
		wantLag("with correct clocks", 0)
		clocks[leader.ID()].offset.Store(int64(time.Hour))
		wantLag("with one wrong clock", 0)
		clocks[follower.ID()].offset.Store(int64(2 * time.Hour))
		wantLag("with three different clocks", math.NaN())
		clocks[follower.ID()].offset.Store(int64(time.Hour))
		wantLag("with two clocks ahead", 3600)

		agreed := allocator.Millis(clocks[leader.ID()].Wall().UnixMilli())
		_, err := follower.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.AdvanceLogTime, MinLogTime: agreed})
		must(t, err)
		<-time.After(peerPollInterval / 5) // Followers learn of the jump from the log.
		for name, n := range c.nodes {
			if now := n.replica(0).Now(); now < agreed {
				t.Errorf("after the change, the clock of %s is %d ms behind, want it to have followed", name, agreed-now)
			}
		}
		wantLag("after the change", 0)
	})
}
