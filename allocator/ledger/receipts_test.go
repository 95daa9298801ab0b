package ledger_test

import (
	"bytes"
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
)

const fixtureReturnWindow = 60_000

// sell reserves and confirms units of a SKU for a buyer.
func (s *shardFixture) sell(sku allocator.SKU, qty allocator.Quantity, buyer byte) allocator.ReservationID {
	s.Helper()
	id := s.reserveUnits(sku, qty, buyer)
	s.mustApply(&allocator.Confirm{ID: id})
	return id
}

// purgeRecords fills the current page and lets the retention period pass, so that the existing records are purged.
func (s *shardFixture) purgeRecords() {
	s.Helper()
	filler := skuAnchoredAt("filler", 0)
	s.apply(&allocator.PutSKU{SKU: filler, HasOnHand: true, Policy: unrestrictedPolicy()})
	for range 256 {
		s.mustApply(&allocator.Restock{Key: s.nextKey(), SKU: filler, Quantity: 1})
	}
	s.advanceTime(fixtureRetention+10, 10)
}

func (s *shardFixture) returnCommand(id allocator.ReservationID, lines ...allocator.Line) *allocator.Return {
	return &allocator.Return{Key: s.nextKey(), ID: id, Lines: lines, AllowPurged: true}
}

// TestRefundTwice returns the same units with two keys after the records are purged. The second return must not
// take the units of other buyers.
func TestRefundTwice(t *testing.T) {
	for _, v := range []format.Version{format.Version4, format.Newest} {
		t.Run(fmt.Sprint("format ", v), func(t *testing.T) { checkRefundTwice(t, v) })
	}
}

func checkRefundTwice(t *testing.T, v format.Version) {
	s := newFixtureInFormat(t, v)
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 2
	a := s.createSKU("a", 6, p)
	s.mustApply(&allocator.SetReturnWindow{Window: fixtureReturnWindow})
	mine, theirs, others := s.sell(a, 2, 1), s.sell(a, 2, 2), s.sell(a, 2, 3)
	s.purgeRecords()
	two := allocator.Line{SKU: a, Quantity: 2}

	r := s.mustApply(s.returnCommand(mine, allocator.Line{SKU: a, Quantity: 1}))
	if left := r.Reservation.Lines; len(left) != 1 || left[0].Quantity != 1 {
		t.Errorf("after returning 1 of 2 units, the lines are %+v, want 1 unit", left)
	}
	frozen := s.Freeze() // The following commands must not change the view.
	s.expectCode(s.returnCommand(mine, two), allocator.CodeLinesExceedReservation)
	s.mustApply(s.returnCommand(mine)) // This returns the remaining units.
	s.expectCode(s.returnCommand(mine, two), allocator.CodeLinesExceedReservation)
	s.restart()
	s.expectCode(s.returnCommand(mine, two), allocator.CodeLinesExceedReservation)
	s.begin(s.LogTime() + 1)
	s.mustApply(s.returnCommand(mine))
	if len(s.EncodedEventsOfBatch()) != 0 {
		t.Error("a return of zero units emitted an event, want no event")
	}
	s.mustApply(s.returnCommand(theirs, two))
	if got := s.FullBucketReport(a); got.Available != 4 || got.Committed != 2 {
		t.Errorf("%d units are available and %d committed, want 4 and 2", got.Available, got.Committed)
	}
	s.sell(a, 2, 1) // A return frees the buyer's limit, even if the request names no buyer.
	s.State = restoreView(t, frozen)
	s.mustApply(s.returnCommand(mine, allocator.Line{SKU: a, Quantity: 1}))

	s.mustApply(&allocator.ShipSoldBefore{SKU: a, Before: s.LogTime()})
	s.advanceTime(fixtureReturnWindow+fixtureRetention+2000, 1000)
	s.expectCode(s.returnCommand(others, two), allocator.CodeReturnPeriodOver)
	if got := s.Stats().Receipts; got != 0 {
		t.Errorf("%d receipts are left after the return window, want 0", got)
	}
}

// TestReturnsOfSalesBeforeReceipts checks that units sold before receipts were enabled can be returned up to their
// total. Such a return must not take units from sales that have a receipt.
func TestReturnsOfSalesBeforeReceipts(t *testing.T) {
	s := newFixtureInFormat(t, format.OldestReleased)
	a := s.createSKU("a", 5, unrestrictedPolicy())
	old := s.sell(a, 1, 1)
	s.purgeRecords()
	s.mustApply(&allocator.SetReturnWindow{Window: fixtureReturnWindow})
	unsold := s.reserveUnits(a, 1, 1)
	s.mustApply(&allocator.Cancel{ID: unsold})
	s.sell(a, 2, 1)
	s.purgeRecords()
	one := allocator.Line{SKU: a, Quantity: 1}
	s.expectCode(s.returnCommand(unsold, one), allocator.CodeLinesExceedReservation)
	s.expectCode(s.returnCommand(old), allocator.CodeReservationNotFound) // The quantity of the sale is no longer known.
	s.mustApply(s.returnCommand(old, one))
	s.expectCode(s.returnCommand(old, one), allocator.CodeLinesExceedReservation)
}

// TestSnapshotVersionWithoutReceipts checks that a state without receipts is written in the snapshot version of
// format 3.
func TestSnapshotVersionWithoutReceipts(t *testing.T) {
	s := newFixtureInFormat(t, format.OldestReleased)
	for _, want := range []byte{2, 3} {
		var image bytes.Buffer
		if _, err := s.Freeze().WriteTo(&image); err != nil || image.Bytes()[8] != want {
			t.Errorf("the snapshot has version %d and the error %v, want version %d", image.Bytes()[8], err, want)
		}
		s.mustApply(&allocator.SetReturnWindow{Window: 1})
	}
}

// TestSnapshotKeepsIncarnation checks that a snapshot keeps the incarnation of a recreated SKU that the shard knows
// only from a message.
func TestSnapshotKeepsIncarnation(t *testing.T) {
	s := newFixtureInFormat(t, format.OldestReleased)
	p := unrestrictedPolicy()
	p.Version, p.Incarnation = 4, 1000
	again := skuAnchoredAt("again", 1)
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{{Kind: allocator.MessagePolicy, SKU: again, Policy: p}}})
	restored, err := ledger.Restore(bytes.NewReader(snapshotBytes(t, s.Freeze())))
	if err != nil {
		t.Fatal(err)
	}
	if got := restored.FullBucketReport(again).Policy; got != p {
		t.Errorf("the restored policy is %+v, want %+v", got, p)
	}
}
