package ledger_test

import (
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

func TestPreviewTimeAdvanceCountsExpiries(t *testing.T) {
	s := newFixture(t)
	lines := []allocator.Line{{SKU: s.createSKU("a", 3, unrestrictedPolicy()), Quantity: 1}}
	reserve := func(ttl allocator.Millis) allocator.ReservationID {
		return s.mustApply(&allocator.Reserve{Key: s.nextKey(), TTL: ttl, Lines: lines}).Reservation.ID
	}
	join := func(buyer byte) {
		entry := allocator.JoinWaitlist{Key: s.nextKey(), Buyer: allocator.BuyerHash{buyer}, TTL: 150, Lines: lines}
		s.mustApply(&entry)
	}
	reserve(100)
	reserve(200)
	canceled := reserve(100)
	join(1)
	join(2)
	s.mustApply(&allocator.Cancel{ID: canceled}) // The first entry gets an offer.

	now, view := s.LogTime(), s.Freeze()
	for _, test := range []struct {
		from, to allocator.Millis
		want     allocator.TimeAdvanceEffects
	}{
		{0, 99, allocator.TimeAdvanceEffects{}},
		{0, 100, allocator.TimeAdvanceEffects{ExpiringReservations: 1}},
		{100, 200, allocator.TimeAdvanceEffects{ExpiringReservations: 1, ExpiringOffers: 1}},
		{0, ledger.MaxWaitlistTime, allocator.TimeAdvanceEffects{ExpiringReservations: 2, ExpiringOffers: 1, ExpiringWaitlistEntries: 1}},
	} {
		if got := view.PreviewTimeAdvance(now+test.from, now+test.to); got != test.want {
			t.Errorf("a jump from %d to %d has the effects %+v, want %+v", test.from, test.to, got, test.want)
		}
	}
}

func TestPreviewTimeAdvanceCountsSales(t *testing.T) {
	s := newFixture(t)
	starts := s.LogTime() + 1000
	p := unrestrictedPolicy()
	s.createSKU("always", 1, p)
	p.SaleStarts, p.SaleEnds = starts, starts+5000
	s.createSKU("window", 1, p)
	p.SaleEnds, p.DrawLength = 0, 2000
	s.createSKU("draw", 1, p)

	for _, test := range []struct {
		from, to allocator.Millis
		want     allocator.TimeAdvanceEffects
	}{
		{-500, -1, allocator.TimeAdvanceEffects{}},
		{-500, 1, allocator.TimeAdvanceEffects{OpeningSales: 2, ShortenedDraws: 1}},
		{500, 600, allocator.TimeAdvanceEffects{ShortenedDraws: 1}},
		{600, 500, allocator.TimeAdvanceEffects{}},
		{2000, 5000, allocator.TimeAdvanceEffects{EndingSales: 1}},
	} {
		if got := s.Freeze().PreviewTimeAdvance(starts+test.from, starts+test.to); got != test.want {
			t.Errorf("a jump from %d to %d has the effects %+v, want %+v", test.from, test.to, got, test.want)
		}
	}
}
