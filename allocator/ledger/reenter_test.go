package ledger_test

import (
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/tests/harness/ledgertest"
)

// TestReenteredOrderIsReportedAsSale checks what exporters and sales reports read. A replay must report nothing.
func TestReenteredOrderIsReportedAsSale(t *testing.T) {
	s := newFixture(t)
	order := &allocator.ReenterOrder{
		Key: s.nextKey(), Buyer: allocator.BuyerHash{1}, BuyerID: "ann", Reference: "order-7",
		FirstID: allocator.ReservationID{Shard: 3, Seq: allocator.MaxSeq},
		Lines:   []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 2}},
	}
	s.mustApply(&allocator.SetSalesState{Generation: 1})
	s.begin(s.LogTime() + 1)
	s.mustApply(order)
	s.mustApply(order)

	var kinds []allocator.EventKind
	for e, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
		if r := &e.Reservation; err != nil || r.BuyerID != "ann" || r.Reference != "order-7" || !slices.Equal(r.Lines, order.Lines) {
			t.Fatalf("got the event %+v and the error %v, want the order's buyer, reference and lines", e, err)
		}
		if hasFirstID := e.FirstID == order.FirstID; hasFirstID != (e.Kind == allocator.EventConfirmed) {
			t.Errorf("the event of kind %v has the first ID %v, want %v only in the confirmation", e.Kind, e.FirstID, order.FirstID)
		}
		kinds = append(kinds, e.Kind)
	}
	if want := []allocator.EventKind{allocator.EventReserved, allocator.EventConfirmed}; !slices.Equal(kinds, want) {
		t.Errorf("got the events %v, want %v", kinds, want)
	}
	changes := slices.Collect(allocator.UnitChanges(s.EncodedEventsOfBatch()))
	if len(changes) != 1 || changes[0].Reserved != 2 || changes[0].Sold != 2 {
		t.Errorf("got the unit changes %+v, want two reserved and sold units", changes)
	}
}

// TestOldHomeShardRejectsReenteredOrder checks that two shards cannot both enter an order after a split.
func TestOldHomeShardRejectsReenteredOrder(t *testing.T) {
	s := newFixture(t)
	s.resetToSplitCluster()
	lines := []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}
	s.mustApply(&allocator.SetSalesState{Generation: 1})
	s.expectCode(&allocator.ReenterOrder{Key: ledgertest.KeyForShard(s.nextKey(), 1, 2), Lines: lines}, allocator.CodeHomeShardChanged)
	s.mustApply(&allocator.ReenterOrder{Key: ledgertest.KeyForShard(s.nextKey(), 0, 2), Lines: lines})
}

func TestReenteredOrderHasNoOptionsOfReservation(t *testing.T) {
	valid := allocator.ReenterOrder{Key: allocator.Key{1}, Lines: []allocator.Line{{SKU: "a", Quantity: 1}}}
	if err := ledger.ValidateCommand(valid.AppendTo(nil)); err != nil {
		t.Fatalf("ValidateCommand rejected an order without options: %v", err)
	}
	for name, order := range map[string]allocator.ReenterOrder{
		"a key time":       {KeyTime: 1},
		"a TTL":            {TTL: 1},
		"a purchase token": {HasPurchaseToken: true},
		"alternatives":     {HasAlternatives: true},
		"no backorder":     {NoBackorder: allocator.NewLineSet(0)},
	} {
		order.Key, order.Lines = valid.Key, valid.Lines
		if err := ledger.ValidateCommand(order.AppendTo(nil)); err == nil {
			t.Errorf("ValidateCommand accepted an order with %s, want an error", name)
		}
	}
}
