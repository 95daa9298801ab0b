package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// expireOverdueReservations expires overdue reservations in the order of expiry time and ID, up to the limit for
// one timestamp.
func (s *State) expireDue() error {
	for s.clock.expired < s.cfg.ExpiryPerStamp {
		h, at, ok := s.records.NextExpiry()
		if !ok || at > s.clock.now {
			return nil
		}
		if err := s.expire(h, at); err != nil {
			return err
		}
		s.clock.expired++
	}
	return nil
}

// expire ends a reservation or waitlist entry that was due to expire at the given time, and releases its units.
func (s *State) expire(h records.Handle, at allocator.Millis) error {
	kind := allocator.EventExpired
	if _, r := s.records.At(h); r.Status == allocator.StatusWaiting {
		s.stopWaiting(h, allocator.StatusExpired)
		kind = allocator.EventUnlisted
	} else {
		s.putBackAll(h)
		s.records.Finish(h, allocator.StatusExpired, s.clock.now)
	}
	s.history.expired(at, s.records.Page(h.Slot).Seq(h.At))
	s.tellOf(kind, h)
	s.settleTouched()
	s.tellServed()
	return s.stock.checkTouched()
}

// purgeExpiredPages purges the pages of records whose retention period has ended, and the pages of receipts whose
// return window has ended, up to the limit for one timestamp. It keeps a page of receipts that contains an unfilled
// pre-order.
func (s *State) releaseDue() {
	for s.clock.released < releasesPerStamp {
		slot, at, ok := s.records.NextRelease()
		if !ok || at > s.clock.now {
			break
		}
		s.dropRecords(slot)
		s.clock.released++
	}
	for s.clock.released < releasesPerStamp {
		if at, ok := s.records.Receipts.Due(); !ok || at > s.clock.now {
			return
		}
		if t := &s.records.Receipts; s.waitsForUnits(t.Pages[t.Spared]) {
			t.Spared++
		} else {
			s.dropReceipts(t.Spared)
		}
		s.clock.released++
	}
}

// NextDueTime returns the next time at which Begin has work to do, which is always later than Now. It returns false
// if no work is scheduled.
func (s *data) NextDue() (allocator.Millis, bool) {
	due := allocator.MaxMoment
	if _, at, ok := s.records.NextExpiry(); ok {
		due = min(due, at)
	}
	if _, at, ok := s.records.NextRelease(); ok {
		due = min(due, at)
	}
	if at, ok := s.records.CloseDue(); ok && s.usesRules6() {
		due = min(due, at)
	}
	if at, ok := s.records.Receipts.Due(); ok {
		due = min(due, at)
	}
	if s.waits.due != 0 {
		due = min(due, s.waits.due)
	}
	backfillPending := len(s.recount.buckets)+len(s.recount.waiting) > 0
	if backfillPending || s.behind && s.clock.allotted == allotsPerStamp {
		due = s.clock.now
	}
	return max(due, s.clock.now+1), due != allocator.MaxMoment
}
