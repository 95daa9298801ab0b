package leader

import (
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/suite"
)

// TestAllocationMovesBackWhenDue allocates 20 units to a partner SKU. Six are sold in one shard, four are reserved
// in another, and the rest is available. When the allocation is due, the available units must move back. The
// reserved units must follow after their cancellation. A backorder limit must make no difference.
func TestAllocationMovesBackWhenDue(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, backorderLimit := range []allocator.Quantity{0, 5} {
		testAllocationMovesBack(t, backorderLimit)
	}
}

func testAllocationMovesBack(t *testing.T, backorderLimit allocator.Quantity) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		lamp, partner := skuAnchoredAt(0, 3, "lamp"), skuAnchoredAt(1, 3, "partner")
		c.createSKU(t, lamp, 100)
		c.createSKU(t, partner, 0)
		policy := allocator.Policy{BackorderLimit: backorderLimit, MaxTTL: allocator.MaxTTL}
		c.shards[1].proposeAndWait(t, &allocator.PutSKU{SKU: partner, Policy: policy}, time.Minute)
		until := c.shards[0].Now() + 60*60*1000
		move := allocator.MoveStock{
			Key:      allocator.Key{9},
			SKU:      lamp,
			To:       partner,
			Policy:   c.shards[1].report(partner).Policy,
			Quantity: 20,
			BackAt:   until / 1000 * 1000,
		}
		for range 2 {
			if res, _ := c.shards[0].proposeAndWait(t, &move, time.Minute); res.Code != allocator.CodeOK {
				t.Fatalf("the move returned %v, want success", res.Code)
			}
		}
		check := func(when string, lamps, partners allocator.Quantity) {
			t.Helper()
			a, _, _ := c.totalLevels(lamp)
			b, _, _ := c.totalLevels(partner)
			if a != lamps || b != partners+backorderLimit || !c.balance(t, lamp).Balanced || !c.balance(t, partner).Balanced {
				t.Errorf("%s: %d lamps and %d partner units are available, want %d and %d plus the backorder limit, and balanced stock",
					when, a, b, lamps, partners)
			}
		}
		sold, _ := c.shards[2].proposeAndWait(t, newReserve(1, partner, 6), time.Minute)
		c.shards[2].proposeAndWait(t, &allocator.Confirm{ID: sold.Reservation.ID}, time.Minute)
		hold := newReserve(2, partner, 4)
		hold.TTL = 2 * 60 * 60 * 1000
		held, _ := c.shards[0].proposeAndWait(t, hold, time.Minute)
		<-time.After(59 * time.Minute)
		check("before the allocation is due", 80, 10)
		<-time.After(2 * time.Minute)
		check("after the allocation is due", 90, 0)
		before, barriers := c.appliedCommands(), c.barriers
		<-time.After(10 * time.Minute)
		if more := c.appliedCommands() - before; more > 0 || c.barriers > barriers {
			t.Errorf("while the remaining units were reserved, got %d commands and %d barriers, want none", more, c.barriers-barriers)
		}
		c.shards[0].proposeAndWait(t, &allocator.Cancel{ID: held.Reservation.ID}, time.Minute)
		<-time.After(time.Minute)
		check("after the cancellation", 94, 0)
		if rest := c.shards[1].report(partner).ReceivedAllocations; len(rest) > 0 {
			t.Errorf("the remaining allocations are %+v, want none", rest)
		}
	})
}
