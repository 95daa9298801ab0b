package ledger_test

import (
	"bytes"
	"testing"

	"stockade/allocator"
)

// TestEraseInParts: when the last part is done, nothing in a snapshot has the buyer, and an event tells of it.
func TestEraseInParts(t *testing.T) {
	s, ann, name := newShop(t), allocator.Buyer([]byte("the hash of ann.")), "ann@example.org"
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
			t.Errorf("nothing to erase is left for part %d", part)
		}
		s.begin(s.Now() + 1)
		s.ok(&allocator.EraseBuyer{Buyer: ann, BuyerID: name, Part: part, Parts: 3})
		if told := len(s.Events()) > 0; told != (part == 2) {
			t.Errorf("told after part %d: %v", part, told)
		}
	}
	if left := image(t, s.Freeze()); bytes.Contains(left, ann[:]) || bytes.Contains(left, []byte(name)) {
		t.Error("the buyer is still there")
	}
	s.restart()
}
