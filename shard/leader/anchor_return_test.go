package leader

import (
	"testing"
	"time"

	"stockade/allocator"
)

// createWithBackorders creates a SKU at shard 0 and puts every shard on the newest rules.
func createWithBackorders(t *testing.T, c *simCluster, onHand, limit allocator.Quantity) allocator.SKU {
	t.Helper()
	sku := skuAnchoredAt(0, len(c.shards), "lamp")
	create := &allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: onHand, Policy: allocator.Policy{BackorderLimit: limit}}
	c.shards[0].proposeAndWait(t, create, time.Minute)
	return sku
}

func expectInStock(t *testing.T, res allocator.Result) {
	t.Helper()
	if res.Code != allocator.CodeOK || len(res.Reservation.Backordered) > 0 {
		t.Errorf("expected a reservation of units in stock, got %v with backordered units %v", res.Code, res.Reservation.Backordered)
	}
}

// A shard that was granted more than it needed would keep units that another shard then reports as backordered.
func TestNoSurplusOfSKUWithBackorderLimit(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := createWithBackorders(t, c, 2000, 1000)
		c.shards[1].proposeAndWait(t, newReserve(1, sku, 1), time.Minute)

		res, _ := c.shards[2].proposeAndWait(t, newReserve(2, sku, 1999), time.Minute)
		expectInStock(t, res)
	})
}

// The units that a shard pulled for a rejected cart go back to the anchor, although they are many and in demand.
func TestUnusedUnitsOfSKUWithBackorderLimitGoBack(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := createWithBackorders(t, c, 100, 100)
		scarce := skuAnchoredAt(0, 3, "shade")
		c.createSKU(t, scarce, 0)
		cart := newReserve(1, sku, 80)
		cart.Lines = append(cart.Lines, allocator.Line{SKU: scarce, Quantity: 1})
		if res, _ := c.shards[1].proposeAndWait(t, cart, time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Fatalf("expected the cart to be rejected, got %v", res.Code)
		}
		<-time.After(3 * anchorReturnScanInterval)

		res, _ := c.shards[2].proposeAndWait(t, newReserve(2, sku, 100), time.Minute)
		expectInStock(t, res)
	})
}

// A request that waits for more units than exist must not keep the ones it pulled. The anchor would consider the
// SKU sold out, and keep the next restock for the waitlist.
func TestWaitingRequestKeepsNoUnitsFromAnchor(t *testing.T) {
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := createWithBackorders(t, c, 1, 0)
		entry := newReserve(1, sku, 5)
		entry.Buyer, entry.TTL = allocator.BuyerHash{1}, 600_000
		c.shards[0].proposeAndWait(t, (*allocator.JoinWaitlist)(entry), time.Minute)
		waiting := c.shards[1].propose(newReserve(2, sku, 2), time.Minute, 30*time.Second)
		<-time.After(time.Second)

		before := c.appliedCommands()
		<-time.After(5 * time.Second)
		if commands := c.appliedCommands() - before; commands != 0 {
			t.Errorf("expected the unit to stay at the anchor while the request waits, but %d commands were applied", commands)
		}

		c.shards[0].proposeAndWait(t, &allocator.Restock{SKU: sku, Quantity: 1}, time.Minute)
		if code := allocator.ResultCode((<-waiting).Result); code != allocator.CodeOK {
			t.Errorf("expected the waiting request to get both units, got %v", code)
		}
	})
}
