package ledger

import "stockade/allocator"

// An inventory count corrects the on-hand stock. The count is compared with the book inventory at the time of counting
// (movements.go), not with the current on-hand stock. Stock can therefore move in the meantime, and a repeated count
// changes nothing:
//
//	on hand == book inventory + bucket.countCorrection
//
// If a count finds fewer units than are reserved and committed, it removes all available units, and the remainder is
// a shortfall. allocator.Policy.Short then tells all shards to send freed units to the anchor, where the units cover
// the shortfall before anything is sold.

// applyInventoryCount applies an allocator.Count. It ignores a count that is older than the last one.
func (s *State) count(v *allocator.Count) {
	no, ok := s.stocked(v.SKU)
	if !ok {
		return
	}
	s.startReceipts()
	at := s.countTime(no, v.At)
	if v.At != 0 && (at < s.facts || at < s.clock.now-allocator.CountableFor) {
		s.refuseSKU(allocator.CodeCountTooOld, v.SKU)
		return
	}
	if b := s.stock.at(no); v.At == 0 || at >= b.countedAt { // Otherwise, a later count is in effect.
		change, ok := s.counts(no, v, at)
		if !ok {
			return
		}
		s.correct(no, change)
		if v.At != 0 {
			s.stock.edit(no).countedAt = at
		} else if s.usesRules6() {
			s.stock.edit(no).bookedCountAt = s.clock.now
		}
		s.recall(no)
		s.settle(no)
		if change != 0 {
			s.tellSKU(allocator.EventCounted, no, change, v.Reason)
		}
	}
	s.showCounted(no)
}

// recallPulledUnits makes other shards send their pulled units back when a count leaves a shortfall. It is needed
// only if allocator.Policy.Short is already set, because setting that flag sends the policy anyway.
func (s *State) recall(no uint32) {
	b := s.stock.at(no)
	if s.facts == 0 || s.homes == 1 || !b.policy.Short || s.missing(b) == 0 || s.outboxesFull() {
		return
	}
	if s.usesRules6() {
		s.sendPolicy(no)
	} else {
		s.announce(no, b.policy) // This also sets the update time.
	}
}

// OnHandAfterCount predicts how many units of a SKU would be on hand after an inventory count that states its time.
func (s *data) AfterCount(sku allocator.SKU, c allocator.Counted) allocator.Quantity {
	no, known := s.stock.find(sku)
	if !known {
		return c.Units
	}
	b, at := s.stock.at(no), s.countTime(no, c.At)
	if at < b.countedAt {
		return b.onHand()
	}
	return max(0, c.Units+b.booked()-s.bookedAt(no, at))
}

// setCountResult adds the version and the stock levels of a SKU to the result.
func (s *State) showCounted(no uint32) {
	s.showVersion(no)
	s.answer.Stock = s.stockOf(s.stock.at(no))
}

// computeCountCorrection returns by how many units an inventory count at the given time changes the on-hand stock. If
// the count cannot be applied, it sets a rejection and returns false.
func (s *State) counts(no uint32, v *allocator.Count, at allocator.Millis) (change allocator.Quantity, ok bool) {
	booked := v.Booked
	switch {
	case v.At != 0:
		booked = s.bookedAt(no, at)
	case s.facts != 0:
		if most := s.mostBooked(no); booked > most {
			s.answer.Code = allocator.CodeBookedTooHigh
			s.explain(v.SKU, booked, 0)
			s.answer.Limit = most
			return 0, false
		}
	}
	b := s.stock.at(no)
	change = v.Counted - booked - b.counted
	if change > 0 && s.beyondOnHand(no, change) {
		return 0, false
	}
	owed := b.short - b.policy.BackorderLimit - change
	available := b.accounts[accountAvailable]
	if owed > available && v.Left.SKU != v.SKU { // Other shards may have the units.
		s.belowReserved(allocator.Shortage{SKU: v.SKU, Requested: owed, Available: available, Known: true})
		return 0, false
	}
	return change, true
}

// applyCountCorrection changes the on-hand stock without changing the book inventory. Missing units reduce the
// available units first, and the remainder becomes a shortfall.
func (s *State) correct(no uint32, change allocator.Quantity) {
	b := s.stock.at(no)
	owed := b.short - b.policy.BackorderLimit - change
	available := b.accounts[accountAvailable]
	s.stock.adjust(no, -min(owed, available))
	b = s.stock.edit(no)
	b.counted += change
	b.short = b.policy.BackorderLimit + max(0, owed-available)
}

// reconcileBucket decides where the available units of a bucket go after a change. At the anchor, it covers the
// shortfall, applies the backorder limit, serves the waitlist and the backorder tickets, and updates
// allocator.Policy.Short. Any other shard sends its surplus to the anchor if the SKU keeps its stock there.
func (s *State) settle(no uint32) {
	s.letGo(no)
	b := s.stock.at(no)
	if b.policy.Deleted {
		s.bury(no)
	}
	switch {
	case !b.anchor:
		s.settleAway(no)
		return
	case b.policy.Deleted:
		return
	}
	s.lend(no)
	s.serve(no)
	s.allot(no)
	b = s.stock.at(no)
	short := b.owed() > 0 || s.homes > 1 && (b.listed || s.stock.queued(b) || s.missing(b) > 0)
	if b.policy.Short != short && !s.outboxesFull() {
		s.setShort(no, short)
	}
}

// reconcileNonAnchorBucket sends a bucket's surplus to the anchor. It then caps notInStock and pulledUnits, which
// count subsets of the available units.
func (s *State) settleAway(no uint32) {
	s.sendSurplusToAnchor(no, s.freedKinds())
	b := s.stock.at(no)
	free := b.accounts[accountAvailable]
	if b.short > free || b.pulled > free {
		b = s.stock.edit(no)
		b.short = min(b.short, free)
		b.pulled = min(b.pulled, free)
	}
}

// reconcileTouchedBuckets reconciles the buckets that the current command has changed. It skips ordinary SKUs,
// which have no shortfall, backorders or waitlist and are not deleted.
func (s *State) settleTouched() {
	for _, no := range s.stock.touched {
		b := s.stock.at(no)
		if b.policy.Short || b.policy.Deleted || b.short != 0 || b.policy.BackorderLimit != 0 ||
			b.listed || b.kept != 0 || b.backlog != 0 {
			s.settle(no)
		}
	}
}
