package leader

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// runWithOneAndThreeShards runs f in two clusters. In the larger one, home is not the anchor of sku.
func runWithOneAndThreeShards(t *testing.T, sku allocator.SKU, f func(t *testing.T, c *simCluster, home *simShard)) {
	t.Helper()
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
				f(t, c, c.shards[(int(c.anchorOf(sku).shard)+1)%shards])
			})
		})
	}
}

// expectCode proposes a command, and fails the test unless the result has the given code.
func (s *simShard) expectCode(t *testing.T, cmd allocator.Command, want allocator.Code) allocator.Result {
	t.Helper()
	result := decodeApplied(t, <-s.propose(cmd, shardrpc.DefaultTimeout, 0))
	if result.Code != want {
		t.Fatalf("%T returned %v for %q, want %v", cmd, result.Code, result.SKU, want)
	}
	return result
}

func (c *simCluster) createBundle(t *testing.T, sku allocator.SKU, saleEnds allocator.Millis) {
	t.Helper()
	put := &allocator.PutSKU{Key: allocator.Key{3}, SKU: sku, Policy: allocator.Policy{IsBundle: true, SaleEnds: saleEnds}}
	c.anchorOf(sku).expectCode(t, put, allocator.CodeOK)
}

// newBundleReserve returns a reservation of one mug, which was expanded from the bundle "set".
func newBundleReserve(n int) *allocator.Reserve {
	cart := newReserve(n, "mug", 1)
	cart.Bundles = []allocator.Line{{SKU: "set", Quantity: 1}}
	return cart
}

func TestBundleIsCheckedButNeverShort(t *testing.T) {
	runWithOneAndThreeShards(t, "set", func(t *testing.T, c *simCluster, home *simShard) {
		c.createSKU(t, "mug", 1)
		if result := home.expectCode(t, newBundleReserve(1), allocator.CodeSKUNotFound); result.SKU != "set" {
			t.Errorf("the rejection names %q, want the nonexistent bundle", result.SKU)
		}
		c.createBundle(t, "set", 0)
		<-time.After(absentCacheTTL)
		home.expectCode(t, newBundleReserve(2), allocator.CodeOK)
		result := home.expectCode(t, newBundleReserve(3), allocator.CodeInsufficientStock)
		if result.SKU != "mug" || len(result.Shortages) > 1 {
			t.Errorf("the rejection names %q and the shortages %v, want only the mug", result.SKU, result.Shortages)
		}
	})
}

func TestChangeThatTakesNoUnitsGetsThePolicyOfItsBundle(t *testing.T) {
	runWithOneAndThreeShards(t, "set", func(t *testing.T, c *simCluster, home *simShard) {
		c.createSKU(t, "mug", 1)
		c.createBundle(t, "set", 0)
		id := home.expectCode(t, newReserve(1, "mug", 1), allocator.CodeOK).Reservation.ID
		cart := newBundleReserve(2)
		change := &allocator.Change{Key: cart.Key, ID: id, Lines: cart.Lines, Bundles: cart.Bundles}
		home.expectCode(t, change, allocator.CodeOK)
	})
}

func TestLongWaitEndsWithTheSaleOfItsBundle(t *testing.T) {
	const saleLasts = 3 * time.Second
	for _, want := range []allocator.Code{allocator.CodeSKUPaused, allocator.CodeSaleNotOpen} {
		t.Run(want.String(), func(t *testing.T) {
			runWithOneAndThreeShards(t, "set", func(t *testing.T, c *simCluster, home *simShard) {
				began := time.Now()
				c.createSKU(t, "mug", 0)
				c.createBundle(t, "set", home.Now()+allocator.Millis(saleLasts.Milliseconds()))
				response := home.propose(newBundleReserve(1), time.Hour, time.Minute)
				<-time.After(time.Second)
				if _, waiting := home.frontend.BucketAndQueueLen("set"); waiting != 0 {
					t.Errorf("%d requests wait for units of the bundle, want 0", waiting)
				}
				if want == allocator.CodeSKUPaused {
					c.anchorOf("set").expectCode(t, &allocator.SetPaused{SKU: "set", Paused: true}, allocator.CodeOK)
				}
				result := decodeApplied(t, <-response)
				if took := time.Since(began); result.Code != want || result.SKU != "set" || took > saleLasts+time.Second {
					t.Errorf("the request returned %v for %q after %v, want %v for the bundle at once",
						result.Code, result.SKU, took, want)
				}
			})
		})
	}
}

func TestUntrackedSKUIsNeverShort(t *testing.T) {
	runWithOneAndThreeShards(t, "postage", func(t *testing.T, c *simCluster, home *simShard) {
		put := &allocator.PutSKU{Key: allocator.Key{3}, SKU: "postage", Policy: allocator.Policy{Untracked: true}}
		c.anchorOf("postage").expectCode(t, put, allocator.CodeOK)
		c.createSKU(t, "mug", 0)
		newCart := func(n int) *allocator.Reserve {
			cart := newReserve(n, "mug", 1)
			cart.Lines = append(cart.Lines, allocator.Line{SKU: "postage", Quantity: 5})
			return cart
		}
		result := home.expectCode(t, newCart(1), allocator.CodeInsufficientStock)
		if len(result.Shortages) != 1 || result.SKU != "mug" {
			t.Errorf("the rejection lists the shortages %v, want only the mug", result.Shortages)
		}

		waiting := home.propose(newCart(2), time.Hour, time.Minute)
		<-time.After(time.Second)
		home.expectCode(t, newReserve(3, "postage", 1000), allocator.CodeOK)
		c.anchorOf("mug").expectCode(t, &allocator.Restock{Key: allocator.Key{4}, SKU: "mug", Quantity: 1}, allocator.CodeOK)
		if result := decodeApplied(t, <-waiting); result.Code != allocator.CodeOK {
			t.Errorf("the waiting cart returned %v after a restock, want success", result.Code)
		}
		<-time.After(5 * time.Second) // Let any distribution happen.
		for _, s := range c.shards {
			if bucket := s.report("postage"); bucket.UnitsFromOtherShards() != 0 {
				t.Errorf("shard %d received %d untracked units, want 0", s.shard, bucket.UnitsFromOtherShards())
			}
		}
	})
}

// TestLossTakesTheUnitsOfAllShards has 30 units, of which 4 are reserved. Only a loss of more than 26 is a shortfall.
func TestLossTakesTheUnitsOfAllShards(t *testing.T) {
	for loss, wantShortfall := range map[allocator.Quantity]allocator.Quantity{26: 0, 29: 3} {
		t.Run(fmt.Sprint("loss of ", loss), func(t *testing.T) {
			runWithOneAndThreeShards(t, "vase", func(t *testing.T, c *simCluster, home *simShard) {
				c.createSKU(t, "vase", 30)
				home.expectCode(t, newReserve(1, "vase", 4), allocator.CodeOK)
				<-time.After(5 * time.Second) // Let the anchor distribute the stock.
				anchor := c.anchorOf("vase")
				adjust := &allocator.Adjust{Key: allocator.Key{3}, SKU: "vase", Delta: -loss, AllowNegative: true}
				anchor.expectCode(t, adjust, allocator.CodeOK)
				<-time.After(time.Second)
				available, _, inTransit := c.totalLevels("vase")
				if bucket := anchor.report("vase"); available+inTransit != 0 || bucket.Shortfall() != wantShortfall {
					t.Errorf("%d units are left with a shortfall of %d, want 0 and %d",
						available+inTransit, bucket.Shortfall(), wantShortfall)
				}
			})
		})
	}
}
