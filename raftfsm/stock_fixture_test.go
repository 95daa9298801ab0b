package raftfsm

import (
	"bytes"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
)

// skuAnchoredAt extends a name until the given one of two shards anchors it.
func skuAnchoredAt(shard allocator.ShardID, name allocator.SKU) allocator.SKU {
	for allocator.AnchorShard(name, 2) != shard {
		name += "x"
	}
	return name
}

// TestDatedStockFixtures reads snapshots with the parts that exist since format 13: the kind of each creation, the departure
// log, the mark of a shard that ships orders, and a dated move in an outbox.
func TestDatedStockFixtures(t *testing.T) {
	counted, stocked := skuAnchoredAt(0, "counted"), skuAnchoredAt(0, "stocked")
	empty, remote := skuAnchoredAt(0, "empty"), skuAnchoredAt(1, "remote")
	created, shipped := millis(testEpoch), millis(testEpoch)+5000
	sale := allocator.ReservationID{Seq: 1}
	write := func() []byte {
		m := newTestFSM(t, func(c *FSMConfig) { c.Ledger.Shards, c.Ledger.InUse = 2, 2 })
		m.Apply(commandLog(1, 1, created,
			(&allocator.PutSKU{SKU: counted, HasOnHand: true, OnHand: 9, CountedAt: created - 2000}).AppendTo(nil),
			(&allocator.PutSKU{SKU: stocked, HasOnHand: true, OnHand: 9}).AppendTo(nil),
			(&allocator.PutSKU{SKU: empty, HasOnHand: true}).AppendTo(nil),
			(&allocator.Reserve{Key: testKey(1), Lines: []allocator.Line{{SKU: counted, Quantity: 3}}}).AppendTo(nil),
			(&allocator.Confirm{ID: sale}).AppendTo(nil)))
		m.Apply(commandLog(2, 1, shipped,
			(&allocator.Ship{ID: sale}).AppendTo(nil),
			(&allocator.MoveStock{Key: testKey(2), SKU: stocked, To: remote, Quantity: 2, At: created - 1000}).AppendTo(nil)))
		m.requireHealthy(t)
		return snapshotOf(t, m)
	}
	formattest.ForEachVersionFixture(t, "dated-stock", write, func(t *testing.T, _ format.Version, b []byte) {
		_, state, err := ReadSnapshot(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		for sku, want := range map[allocator.SKU][2]allocator.Millis{counted: {created - 2000, 0}, stocked: {0, created}, empty: {}} {
			r := state.BriefBucketReport(sku)
			if got := [...]allocator.Millis{r.Counts.TimedAt, r.InitialStockAt}; got != want || !r.IsAnchor || !r.ShipsOrders {
				t.Errorf("the report of %s is %+v, want the times %d of its count and its initial stock, and shipped orders", sku, r, want)
			}
		}
		departed := state.UnitsDepartedSince([]allocator.SKU{counted, counted, counted}, []allocator.Millis{created, shipped - 1, shipped})
		if want := []allocator.Quantity{0, 3, 0}; !slices.Equal(departed, want) {
			t.Errorf("the units that departed after the sale, before the shipment and after it are %d, want %d", departed, want)
		}
		move := allocator.Message{
			Kind: allocator.MessageStockMovedAt, SKU: remote, Quantity: 2, SourceSKU: stocked, ReservationSeqOrTime: uint64(created - 1000),
		}
		if messages, _ := state.OutboxMessages(1, 0, 2); !slices.Equal(messages, []allocator.Message{move}) {
			t.Errorf("the outbox has %+v, want %+v", messages, move)
		}
	})
}
