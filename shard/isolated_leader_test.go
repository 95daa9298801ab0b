package shard

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// servesStock reports whether a node promptly responds to a read of shard 0 that need not be linearizable. It checks
// that TryReadStock agrees, and that it never serves a linearizable read.
func servesStock(t *testing.T, n *Node) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	responses, err := n.LocalRPC().ReadBuckets(ctx, shardrpc.BucketsRequest{SKU: "sku", Shards: []allocator.ShardID{0}})
	must(t, err)
	isServed := responses[0].Reason == shardrpc.ReasonNone
	for _, strong := range []bool{false, true} {
		_, got := rpcServer{n}.TryReadStock(shardrpc.StockRequest{SKUs: []allocator.SKU{"sku"}, Strong: strong})
		if want := isServed && !strong; got != want {
			t.Errorf("TryReadStock (strong: %v) served the read: %v, want %v", strong, got, want)
		}
	}
	return isServed
}

// TestIsolatedLeaderServesNoStock isolates a leader whose followers have been slow. Such a leader stays in office for
// longer than they need to elect a successor.
func TestIsolatedLeaderServesNoStock(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		c := newTestCluster(t, 3, 1, nil)
		c.net = memnet.NewWithLinks(memnet.NewLinks(func() time.Duration { return time.Duration(delay.Load()) }, nil))
		defer c.net.Links().WaitConnsClosed()
		c.startAll()
		defer c.stopAll()
		<-time.After(15 * time.Second) // A new cluster moves its leader once.
		delay.Store(int64(c.base.Timing.Lease / 4))
		<-time.After(time.Second)
		delay.Store(0)
		<-time.After(time.Second)

		leader := c.waitForLeader(0)
		c.net.Links().Pause(string(leader.ID()), true)
		defer c.net.Links().UnblockAll()
		<-time.After(c.base.Timing.Election)
		if !leader.replica(0).isReadyLeader() {
			t.Fatal("the leader has already stepped down, want its slow followers to delay that")
		}
		if servesStock(t, leader) {
			t.Error("the leader served a read although it could have a successor, want a rejection")
		}
	})
}

// TestReadsOfHealthyLeaderWriteNothing checks that the heartbeats of an idle shard suffice to keep the read lease.
func TestReadsOfHealthyLeaderWriteNothing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		<-time.After(15 * time.Second) // A new cluster moves its leader once.
		leader := c.waitForLeader(0)
		log := leader.replica(0).group
		for range 200 {
			<-time.After(17 * time.Millisecond)
			before := log.LastIndex()
			if served := servesStock(t, leader); !served || log.LastIndex() != before {
				t.Fatalf("a read appended %d entries (served: %v), want it served without any", log.LastIndex()-before, served)
			}
		}
	})
}
