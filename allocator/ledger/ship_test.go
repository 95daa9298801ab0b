package ledger

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

func (c *testShard) nextKey() (key allocator.Key) {
	c.keys++
	binary.BigEndian.PutUint64(key[:], c.keys)
	return key
}

// sellOne reserves and confirms one unit of a SKU.
func (c *testShard) sellOne(sku allocator.SKU) allocator.ReservationID {
	c.t.Helper()
	id := c.mustApply(&allocator.Reserve{Key: c.nextKey(), Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}).Reservation.ID
	c.mustApply(&allocator.Confirm{ID: id})
	return id
}

// TestShipSoldIgnoresOtherSKUs ships 1,000 SKUs, as one round of a bulk change does, after another SKU has sold
// many units. Each SKU has one sale before the cutoff and one after it. The later sale is ordinary, a pre-order, or
// an exchange.
func TestShipSoldIgnoresOtherSKUs(t *testing.T) {
	t.Parallel()
	const skus, otherSales, cutoff = 1000, 20 * records.RecordsPerPage, 1010
	name := func(i int) allocator.SKU { return allocator.SKU(fmt.Sprint("sku-", i)) }
	for _, stored := range []string{"records", "receipts", "snapshot"} {
		c := newTestShard(t)
		earlier := make([]allocator.ReservationID, skus)
		for i := range skus {
			c.mustApply(&allocator.PutSKU{SKU: name(i), HasOnHand: true, OnHand: 1, Policy: allocator.Policy{BackorderLimit: 5}})
			c.sellOne(name(i))
			earlier[i] = c.sellOne("cart")
		}
		c.begin(cutoff)
		for i := range skus {
			switch restock := (&allocator.Restock{Key: c.nextKey(), SKU: name(i), Quantity: 1}); i % 3 {
			case 0:
				c.mustApply(restock)
				c.sellOne(name(i))
			case 1:
				c.sellOne(name(i))
			case 2:
				c.mustApply(restock)
				c.mustApply(&allocator.Exchange{Key: c.nextKey(), ID: earlier[i], Lines: []allocator.Line{{SKU: name(i), Quantity: 1}}})
			}
		}
		for range otherSales {
			c.sellOne("a")
		}
		for i := allocator.Millis(0); stored != "records" && i < 3; i++ {
			c.begin(5000 + i)
		}
		if stored == "snapshot" {
			restored, err := Restore(bytes.NewReader(c.snapshotBytes(c.Freeze())))
			if err != nil {
				t.Fatal(err)
			}
			c.State = restored
		}

		// The first round visits two sales per SKU. The second one no longer visits the shipped sale.
		for round, want := range []uint64{2 * skus, skus} {
			visited := c.records.SalesIndexEntriesVisited()
			for i := range skus {
				c.mustApply(&allocator.ShipSoldBefore{SKU: name(i), Before: cutoff})
				if got := c.FullBucketReport(name(i)); got.Shipped != 1 || got.Committed != 1 {
					t.Fatalf("%s: %s has %d shipped and %d committed units, want 1 of each", stored, name(i), got.Shipped, got.Committed)
				}
			}
			if got := c.records.SalesIndexEntriesVisited() - visited; got != want {
				t.Errorf("%s: round %d visited %d sales, want %d", stored, round+1, got, want)
			}
		}
		c.checkInvariants()
	}
}

// TestSalesIndexDropsPurgedSales checks that the index stays small for a SKU that is never shipped by time, even
// while a pre-order keeps the oldest receipt.
func TestSalesIndexDropsPurgedSales(t *testing.T) {
	t.Parallel()
	c := newTestShard(t)
	c.mustApply(&allocator.SetReturnWindow{Window: 2000})
	c.mustApply(&allocator.PutSKU{SKU: "preordered", HasOnHand: true, Policy: allocator.Policy{BackorderLimit: 1}})
	lines := []allocator.Line{{SKU: "a", Quantity: 1}, {SKU: "preordered", Quantity: 1}}
	c.mustApply(&allocator.Confirm{ID: c.mustApply(&allocator.Reserve{Key: c.nextKey(), Lines: lines}).Reservation.ID})
	for range 50 {
		for range records.RecordsPerPage {
			c.mustApply(&allocator.Ship{ID: c.sellOne("a")})
		}
		c.begin(c.LogTime() + 1000)
	}
	c.mustApply(&allocator.ShipSoldBefore{SKU: "a", Before: c.LogTime()})
	stats := c.Stats()
	if got, most := c.records.SalesIndexEntriesVisited(), uint64(stats.Records+stats.Receipts+records.RecordsPerPage); got > most {
		t.Errorf("the index had %d entries, want at most %d", got, most)
	}
	if got := c.FullBucketReport("a").Committed; got != 1 {
		t.Errorf("%d units are committed, want only the unit of the pre-order", got)
	}
	c.checkInvariants()
}

// TestShipSoldWithFutureCutoff checks that a cutoff in the future does not apply to later sales.
func TestShipSoldWithFutureCutoff(t *testing.T) {
	t.Parallel()
	c := newTestShard(t)
	c.sellOne("a")
	c.begin(c.LogTime() + 1)
	c.mustApply(&allocator.ShipSoldBefore{SKU: "a", Before: c.LogTime() + 60_000})
	later := c.sellOne("a")
	c.begin(c.LogTime() + 120_000)
	if got := c.FullBucketReport("a"); got.Shipped != 1 || got.Committed != 1 {
		t.Errorf("%d units are shipped and %d committed, want 1 of each", got.Shipped, got.Committed)
	}
	if c.mustApply(&allocator.Ship{ID: later}).Replayed {
		t.Error("the later sale was already marked as shipped")
	}
	c.checkInvariants()
}
