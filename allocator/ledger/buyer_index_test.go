package ledger

import (
	"errors"
	"fmt"
	"testing"

	"stockade/allocator"
)

var saleGroup = allocator.LimitGroup{'s', 'a', 'l', 'e'}

func (c *testShard) reserveFor(buyer allocator.BuyerHash, lines []allocator.Line) allocator.ReservationID {
	c.mustApply(&allocator.Reserve{Key: c.nextKey(), Buyer: buyer, BuyerID: "buyer", Lines: lines})
	return allocator.ReservationID{Seq: c.records.LastSeq()}
}

func (c *testShard) expectUnitsInSaleGroup(buyer allocator.BuyerHash, want int) {
	c.t.Helper()
	got := c.mustApply(&allocator.CountBuyerUnits{Buyer: buyer, SKU: "item-0000", LimitGroup: saleGroup}).UnitCount
	if got != allocator.Quantity(want) {
		c.t.Errorf("the buyer has %d units in the group, want %d", got, want)
	}
}

func TestCheckoutDoesNotVisitTheSKUsOfALargeGroup(t *testing.T) {
	c := newCatalogShard(t, 100, 10, allocator.Policy{MaxPerBuyer: 2, LimitGroup: saleGroup})
	members := c.stock.limitGroups[saleGroup]
	for i := range members.words {
		members.words[i].bits = 0 // A visit of the members would now find no units.
	}
	buyer := allocator.BuyerHash{1}
	c.reserveFor(buyer, cartLines(50, 52, 1))
	c.expectUnitsInSaleGroup(buyer, 2)
	c.applyExpecting(allocator.CodeBuyerLimitExceeded, &allocator.Reserve{Key: c.nextKey(), Buyer: buyer, BuyerID: "buyer", Lines: cartLines(7, 8, 1)})
}

func TestBuyerIndexIsRebuiltAndPruned(t *testing.T) {
	const inGroup = 12
	for _, skus := range []int{1, maxHashedCounters, maxHashedCounters + 1, 40} {
		t.Run(fmt.Sprint(skus), func(t *testing.T) {
			c := newCatalogShard(t, 40, 10, allocator.Policy{MaxPerBuyer: 100})
			for _, line := range cartLines(0, inGroup, 1) {
				c.mustApply(&allocator.PutSKU{SKU: line.SKU, Policy: allocator.Policy{MaxPerBuyer: 100, LimitGroup: saleGroup}})
			}
			buyer := allocator.BuyerHash{1}
			outdated := c.reserveFor(buyer, cartLines(0, 1, 5))
			c.mustApply(&allocator.ResetBuyerCounts{Key: c.nextKey(), SKU: "item-0000", LimitGroup: saleGroup})
			ids := []allocator.ReservationID{outdated}
			for i := range skus {
				ids = append(ids, c.reserveFor(buyer, cartLines(skus-1-i, skus-i, 1)))
			}
			c.expectUnitsInSaleGroup(buyer, min(skus, inGroup))
			c.restartFromSnapshot()
			c.expectUnitsInSaleGroup(buyer, min(skus, inGroup))
			for _, id := range ids {
				c.checkInvariants()
				c.mustApply(&allocator.Cancel{ID: id})
			}
			if index := &c.buyerCounters.byBuyer; index.len() != 0 || len(index.listed) != 0 {
				t.Errorf("the index has %d counters and %d lists after the cancellations, want none", index.len(), len(index.listed))
			}
		})
	}
}

func TestInvariantChecksDerivedIndexes(t *testing.T) {
	buyer := allocator.BuyerHash{1}
	for name, damage := range map[string]func(*testShard){
		"missing counter": func(c *testShard) { c.buyerCounters.removeFromIndex(3) },
		"extra counter":   func(c *testShard) { c.buyerCounters.addToIndex(3) },
		"empty list":      func(c *testShard) { c.buyerCounters.byBuyer.listed[allocator.BuyerHash{2}] = nil },
		"missing member":  func(c *testShard) { c.stock.limitGroups[saleGroup].words[0].bits-- },
		"extra group":     func(c *testShard) { c.stock.limitGroups[allocator.LimitGroup{'x'}] = c.stock.limitGroups[saleGroup] },
	} {
		c := newCatalogShard(t, 20, 10, allocator.Policy{MaxPerBuyer: 100, LimitGroup: saleGroup})
		c.reserveFor(buyer, cartLines(0, 20, 1))
		damage(c)
		if err := c.CheckInvariants(); !errors.Is(err, ErrInvariant) {
			t.Errorf("%s: CheckInvariants returned %v, want ErrInvariant", name, err)
		}
	}
}
