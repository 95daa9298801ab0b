package ledger_test

import (
	"bytes"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// TestLargeDelivery: more pre-orders than one stamp serves are served at the next ones, in their order and without a command,
// also after a restart.
func TestLargeDelivery(t *testing.T) {
	const orders = 5000
	s := shopOf(t, ledger.Config{Shards: 1})
	s.ok(&allocator.BeginFacts{})
	s.ok(&allocator.PutSKU{SKU: "a", HasOnHand: true, Policy: allocator.Policy{BackorderLimit: orders}})
	for range orders {
		id := s.ok(&allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: "a", Quantity: 1}}}).Reservation.ID
		s.ok(&allocator.Confirm{ID: id})
	}
	s.begin(s.Now() + 1)
	s.ok(&allocator.Restock{SKU: "a", Quantity: orders - 1})
	ready, stamps := uint64(0), 1
	for ; ; stamps++ {
		for e, err := range allocator.DecodeEvents(s.Events()) {
			if err != nil {
				t.Fatal(err)
			}
			if e.Kind != allocator.EventReady {
				continue
			}
			if ready++; e.Reservation.ID.Seq != ready {
				t.Fatalf("reservation %d is ready before %d", e.Reservation.ID.Seq, ready)
			}
		}
		if due, _ := s.NextDue(); due > s.Now()+1 {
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
		s.begin(s.Now() + 1)
	}
	if ready != orders-1 || stamps < 3 {
		t.Errorf("%d of %d are ready after %d stamps", ready, orders-1, stamps)
	}
}
