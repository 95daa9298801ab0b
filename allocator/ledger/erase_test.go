package ledger_test

import (
	"bytes"
	"testing"

	"stockade/allocator"
)

// TestEraseInParts checks that after the last part of an erasure, a snapshot no longer contains the buyer, and that
// only the last part emits an event.
func TestEraseInParts(t *testing.T) {
	s := newFixture(t)
	ann, name := allocator.BuyerHash([]byte("the hash of ann.")), "ann@example.org"
	limited := unrestrictedPolicy()
	limited.MaxPerBuyer = 9
	a, b := s.createSKU("a", 5000, limited), s.createSKU("b", 5000, unrestrictedPolicy())
	s.mustApply(&allocator.SetReturnWindow{Window: fixtureReturnWindow})
	for range 3 {
		id := s.mustApply(&allocator.Reserve{Key: s.nextKey(), Buyer: ann, BuyerID: name, Lines: []allocator.Line{{SKU: a, Quantity: 2}}}).Reservation.ID
		s.mustApply(&allocator.Confirm{ID: id})
		s.mustApply(&allocator.Return{Key: s.nextKey(), ID: id, Lines: []allocator.Line{{SKU: a, Quantity: 1}}})
		login := s.reserveUnits(b, 1, 0)
		s.mustApply(&allocator.Change{Key: s.nextKey(), ID: login, NewBuyer: ann, NewBuyerID: name})
		s.mustApply(&allocator.Change{Key: s.nextKey(), ID: login, NewBuyer: allocator.BuyerHash{7}, NewBuyerID: "bob"})
		s.purgeRecords()
		s.reserveUnits(b, 1, 7)
	}
	for part := range uint64(3) {
		if !bytes.Contains(snapshotBytes(t, s.Freeze()), ann[:]) {
			t.Errorf("the buyer is already gone before part %d, want data for every part to erase", part)
		}
		s.begin(s.LogTime() + 1)
		s.mustApply(&allocator.EraseBuyer{Buyer: ann, BuyerID: name, Part: part, Parts: 3})
		if emitted := len(s.EncodedEventsOfBatch()) > 0; emitted != (part == 2) {
			t.Errorf("part %d emitted an event: %v, want an event only for the last part", part, emitted)
		}
	}
	if left := snapshotBytes(t, s.Freeze()); bytes.Contains(left, ann[:]) || bytes.Contains(left, []byte(name)) {
		t.Error("the snapshot still contains the buyer, want the buyer erased")
	}
	s.restart()
}
