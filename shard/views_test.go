package shard

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// TestSlowReaderGivesWayToSales changes the memory usage while a consumer is stuck in an event snapshot.
func TestSlowReaderGivesWayToSales(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var usedPercent atomic.Int64
		c := newTestCluster(t, 1, 1, func(cfg *Config) {
			cfg.MemoryUsedRatio = func() float64 { return float64(usedPercent.Load()) / 100 }
		})
		c.startAll()
		defer c.stopAll()
		n := c.waitForLeader(0)
		c.createSKU(n, 0, "shoe")
		for _, tc := range []struct {
			percents []int64
			want     error
		}{
			{[]int64{60, 90}, nil},
			{[]int64{60, 96}, errViewOutOfMemory},
			{[]int64{100, 100}, nil},
			{[]int64{100, 60, 96}, errViewOutOfMemory},
		} {
			usedPercent.Store(tc.percents[0])
			_, err := n.LocalRPC().ReadEvents(t.Context(), shardrpc.EventsRequest{}, func([]byte) error {
				for _, percent := range tc.percents[1:] {
					usedPercent.Store(percent)
					time.Sleep(2 * viewCheckInterval)
				}
				return nil
			})
			if !errors.Is(err, tc.want) {
				t.Errorf("ReadEvents returned %v when the memory usage was %v percent, want %v", err, tc.percents, tc.want)
			}
		}
	})
}
