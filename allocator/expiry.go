package allocator

// expireDue expires overdue reservations in the order of (time, id), up to the
// limit for one stamp.
func (s *State) expireDue() error {
	for s.clock.expired < s.cfg.ExpiryPerStamp {
		e := s.records.expiry.top()
		if e == nil || e.at > s.clock.now {
			return nil
		}
		if err := s.expire(*e); err != nil {
			return err
		}
		s.clock.expired++
	}
	return nil
}

func (s *State) expire(e pageEvent) error {
	h, kind := handle{e.slot, int(e.record)}, EventExpired
	if _, r := s.records.at(h); r.status == StatusWaiting {
		s.stopWaiting(h, StatusExpired)
		kind = EventUnlisted
	} else {
		s.putBackAll(h)
		s.records.finish(h, StatusExpired, s.clock.now)
	}
	s.history.expired(e.at, s.records.pages[h.slot].seq(h.at))
	s.tellOf(kind, h)
	s.settleTouched()
	s.tellServed()
	return s.stock.checkTouched()
}

// releaseDue drops pages of records past their retention, and of receipts past the time for returns, up to
// a limit per stamp.
func (s *State) releaseDue() {
	for s.clock.released < releasesPerStamp {
		e := s.records.release.top()
		if e == nil || e.at > s.clock.now {
			break
		}
		s.records.drop(e.slot, s.forgetSold(s.records.pages[e.slot]))
		s.clock.released++
	}
	for s.clock.released < releasesPerStamp {
		if at, ok := s.receipts.due(); !ok || at > s.clock.now {
			return
		}
		if t := &s.receipts; s.waitsForUnits(t.pages[t.spared]) {
			t.spared++
		} else {
			s.dropReceipts(t.spared)
		}
		s.clock.released++
	}
}

// NextDue is the next time at which Begin has something to do, always later than
// Now; false if there is none.
func (s *data) NextDue() (Millis, bool) {
	due := maxMoment
	for _, e := range [...]*pageEvent{s.records.expiry.top(), s.records.release.top()} {
		if e != nil {
			due = min(due, e.at)
		}
	}
	if at, ok := s.receipts.due(); ok {
		due = min(due, at)
	}
	if s.waits.due != 0 {
		due = min(due, s.waits.due)
	}
	if len(s.recount.buckets)+len(s.recount.waiting) > 0 || s.behind && s.clock.allotted == allotsPerStamp {
		due = s.clock.now
	}
	return max(due, s.clock.now+1), due != maxMoment
}
