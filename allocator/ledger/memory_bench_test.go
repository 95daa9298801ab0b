package ledger

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// numMeasuredItems fills the hash indexes to about half, as one million or eight million items do.
const numMeasuredItems = 125_000

// BenchmarkMemory reports the live heap for each item in docs/operations/sizing.md. Each result is the total for one
// item, so the size of an addition, such as a reference, is the difference between two results.
func BenchmarkMemory(b *testing.B) {
	const buyerID, reference = "customer-12345678", "order-2026-12345678"
	uuid := strings.Repeat("f", 36)
	cases := []struct {
		name   string
		add    func(*testShard)
		purged bool // The retention period has ended, so only receipts remain.
	}{
		{name: "reservation", add: measuredOrder{}.reserve},
		{name: "reservation+buyer+reference", add: measuredOrder{buyerID: buyerID, reference: reference}.reserve},
		{name: "reservation+uuids", add: measuredOrder{buyerID: uuid, reference: uuid}.reserve},
		{name: "reservation+4-lines", add: measuredOrder{extraLines: 4}.reserve},
		{name: "reservation+shipment", add: measuredOrder{}.ship},
		{name: "reservation+shipment+buyer+reference", add: measuredOrder{buyerID: buyerID, reference: reference}.ship},
		{name: "reservation+shipment+uuids", add: measuredOrder{buyerID: uuid, reference: uuid}.ship},
		{name: "reservation+shipment+4-lines", add: measuredOrder{extraLines: 4}.ship},
		{name: "restock-key", add: restockOneUnit},
		{name: "order", add: measuredOrder{}.confirm, purged: true},
		{name: "order+4-lines", add: measuredOrder{extraLines: 4}.confirm, purged: true},
		{name: "order+reference", add: measuredOrder{reference: reference}.confirm, purged: true},
		{name: "order+buyer-in-capitals", add: measuredOrder{buyerID: "ANN"}.confirm, purged: true},
		{name: "order+buyer-limit", add: measuredOrder{buyerID: buyerID, limited: true}.confirm, purged: true},
		{name: "order+shipment", add: measuredOrder{}.ship, purged: true},
		{name: "order+shipment+4-lines", add: measuredOrder{extraLines: 4}.ship, purged: true},
		{name: "movement", add: restockOneUnit, purged: true},
		{name: "sku", add: createNextSKU, purged: true},
	}
	for _, item := range cases {
		b.Run(item.name, func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(measureBytesPerItem(b, item.add, item.purged), "live-B/item")
			}
		})
	}
}

// BenchmarkMemoryOfOverdueOrders reports the live heap of a shard that has sold twice allocator.MaxOverdueOrders, and shipped nothing.
func BenchmarkMemoryOfOverdueOrders(b *testing.B) {
	for _, ordersPerPage := range []int{records.RecordsPerPage, 16, 1} {
		b.Run(fmt.Sprint("orders-per-page=", ordersPerPage), func(b *testing.B) {
			for b.Loop() {
				c := newTestShard(b)
				c.mustApply(&allocator.SetReturnWindow{Window: 1})
				c.mustApply(&allocator.PutSKU{SKU: "item-0000", HasOnHand: true, OnHand: 2 * allocator.MaxOverdueOrders})
				before := liveHeapBytes()
				for i := range 2 * allocator.MaxOverdueOrders {
					if i%ordersPerPage == 0 {
						c.begin(c.LogTime() + 101)
					}
					measuredOrder{reference: "order-2026-12345678"}.confirm(c)
				}
				b.ReportMetric((liveHeapBytes()-before)/1e6, "live-MB")
				b.ReportMetric(float64(c.Stats().OverdueOrders), "orders")
			}
		})
	}
}

// measureBytesPerItem adds items to a new shard, and returns the average growth of the live heap.
func measureBytesPerItem(b *testing.B, add func(*testShard), purged bool) float64 {
	// The retention period is long enough for a page of records to fill up before it is closed.
	state := newTestState(b, Config{Shards: 1, Retention: 300})
	c := &testShard{State: state, t: b}
	c.begin(1_700_000_000_000) // The size of a stored result depends on its timestamps.
	c.mustApply(&allocator.PutSKU{SKU: "limited", HasOnHand: true, OnHand: numMeasuredItems, Policy: allocator.Policy{MaxPerBuyer: 1}})
	for _, line := range cartLines(0, 5, 0) {
		c.mustApply(&allocator.PutSKU{SKU: line.SKU, HasOnHand: true, OnHand: numMeasuredItems})
	}
	before := liveHeapBytes()
	for range numMeasuredItems {
		add(c)
		now := c.LogTime()
		if purged {
			now++ // Stock movements in the same millisecond would share an entry of the movement log.
		}
		c.begin(now) // A new batch discards the events of the previous one.
	}
	growth := liveHeapBytes() - before
	runtime.KeepAlive(c)
	return growth / numMeasuredItems
}

func liveHeapBytes() float64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// measuredOrder describes an order. Each method creates such an order, and takes it up to the step in the method's name.
type measuredOrder struct {
	extraLines int
	buyerID    string // Each order counts as that of a different buyer, whose ID looks like this one.
	reference  string
	limited    bool // The SKU has a per-buyer limit.
}

func (o measuredOrder) reserve(c *testShard) {
	cmd := &allocator.Reserve{Key: c.nextKey(), BuyerID: o.buyerID, Reference: o.reference, Lines: cartLines(0, 1+o.extraLines, 1)}
	if o.buyerID != "" {
		cmd.Buyer = allocator.BuyerHash(cmd.Key)
	}
	if o.limited {
		cmd.Lines[0].SKU = "limited"
	}
	c.mustApply(cmd)
}

func (o measuredOrder) confirm(c *testShard) {
	o.reserve(c)
	c.mustApply(&allocator.Confirm{ID: allocator.ReservationID{Seq: c.records.LastSeq()}})
}

func (o measuredOrder) ship(c *testShard) {
	o.confirm(c)
	c.mustApply(&allocator.Ship{Key: c.nextKey(), ID: allocator.ReservationID{Seq: c.records.LastSeq()}})
}

func restockOneUnit(c *testShard) {
	c.mustApply(&allocator.Restock{Key: c.nextKey(), SKU: "item-0000", Quantity: 1})
}

func createNextSKU(c *testShard) {
	name := allocator.SKU(fmt.Sprintf("product-%08d", c.stock.buckets.Len()))
	c.mustApply(&allocator.PutSKU{SKU: name, HasOnHand: true, OnHand: 30})
}
