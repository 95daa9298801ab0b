package shard

import (
	"context"
	"math"
	"sync/atomic"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// TestFullFollowerStopsNewReservations checks that the leader rejects new reservations for as long as a follower is
// at its memory limit.
func TestFullFollowerStopsNewReservations(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var used atomic.Uint64
		c := newTestCluster(t, 3, 1, nil)
		c.configureNode = func(cfg *Config) {
			if cfg.NodeID == "n3" {
				cfg.MemoryUsedRatio = func() float64 { return math.Float64frombits(used.Load()) }
			}
		}
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		if leader.ID() == "n3" {
			t.Fatal("n3 is the leader, want it to be a follower")
		}
		c.createSKU(leader, 0, "a")
		next := 0
		reserve := func() shardrpc.Response {
			next++
			command := &allocator.Reserve{
				Key:   allocator.Key{byte(next), byte(next >> 8)},
				TTL:   1000,
				Lines: []allocator.Line{{SKU: "a", Quantity: 1}},
			}
			return leader.Dispatcher().ProposeAndWait(context.Background(), 0, command.AppendTo(nil))
		}
		for _, step := range []struct {
			used float64
			want shardrpc.Outcome
		}{{0.9, shardrpc.Applied}, {1, shardrpc.NotApplied}, {0.9, shardrpc.Applied}} {
			used.Store(math.Float64bits(step.used))
			eventually(t, "reservations are accepted only below the memory limit", func() bool { return reserve().Outcome == step.want })
		}
	})
}
