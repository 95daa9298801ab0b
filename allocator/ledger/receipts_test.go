package ledger_test

import (
	"bytes"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

const shopReturns = 60_000

// sell reserves and confirms units of a SKU for a buyer.
func (s *shop) sold(sku allocator.SKU, qty allocator.Quantity, buyer byte) allocator.ReservationID {
	s.Helper()
	id := s.held(sku, qty, buyer)
	s.ok(&allocator.Confirm{ID: id})
	return id
}

// purgeRecords fills the current page and lets the retention period pass, so that the existing records are purged.
func (s *shop) forget() {
	s.Helper()
	filler := sku("filler", 0)
	s.do(&allocator.PutSKU{SKU: filler, HasOnHand: true, Policy: openPolicy()})
	for range 256 {
		s.ok(&allocator.Restock{Key: s.key(), SKU: filler, Quantity: 1})
	}
	s.pass(shopRetention+10, 10)
}

func (s *shop) refund(id allocator.ReservationID, lines ...allocator.Line) *allocator.Return {
	return &allocator.Return{Key: s.key(), ID: id, Lines: lines, Late: true}
}

// TestRefundTwice returns the same units with two keys after the records are purged. The second return must not
// take the units of other buyers.
func TestRefundTwice(t *testing.T) {
	s := newShop(t)
	p := openPolicy()
	p.MaxPerBuyer = 2
	a := s.stock("a", 6, p)
	s.ok(&allocator.KeepReceipts{For: shopReturns})
	mine, theirs, others := s.sold(a, 2, 1), s.sold(a, 2, 2), s.sold(a, 2, 3)
	s.forget()
	two := allocator.Line{SKU: a, Quantity: 2}

	r := s.ok(s.refund(mine, allocator.Line{SKU: a, Quantity: 1}))
	if left := r.Reservation.Lines; len(left) != 1 || left[0].Quantity != 1 {
		t.Errorf("after returning 1 of 2 units, the lines are %+v, want 1 unit", left)
	}
	frozen := s.Freeze() // The following commands must not change the view.
	s.refused(s.refund(mine, two), allocator.CodeLinesExceedReservation)
	s.ok(s.refund(mine)) // This returns the remaining units.
	s.refused(s.refund(mine, two), allocator.CodeLinesExceedReservation)
	s.restart()
	s.refused(s.refund(mine, two), allocator.CodeLinesExceedReservation)
	s.begin(s.Now() + 1)
	s.ok(s.refund(mine))
	if len(s.Events()) != 0 {
		t.Error("a return of zero units emitted an event, want no event")
	}
	s.ok(s.refund(theirs, two))
	if got := s.Bucket(a); got.Available != 4 || got.Committed != 2 {
		t.Errorf("%d units are available and %d committed, want 4 and 2", got.Available, got.Committed)
	}
	s.sold(a, 2, 1) // A return frees the buyer's limit, even if the request names no buyer.
	s.State = restored(t, frozen)
	s.ok(s.refund(mine, allocator.Line{SKU: a, Quantity: 1}))

	s.pass(shopReturns+shopRetention+2000, 1000)
	s.refused(s.refund(others, two), allocator.CodeReturnPeriodOver)
	if got := s.Stats().Receipts; got != 0 {
		t.Errorf("%d receipts are left after the return window, want 0", got)
	}
}

// TestReturnsOfSalesBeforeReceipts checks that units sold before receipts were enabled can be returned up to their
// total. Such a return must not take units from sales that have a receipt.
func TestReturnsFromBefore(t *testing.T) {
	s := newShop(t)
	a := s.stock("a", 5, openPolicy())
	old := s.sold(a, 1, 1)
	s.forget()
	s.ok(&allocator.KeepReceipts{For: shopReturns})
	unsold := s.held(a, 1, 1)
	s.ok(&allocator.Cancel{ID: unsold})
	s.sold(a, 2, 1)
	s.forget()
	one := allocator.Line{SKU: a, Quantity: 1}
	s.refused(s.refund(unsold, one), allocator.CodeLinesExceedReservation)
	s.refused(s.refund(old), allocator.CodeReservationNotFound) // The quantity of the sale is no longer known.
	s.ok(s.refund(old, one))
	s.refused(s.refund(old, one), allocator.CodeLinesExceedReservation)
}

// TestSnapshotVersionWithoutReceipts checks that a state without receipts is written in the snapshot version that
// nodes of format 3 can read.
func TestOldSnapshots(t *testing.T) {
	s := newShop(t)
	for _, want := range []byte{2, 3} {
		var image bytes.Buffer
		if _, err := s.Freeze().WriteTo(&image); err != nil || image.Bytes()[8] != want {
			t.Errorf("the snapshot has version %d and the error %v, want version %d", image.Bytes()[8], err, want)
		}
		s.ok(&allocator.KeepReceipts{For: 1})
	}
}

// TestSnapshotKeepsIncarnation checks that a snapshot keeps the incarnation of a recreated SKU that the shard knows
// only from a message.
func TestMadeAnewInSnapshots(t *testing.T) {
	s := newShop(t)
	p := openPolicy()
	p.Version, p.Born = 4, 1000
	again := sku("again", 1)
	s.ok(&allocator.TransferIn{From: 1, First: 1, Messages: []allocator.Message{{Kind: allocator.MessagePolicy, SKU: again, Policy: p}}})
	restored, err := ledger.Restore(bytes.NewReader(image(t, s.Freeze())))
	if err != nil {
		t.Fatal(err)
	}
	if got := restored.Bucket(again).Policy; got != p {
		t.Errorf("the restored policy is %+v, want %+v", got, p)
	}
}
