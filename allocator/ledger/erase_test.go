package ledger_test

import (
	"bytes"
	"testing"

	"stockade/allocator"
)

// TestEraseInParts checks that after the last part of an erasure, a snapshot no longer contains the buyer, and that
// only the last part emits an event.
func TestEraseInParts(t *testing.T) {
	s := newShop(t)
	ann, name := allocator.Buyer([]byte("the hash of ann.")), "ann@example.org"
	limited := openPolicy()
	limited.MaxPerBuyer = 9
	a, b := s.stock("a", 5000, limited), s.stock("b", 5000, openPolicy())
	s.ok(&allocator.KeepReceipts{For: shopReturns})
	for range 3 {
		id := s.ok(&allocator.Reserve{Key: s.key(), Buyer: ann, BuyerID: name, Lines: []allocator.Line{{SKU: a, Quantity: 2}}}).Reservation.ID
		s.ok(&allocator.Confirm{ID: id})
		s.ok(&allocator.Return{Key: s.key(), ID: id, Lines: []allocator.Line{{SKU: a, Quantity: 1}}})
		login := s.held(b, 1, 0)
		s.ok(&allocator.Change{Key: s.key(), ID: login, Buyer: ann, BuyerID: name})
		s.ok(&allocator.Change{Key: s.key(), ID: login, Buyer: allocator.Buyer{7}, BuyerID: "bob"})
		s.forget()
		s.held(b, 1, 7)
	}
	for part := range uint64(3) {
		if !bytes.Contains(image(t, s.Freeze()), ann[:]) {
			t.Errorf("the buyer is already gone before part %d, want data for every part to erase", part)
		}
		s.begin(s.Now() + 1)
		s.ok(&allocator.EraseBuyer{Buyer: ann, BuyerID: name, Part: part, Parts: 3})
		if told := len(s.Events()) > 0; told != (part == 2) {
			t.Errorf("part %d emitted an event: %v, want an event only for the last part", part, told)
		}
	}
	if left := image(t, s.Freeze()); bytes.Contains(left, ann[:]) || bytes.Contains(left, []byte(name)) {
		t.Error("the snapshot still contains the buyer, want the buyer erased")
	}
	s.restart()
}
