package ledger_test

import (
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/format"
)

// TestReadsMarkWaitlistEntriesWithoutOffer compares a cleared entry with a waiting one, and with reservations that had units.
func TestReadsMarkWaitlistEntriesWithoutOffer(t *testing.T) {
	s := newFixtureInFormat(t, format.Newest)
	lamp := s.createSKU("lamp", 1, unrestrictedPolicy())
	expectMark := func(name string, id allocator.ReservationID, want bool) {
		t.Helper()
		if r, found := s.ReservationFromRecord(id); !found || r.NeverOffered != want {
			t.Errorf("the %s is %+v, want NeverOffered to be %t", name, r, want)
		}
	}
	cart := s.reserveUnits(lamp, 1, 1)
	offered := s.mustApply(s.waitCommand(lamp, 1)).Reservation.ID
	cleared := s.mustApply(s.waitCommand(lamp, 1)).Reservation.ID
	expectMark("waiting entry", cleared, false)

	s.mustApply(&allocator.Cancel{ID: cart})
	s.mustApply(&allocator.ClearWaitlist{Key: s.nextKey(), SKU: lamp})
	s.mustApply(&allocator.Cancel{ID: offered})
	s.restart()
	expectMark("canceled cart", cart, false)
	expectMark("canceled offer", offered, false)
	expectMark("cleared entry", cleared, true)
}
