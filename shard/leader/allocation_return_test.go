package leader

import (
	"testing"
	"time"

	"stockade/allocator"
)

// TestAllocationMovesBackWhenDue: of 20 units that a partner had until a time 6 are sold at one shard, 4 are held at another, and the rest
// is for sale all over. At that time the rest goes back, and what was held follows when the buyer lets it go. Units that may be
// sold before they are there make no difference.
func TestAllocationMovesBackWhenDue(t *testing.T) {
	for _, backorderLimit := range []allocator.Quantity{0, 5} {
		testAllocationMovesBack(t, backorderLimit)
	}
}

func testAllocationMovesBack(t *testing.T, backorderLimit allocator.Quantity) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		lamp, partner := skuAnchoredAt(0, 3, "lamp"), skuAnchoredAt(1, 3, "partner")
		c.createSKU(t, lamp, 100)
		c.createSKU(t, partner, 0)
		c.shards[1].proposeAndWait(t, &allocator.PutSKU{SKU: partner, Policy: allocator.Policy{BackorderLimit: backorderLimit, MaxTTL: allocator.MaxTTL}}, time.Minute)
		until := c.shards[0].Now() + 60*60*1000
		move := allocator.MoveStock{Key: allocator.Key{9}, SKU: lamp, To: partner, Policy: c.shards[1].report(partner).Policy, Quantity: 20, BackAt: until / 1000 * 1000}
		for range 2 {
			if res, _ := c.shards[0].proposeAndWait(t, &move, time.Minute); res.Code != allocator.CodeOK {
				t.Fatal(res.Code)
			}
		}
		check := func(when string, lamps, partners allocator.Quantity) {
			t.Helper()
			a, _, _ := c.totalLevels(lamp)
			b, _, _ := c.totalLevels(partner)
			if a != lamps || b != partners+backorderLimit || !c.balance(t, lamp).Balanced || !c.balance(t, partner).Balanced {
				t.Errorf("%s: %d lamps and %d of the partner's are for sale, want %d and %d", when, a, b, lamps, partners)
			}
		}
		sold, _ := c.shards[2].proposeAndWait(t, newReserve(1, partner, 6), time.Minute)
		c.shards[2].proposeAndWait(t, &allocator.Confirm{ID: sold.Reservation.ID}, time.Minute)
		hold := newReserve(2, partner, 4)
		hold.TTL = 2 * 60 * 60 * 1000
		held, _ := c.shards[0].proposeAndWait(t, hold, time.Minute)
		<-time.After(59 * time.Minute)
		check("before", 80, 10)
		<-time.After(2 * time.Minute)
		check("after", 90, 0)
		before, barriers := c.appliedCommands(), c.barriers
		<-time.After(10 * time.Minute)
		if more := c.appliedCommands() - before; more > 0 || c.barriers > barriers {
			t.Errorf("while buyers hold the rest %d commands and %d barriers were applied", more, c.barriers-barriers)
		}
		c.shards[0].proposeAndWait(t, &allocator.Cancel{ID: held.Reservation.ID}, time.Minute)
		<-time.After(time.Minute)
		check("at last", 94, 0)
		if rest := c.shards[1].report(partner).Loans; len(rest) > 0 {
			t.Errorf("%+v is still to go back", rest)
		}
	})
}
