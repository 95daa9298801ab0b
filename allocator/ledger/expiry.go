package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// expireDue expires overdue reservations in the order of (time, id), up to the
// limit for one stamp.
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

// releaseDue drops pages of records past their retention, and of receipts past the time for returns, up to
// a limit per stamp.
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

// NextDue is the next time at which Begin has something to do, always later than
// Now; false if there is none.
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
	if len(s.recount.buckets)+len(s.recount.waiting) > 0 || s.behind && s.clock.allotted == allotsPerStamp {
		due = s.clock.now
	}
	return max(due, s.clock.now+1), due != allocator.MaxMoment
}
