package allocator

import (
	"testing"
)

func FuzzUnitChanges(f *testing.F) {
	f.Add([]byte{1, 3, 0, 0, 0, 1, 0, HasReservation})
	f.Fuzz(func(_ *testing.T, b []byte) {
		for range UnitChanges(b) { // it must end, and not panic
		}
	})
}

// BenchmarkUnitChanges reads the event of a reservation.
func BenchmarkUnitChanges(b *testing.B) {
	r := Reservation{ID: ReservationID{Seq: 1}, Status: StatusReserved, BuyerID: "buyer-123456", Lines: []Line{{"aurora-sneaker", 1}}}
	event := AppendEvent(nil, EventReserved, Result{At: 1, Reservation: r}.AppendTo(nil))
	for b.Loop() {
		for range UnitChanges(event) {
		}
	}
}
