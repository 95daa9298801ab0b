package shard

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/internal/testutil/simtime"
)

// TestNoLagMetricForUnseenFollower checks that a restarted leader reports no lag for a follower that is down. The
// lag is unknown, and would otherwise appear to be the whole log.
func TestNoLagMetricForUnseenFollower(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.configureNode = func(cfg *Config) { cfg.Metrics = prometheus.NewRegistry() }
		c.startAll()
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "sku")
		for _, name := range []string{"n1", "n2", "n3"} {
			c.stop(name)
		}
		c.start("n1", "n2")
		lags, err := testutil.GatherAndCount(c.waitForLeader(0).cfg.Metrics.(*prometheus.Registry), "stockade_shard_follower_lag_entries")
		if err != nil || lags != 1 {
			t.Errorf("got %d lag series (error %v), want 1", lags, err)
		}
	})
}
