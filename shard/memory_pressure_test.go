package shard

import (
	"context"
	"fmt"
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

// TestNearlyFullFollowerStopsCatalogGrowth checks that the catalog stops growing while reservations and policy changes
// are still accepted.
func TestNearlyFullFollowerStopsCatalogGrowth(t *testing.T) {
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
		c.createSKU(leader, 0, "a")
		var next uint16
		newKey := func() allocator.Key {
			next++
			return allocator.Key{byte(next), byte(next >> 8), 0xff}
		}
		isRejected := func(command allocator.Command) bool {
			response := leader.Dispatcher().ProposeAndWait(context.Background(), 0, command.AppendTo(nil))
			if response.Outcome != shardrpc.Applied && response.Reason != shardrpc.ReasonMemoryFull {
				t.Fatalf("%+v returned %v (%v), want it applied or rejected for memory", command, response.Outcome, response.Reason)
			}
			return response.Outcome != shardrpc.Applied
		}
		policy := allocator.Policy{DefaultTTL: 1000, MaxTTL: 1000}
		untracked := policy
		untracked.Untracked = true
		create := func() allocator.Command {
			key := newKey()
			return &allocator.PutSKU{Key: key, SKU: allocator.SKU(fmt.Sprint("new-", next)), Policy: policy, HasOnHand: true}
		}

		used.Store(math.Float64bits(CatalogFullRatio))
		eventually(t, "new SKUs are rejected", func() bool { return isRejected(create()) })
		for _, tc := range []struct {
			name    string
			command allocator.Command
			want    bool
		}{
			{"an untracked SKU", &allocator.PutSKU{Key: newKey(), SKU: "b", Policy: untracked}, true},
			{"longer metadata", &allocator.PutSKU{Key: newKey(), SKU: "a", Policy: policy, Metadata: []byte("{}")}, true},
			{"a policy change", &allocator.PutSKU{Key: newKey(), SKU: "a", Policy: policy}, false},
			{"a retried creation", &allocator.PutSKU{Key: newKey(), SKU: "a", Policy: policy, HasOnHand: true}, false},
			{"a reservation", &allocator.Reserve{Key: newKey(), TTL: 1000, Lines: []allocator.Line{{SKU: "a", Quantity: 1}}}, false},
		} {
			if got := isRejected(tc.command); got != tc.want {
				t.Errorf("%s: rejected for memory is %t, want %t", tc.name, got, tc.want)
			}
		}
		used.Store(math.Float64bits(0.8))
		eventually(t, "new SKUs are accepted again", func() bool { return !isRejected(create()) })
	})
}

func TestStatusReportsSizeOfShard(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		c.startAll()
		defer c.stopAll()
		n := c.waitForLeader(0)
		c.createSKU(n, 0, "first")
		before := *n.status().Shards[0].MemoryBytes
		for _, sku := range []string{"a", "b", "c"} {
			c.createLargeSKU(n, 0, sku)
		}
		if growth := *n.status().Shards[0].MemoryBytes - before; growth < 12_000 {
			t.Errorf("the shard grew by %d bytes, want at least the 12,000 bytes of metadata", growth)
		}
	})
}
