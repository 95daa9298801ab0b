package shard

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/platform"
	"stockade/internal/testutil/simtime"
)

// TestOverloadPostponesBalancing restarts a node of a saturated cluster. Only a fault may then move leadership.
func TestOverloadPostponesBalancing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var isSaturated, hasSpareCPU atomic.Bool
		var log logBuffer
		c := newTestCluster(t, 3, 3, nil)
		c.configureNode = func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			cfg.MeasureCPU = func() platform.CPULoad {
				return platform.CPULoad{IsSaturated: isSaturated.Load(), HasSpare: hasSpareCPU.Load()}
			}
		}
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()

		isSaturated.Store(true)
		c.stop("n1")
		eventually(t, "n2 and n3 lead all shards", func() bool { return c.shardsLedBy("n2")+c.shardsLedBy("n3") == 3 })
		c.start("n1")
		c.expectNoElection(30 * time.Second)
		if got := strings.Count(log.take(), "postponing the leadership transfer"); got != 1 {
			t.Errorf("the log explains the delay %d times, want once", got)
		}

		hasSpareCPU.Store(true)
		c.waitForPlacement()
	})
}
