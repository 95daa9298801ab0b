package ledger_test

import (
	"bytes"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/format"
)

// TestReadsNameUntrackedLines reads an order from its record and from its receipt. The list of its untracked lines must
// stay out of encoded results, because the state hash covers their bytes.
func TestReadsNameUntrackedLines(t *testing.T) {
	s := newFixtureInFormat(t, format.Newest)
	lamp := s.createSKU("lamp", 1, unrestrictedPolicy())
	postage := s.createSKU("postage", 0, allocator.Policy{Untracked: true})
	id := s.sell(lamp, 1, 0)
	s.mustApply(&allocator.Exchange{Key: s.nextKey(), ID: id, Lines: []allocator.Line{{SKU: postage, Quantity: 1}}})
	expectUntracked := func(fromReceipt bool) {
		t.Helper()
		order, _ := s.ReservationOrReceipt(id)
		if order.IsRebuiltFromReceipt() != fromReceipt || !slices.Equal(order.Untracked, []allocator.SKU{postage}) {
			t.Errorf("the order is %+v, want only %s to be untracked, from a receipt: %t", order, postage, fromReceipt)
		}
		encoded := allocator.Result{Reservation: order}.AppendTo(nil)
		order.Untracked = nil
		if want := (allocator.Result{Reservation: order}).AppendTo(nil); !bytes.Equal(encoded, want) {
			t.Errorf("the encoded result is %x, want %x as without the list", encoded, want)
		}
	}
	expectUntracked(false)
	s.purgeAllRecords()
	s.restart()
	expectUntracked(true)
}
