package shard

import (
	"context"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// withLeaderOfTwoSKUs runs f with the settled leader of a cluster that has 100 units each of shop:a and other:a.
func withLeaderOfTwoSKUs(t *testing.T, f func(t *testing.T, c *testCluster, leader *Node)) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.net = memnet.NewWithLinks(memnet.NewLinks(func() time.Duration { return 0 }, nil))
		defer c.net.Links().WaitConnsClosed()
		c.startAll()
		defer c.stopAll()
		<-time.After(15 * time.Second) // A new cluster moves its leader once.
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "shop:a")
		c.createSKU(leader, 0, "other:a")
		f(t, c, leader)
	})
}

// reserveOne reserves one unit on shard 0, and returns the sequence number of the reservation.
func (c *testCluster) reserveOne(via *Node, n int, sku allocator.SKU) uint64 {
	c.t.Helper()
	return c.apply(via, 0, reserve(n, sku, 1).AppendTo(nil)).Reservation.ID.Seq
}

func TestOnlyRejectedPrefixNeedsCommit(t *testing.T) {
	withLeaderOfTwoSKUs(t, func(t *testing.T, c *testCluster, leader *Node) {
		own, foreign := c.reserveOne(leader, 1, "shop:a"), c.reserveOne(leader, 2, "other:a")
		log := leader.replica(0).group
		for _, row := range []struct {
			seqs        []uint64
			want        []shardrpc.PrefixVerdict
			wantEntries uint64
		}{
			{
				slices.Repeat([]uint64{own}, 2*maxPrefixLinesPerRead+1),
				slices.Repeat([]shardrpc.PrefixVerdict{shardrpc.PrefixMatches}, 2*maxPrefixLinesPerRead+1), 0,
			},
			{
				[]uint64{foreign, own, foreign + 1},
				[]shardrpc.PrefixVerdict{shardrpc.PrefixDiffers, shardrpc.PrefixMatches, shardrpc.PrefixReservationNotFound}, 1,
			},
		} {
			before := log.LastIndex()
			got, err := leader.LocalRPC().CheckPrefix(t.Context(), shardrpc.PrefixRequest{Prefix: "shop:", Seqs: row.seqs})
			must(t, err)
			if entries := log.LastIndex() - before; !slices.Equal(got.Verdicts, row.want) || entries != row.wantEntries {
				t.Errorf("the check returned %v and appended %d entries, want %v and %d", got, entries, row.want, row.wantEntries)
			}
		}
	})
}

// TestIsolatedLeaderRejectsNoPrefix asks a leader that still trusts its lease. With a wrong clock, it could have a
// successor that has created or changed the reservation.
func TestIsolatedLeaderRejectsNoPrefix(t *testing.T) {
	withLeaderOfTwoSKUs(t, func(t *testing.T, c *testCluster, leader *Node) {
		own, foreign := c.reserveOne(leader, 1, "shop:a"), c.reserveOne(leader, 2, "other:a")
		c.net.Links().Pause(string(leader.ID()), true)
		defer c.net.Links().UnblockAll()
		for seq, wantVerdict := range map[uint64]bool{own: true, foreign: false, foreign + 1: false} {
			if !leader.replica(0).group.HasReadLease() {
				t.Fatal("the leader has lost its lease, want it to outlast the checks")
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			got, err := leader.LocalRPC().CheckPrefix(ctx, shardrpc.PrefixRequest{Prefix: "shop:", Seqs: []uint64{seq}})
			cancel()
			must(t, err)
			if hasVerdict := got.Reason == shardrpc.ReasonNone; hasVerdict != wantVerdict {
				t.Errorf("the check of reservation %d returned %+v, want a verdict: %t", seq, got, wantVerdict)
			}
		}
	})
}

// TestPollHasPositionAndBarrier checks that one linearizable read returns a waitlist entry together with its position.
func TestPollHasPositionAndBarrier(t *testing.T) {
	withLeaderOfTwoSKUs(t, func(t *testing.T, c *testCluster, leader *Node) {
		c.apply(leader, 0, reserve(1, "shop:a", 100).AppendTo(nil))
		log := leader.replica(0).group
		for position := 1; position <= 2; position++ {
			join := allocator.JoinWaitlist(*reserve(1+position, "shop:a", 1))
			join.TTL = 1000
			join.Buyer, join.BuyerID = allocator.BuyerHash{byte(position)}, "buyer"
			id := c.apply(leader, 0, join.AppendTo(nil)).Reservation.ID
			before := log.LastIndex()
			got, err := leader.LocalRPC().ReadReservation(t.Context(), shardrpc.ReservationRequest{ID: id})
			must(t, err)
			if got.Reservation.WaitlistPosition != position || log.LastIndex() == before {
				t.Errorf("the poll returned %+v and appended %d entries, want position %d and a barrier", got, log.LastIndex()-before, position)
			}
		}
	})
}
