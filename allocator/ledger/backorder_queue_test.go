package ledger_test

import (
	"bytes"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// TestLargeRestockFillsPreordersInOrder restocks for more pre-orders than one timestamp can serve. The rest must be
// served in order at later timestamps, without a further command, and across restarts.
func TestLargeRestockFillsPreordersInOrder(t *testing.T) {
	const orders = 5000
	s := newFixtureWithConfig(t, ledger.Config{Shards: 1})
	s.mustApply(&allocator.PutSKU{SKU: "a", HasOnHand: true, Policy: allocator.Policy{BackorderLimit: orders}})
	for range orders {
		id := s.mustApply(&allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: "a", Quantity: 1}}}).Reservation.ID
		s.mustApply(&allocator.Confirm{ID: id})
	}
	s.begin(s.LogTime() + 1)
	s.mustApply(&allocator.Restock{SKU: "a", Quantity: orders - 1})
	ready, stamps := uint64(0), 1
	for ; ; stamps++ {
		for e, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
			if err != nil {
				t.Fatal(err)
			}
			if e.Kind != allocator.EventPreorderReady {
				continue
			}
			ready++
			if e.Reservation.ID.Seq != ready {
				t.Fatalf("reservation %d became ready, want reservation %d next", e.Reservation.ID.Seq, ready)
			}
		}
		if due, _ := s.NextDueTime(); due > s.LogTime()+1 {
			break
		}
		var image bytes.Buffer
		_, err := s.Freeze().WriteTo(&image)
		if err == nil {
			s.State, err = ledger.Restore(&image)
		}
		if err != nil {
			t.Fatal(err)
		}
		s.begin(s.LogTime() + 1)
	}
	if ready != orders-1 || stamps < 3 {
		t.Errorf("%d pre-orders are ready after %d timestamps, want %d after at least 3", ready, stamps, orders-1)
	}
}
