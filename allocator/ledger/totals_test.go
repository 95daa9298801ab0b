package ledger_test

import (
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

// cycleUnits is the largest quantity that leaves one unit of a full line unshipped, which an exchange requires.
const cycleUnits = allocator.MaxQuantity - 1

// largeOrder is a sale of allocator.MaxQuantity units of an untracked SKU.
type largeOrder struct {
	*shardFixture
	id    allocator.ReservationID
	lines []allocator.Line // The cycleUnits of the SKU.
}

func newLargeOrder(t *testing.T, v format.Version) *largeOrder {
	s := newFixtureInFormat(t, v)
	sku := s.createSKU("stamp", 0, allocator.Policy{Untracked: true})
	return &largeOrder{s, s.sell(sku, allocator.MaxQuantity, 0), []allocator.Line{{SKU: sku, Quantity: cycleUnits}}}
}

func (o *largeOrder) ship() allocator.Command {
	return &allocator.Ship{Key: o.nextKey(), ID: o.id, Lines: o.lines}
}

func (o *largeOrder) returnFrom(source allocator.ReturnSource) allocator.Command {
	return &allocator.Return{Key: o.nextKey(), ID: o.id, Lines: o.lines, AllowPurged: true, From: source}
}

func (o *largeOrder) add(units allocator.Quantity) allocator.Command {
	return &allocator.Exchange{Key: o.nextKey(), ID: o.id, Lines: []allocator.Line{{SKU: o.lines[0].SKU, Quantity: units}}}
}

// shipAndReplace ships cycleUnits, takes them back and adds them again, a number of times.
func (o *largeOrder) shipAndReplace(times int) {
	for range times {
		o.mustApply(o.ship())
		o.mustApply(o.returnFrom(allocator.FromShipped))
		o.mustApply(o.add(cycleUnits))
	}
}

func TestExchangeLimitsUnitsEverSold(t *testing.T) {
	for _, purged := range []bool{false, true} {
		t.Run(fmt.Sprint("purged ", purged), func(t *testing.T) {
			o := newLargeOrder(t, format.Newest)
			if purged {
				o.purgeAllRecords()
			}
			o.shipAndReplace(3)
			o.mustApply(o.returnFrom(allocator.FromUnshipped))
			const room = allocator.MaxUnitsEverSold - 4*cycleUnits - 1
			o.expectCode(o.add(room+1), allocator.CodeExchangeExceedsCartLimits)
			o.mustApply(o.add(room))
			got := o.mustApply(&allocator.Return{Key: o.nextKey(), ID: o.id}).Reservation.Returned
			if len(got) != 1 || got[0].Quantity != allocator.MaxUnitsEverSold {
				t.Errorf("the returned units are %v, want %d", got, allocator.MaxUnitsEverSold)
			}
			o.restart()
		})
	}
}

func TestWrappedReturnedTotalIsRestored(t *testing.T) {
	o := newLargeOrder(t, format.Version6)
	o.shipAndReplace(1)
	for range 4 {
		o.mustApply(o.returnFrom(allocator.FromUnshipped))
		o.mustApply(o.add(cycleUnits))
	}
	o.restart()
	const want = 5*cycleUnits - 1<<32
	if r, _ := o.ReservationFromRecord(o.id); len(r.Returned) != 1 || r.Returned[0].Quantity != want {
		t.Errorf("the returned units are %v, want the wrapped total of %d", r.Returned, want)
	}
}

func TestWrappedShippedTotalIsRestored(t *testing.T) {
	o := newLargeOrder(t, format.Version6)
	o.shipAndReplace(4)
	o.mustApply(o.ship())
	o.restart()

	// The release with format 6 rejected this return, and its log must keep that result.
	rejected := o.expectCode(o.returnFrom(allocator.FromShipped), allocator.CodeLinesExceedReservation)
	if want := allocator.Quantity(cycleUnits - 1<<32); rejected.Available != want {
		t.Errorf("the rejection reports %d returnable units, want %d", rejected.Available, want)
	}
	// This shipment stopped all replicas of that release.
	o.expectCode(o.ship(), allocator.CodeLinesExceedReservation)

	ledgertest.Upgrade(t, o.State, format.Newest)
	o.mustApply(o.returnFrom(allocator.FromShipped))
	o.restart()
}

// TestExchangeOfWrappedLineKeepsItsResult adds a unit to an order that has shipped completely. The release with format 6
// accepted that exchange if the shipped total had wrapped around, and its log must keep that result.
func TestExchangeOfWrappedLineKeepsItsResult(t *testing.T) {
	o := newLargeOrder(t, format.Version6)
	o.shipAndReplace(4)
	o.mustApply(&allocator.Ship{ID: o.id})
	added := []allocator.Line{{SKU: o.createSKU("nut", 1, unrestrictedPolicy()), Quantity: 1}}
	o.mustApply(&allocator.Exchange{Key: o.nextKey(), ID: o.id, Lines: added})
	o.restart()
}

func TestExhaustedSKUOnlyCompletesItsOrders(t *testing.T) {
	const limit = allocator.MaxSKUTotal / 2 // The fixture has two shards.
	s := newFixtureInFormat(t, format.Version6)
	sku, other := s.createSKU("bolt", 10, unrestrictedPolicy()), s.createSKU("nut", 10, unrestrictedPolicy())
	s.AddPastSales(sku, limit-10)
	open := s.reserveUnits(sku, 2, 0) // The rules of format 6 have no limit.
	ledgertest.Upgrade(t, s.State, format.Newest)

	for _, cmd := range []allocator.Command{
		&allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: sku, Quantity: 1}}},
		&allocator.Change{Key: s.nextKey(), ID: open, Lines: []allocator.Line{{SKU: sku, Quantity: 3}}},
		&allocator.Restock{SKU: sku, Quantity: 1},
		&allocator.Adjust{SKU: sku, Delta: -1},
		&allocator.InventoryCount{SKU: sku, Counted: 9, At: s.LogTime()},
		&allocator.MoveStock{SKU: sku, To: other, Quantity: 1},
		&allocator.MoveStock{SKU: other, To: sku, Quantity: 1},
	} {
		s.expectCode(cmd, allocator.CodeQuantityLimitExceeded)
	}
	s.mustApply(&allocator.SetSalesState{Generation: 1})
	s.expectCode(&allocator.ReenterOrder{Key: s.nextKey(), Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}, allocator.CodeQuantityLimitExceeded)
	s.mustApply(&allocator.SetSalesState{Generation: 2})
	s.mustApply(&allocator.Confirm{ID: open})
	s.mustApply(&allocator.Ship{ID: open})
	s.mustApply(&allocator.Return{Key: s.nextKey(), ID: open, AllowPurged: true, From: allocator.FromShipped})
	s.mustApply(&allocator.SetPaused{SKU: sku, Paused: true})
	s.mustApply(&allocator.DeleteSKU{SKU: sku})
	s.reserveUnits(s.createSKU("bolt", 10, unrestrictedPolicy()), 1, 0)
}

// TestLargeBookInventoryIsReported raises the book inventory above 2^50. MaxOnHand does not prevent that, because a
// count can remove the units again.
func TestLargeBookInventoryIsReported(t *testing.T) {
	suite.Require(t, suite.Full) // It applies a million commands.
	const adjustments = 1<<50/allocator.MaxQuantity + 1
	s := newFixture(t)
	sku := s.createSKU("bolt", 0, unrestrictedPolicy())
	count := &allocator.InventoryCount{SKU: sku, At: s.LogTime()}
	s.mustApply(count)
	alreadyCounted := (&allocator.Adjust{SKU: sku, Delta: allocator.MaxQuantity, At: 1}).AppendTo(nil)
	var result []byte
	for range adjustments {
		err := s.BeginBatch(s.LogTime())
		if err == nil {
			result, err = s.Apply(alreadyCounted, result[:0])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if got := s.mustApply(count).Stock.Booked; got != adjustments*allocator.MaxQuantity {
		t.Errorf("the book inventory is %d, want %d", got, adjustments*allocator.MaxQuantity)
	}
	for _, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
		if err != nil {
			t.Errorf("decoding the events returned %v, want no error", err)
		}
	}
}

// TestSurplusAboveMaxOnHandReachesAnchor gives a shard more units than one message can carry, as returns can.
func TestSurplusAboveMaxOnHandReachesAnchor(t *testing.T) {
	s := newFixture(t)
	sku := skuAnchoredAt("bolt", 1)
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{
		{Kind: allocator.MessageUnits, SKU: sku, Quantity: allocator.MaxOnHand, Policy: allocator.Policy{Version: 1}},
		{Kind: allocator.MessageUnits, SKU: sku, Quantity: 7, Policy: allocator.Policy{Version: 1}},
		{Kind: allocator.MessagePolicy, SKU: sku, Policy: allocator.Policy{Version: 2, BackorderLimit: 1}},
	}})
	messages, first := s.OutboxMessages(1, 0, allocator.MaxMessagesPerTransfer)
	delivery := allocator.TransferIn{FirstSeq: first, Messages: messages}
	if _, err := allocator.DecodeCommand(delivery.AppendTo(nil)); err != nil || s.Available(sku) != 0 {
		t.Errorf("decoding the messages returned %v, and %d units stayed, want no error and no units", err, s.Available(sku))
	}
}

// TestLeaderCanReportAnyStock checks the commands in which a leader states the units of all shards.
func TestLeaderCanReportAnyStock(t *testing.T) {
	const units = 3 * allocator.MaxOnHand
	for _, cmd := range []allocator.Command{
		&allocator.ReportStockLevel{SKU: "bolt", Unsold: units},
		&allocator.InventoryCount{SKU: "bolt", ClusterAvailable: allocator.ClusterAvailable{SKU: "bolt", Units: units}},
	} {
		if _, err := allocator.DecodeCommand(cmd.AppendTo(nil)); err != nil {
			t.Errorf("decoding %T returned %v, want no error", cmd, err)
		}
	}
}
