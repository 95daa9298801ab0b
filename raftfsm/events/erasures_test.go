package events

import (
	"slices"
	"testing"

	"stockade/allocator"
)

// TestErasuresApplyOnlyToEarlierEvents lets a buyer return after an erasure, and then forgets the erasures.
func TestErasuresApplyOnlyToEarlierEvents(t *testing.T) {
	l := NewLog(0)
	add := func(kind allocator.EventKind, buyer string) {
		index := l.Retained().Next
		reservation := allocator.Reservation{ID: allocator.ReservationID{Seq: index}, Status: allocator.StatusReserved, BuyerID: buyer}
		result := allocator.Result{At: allocator.Millis(index), Reservation: reservation}
		l.Add(index, allocator.AppendReservationEvent(nil, kind, result.AppendTo(nil)))
	}
	check := func(when string, wantPending int, want ...string) {
		t.Helper()
		entries, _, _ := l.EntriesFrom(Position{Index: 1})
		var got []string
		for e, err := range Decode(entries, Position{}) {
			if err != nil {
				t.Fatal(err)
			}
			if e.Kind == allocator.EventReserved {
				got = append(got, e.Reservation.BuyerID)
			}
		}
		if pending := len(l.Erasures.List().Pending); !slices.Equal(got, want) || pending != wantPending {
			t.Errorf("%s: got the buyers %q and %d erasures, want %q and %d", when, got, pending, want, wantPending)
		}
	}
	add(allocator.EventReserved, "ann")
	add(allocator.EventReserved, "anna")
	add(allocator.EventBuyerErased, "ann")
	add(allocator.EventReserved, "ann")
	check("after the first erasure", 1, "", "anna", "ann")

	l.Rewrite(4, l.Erasures.Filter)
	add(allocator.EventBuyerErased, "ann")
	l.Erasures.Forget(3, 3)
	check("before the first erasure is old enough", 2, "", "anna", "")
	l.Erasures.Forget(3, 100)
	check("after the first erasure is forgotten", 1, "", "anna", "")
	if got := l.Erasures.List().ForgottenThrough; got != 3 {
		t.Errorf("the erasures are forgotten through index %d, want 3", got)
	}
}
