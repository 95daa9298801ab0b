package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// expireOverdueReservations expires overdue reservations in the order of expiry time and ID, up to the limit for
// one timestamp.
func (s *State) expireOverdueReservations() error {
	for s.clock.numExpiredAtTimestamp < s.cfg.ExpiryPerStamp {
		h, at, ok := s.records.NextExpiry()
		if !ok || at > s.clock.now {
			return nil
		}
		_, r := s.records.At(h)
		countWork(&s.clock.numExpiredAtTimestamp, allocator.CartWeight(int(r.LineCount)), s.cfg.ExpiryPerStamp)
		if err := s.expire(h, at); err != nil {
			return err
		}
	}
	return nil
}

// expire ends a reservation or waitlist entry that was due to expire at the given time, and releases its units.
func (s *State) expire(h records.Handle, at allocator.Millis) error {
	kind := allocator.EventExpired
	if _, r := s.records.At(h); r.Status == allocator.StatusWaiting {
		s.leaveWaitlist(h, allocator.StatusExpired)
		kind = allocator.EventLeftWaitlist
	} else {
		s.releaseAllUnits(h)
		s.records.EndReservation(h, allocator.StatusExpired, s.clock.now)
	}
	s.stateHash.addExpiry(at, s.records.Page(h.Slot).Seq(h.RecordIndex))
	s.emitReservationEvent(kind, h)
	s.settleTouchedBuckets()
	s.emitPreorderAndWaitlistEvents()
	return s.checkAndClearTouched()
}

// purgeExpiredPages purges the pages of records whose retention period has ended, and the pages of receipts whose
// return window has ended, up to the limit for one timestamp. It keeps unfilled pre-orders and overdue orders.
func (s *State) purgeExpiredPages() {
	for s.clock.numPagesPurgedAtTimestamp < maxPagePurgesPerTimestamp {
		slot, at, ok := s.records.NextPurge()
		if !ok || at > s.clock.now {
			break
		}
		countWork(&s.clock.numPagesPurgedAtTimestamp, recordPageWeight(s.records.Page(slot)), maxPagePurgesPerTimestamp)
		s.purgeRecordPage(slot)
	}
	for s.clock.numPagesPurgedAtTimestamp < maxPagePurgesPerTimestamp {
		if at, ok := s.records.Receipts.NextPurgeAt(); !ok || at > s.clock.now {
			return
		}
		receipts := &s.records.Receipts
		if s.usesRules13() {
			receipts.OverduePages++
			s.trimOverduePage(receipts.OverduePages - 1)
			continue
		}
		page := receipts.Pages[receipts.OverduePages]
		countWork(&s.clock.numPagesPurgedAtTimestamp, receiptPageWeight(page), maxPagePurgesPerTimestamp)
		if s.hasUnfilledPreorder(page) {
			receipts.OverduePages++
		} else {
			s.purgeReceiptPage(receipts.OverduePages)
		}
	}
}

// NextDueTime returns the next time at which BeginBatch has work to do, which is always later than LogTime. It returns
// false if no work is scheduled.
func (s *persistentState) NextDueTime() (allocator.Millis, bool) {
	due := allocator.MaxLogTime
	if _, at, ok := s.records.NextExpiry(); ok {
		due = min(due, at)
	}
	if _, at, ok := s.records.NextPurge(); ok {
		due = min(due, at)
	}
	if at, ok := s.records.PageCloseTime(); ok && s.usesRules6() {
		due = min(due, at)
	}
	if at, ok := s.records.Receipts.NextPurgeAt(); ok {
		due = min(due, at)
	}
	if s.waitlists.nextDueAt != 0 {
		due = min(due, s.waitlists.nextDueAt)
	}
	backfillPending := len(s.limitBackfill.activeBuckets)+s.limitBackfill.pendingBuckets.size > 0
	ticketsPending := s.hasDeferredTickets && s.clock.numTicketsServedAtTimestamp == maxTicketsServedPerTimestamp
	if backfillPending || ticketsPending || s.buyerCounters.resets.numToSweep > 0 {
		due = s.clock.now
	}
	return max(due, s.clock.now+1), due != allocator.MaxLogTime
}
