package ledger

import "stockade/allocator"

// A count corrects what is on hand. It is compared with what was booked when it was made (journal.go), and not with what is
// on hand now, so that units may come and go meanwhile, and a repetition changes nothing:
//
//	on hand == booked + counted
//
// When fewer units are there than are held and sold, the count takes all that are for sale, and the SKU owes the
// rest. The policy then says so to all shards: what comes free there goes to the anchor, and there it pays that before
// anything is sold.

// count is a Count.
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
	if b := s.stock.at(no); v.At == 0 || at >= b.countedAt { // else there is a later count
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

// recall has other shards send back what they have pulled of a SKU that was short already, when a count misses units.
func (s *State) recall(no uint32) {
	b := s.stock.at(no)
	if s.facts == 0 || s.homes == 1 || !b.policy.Short || s.missing(b) == 0 || s.outboxesFull() {
		return
	}
	if s.usesRules6() {
		s.sendPolicy(no)
	} else {
		s.announce(no, b.policy) // also sets the update time
	}
}

// AfterCount is how many units of a SKU would be on hand after a count that says when it was made.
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

// showCounted adds to the answer what there is of a SKU.
func (s *State) showCounted(no uint32) {
	s.showVersion(no)
	s.answer.Stock = s.stockOf(s.stock.at(no))
}

// counts is by how much a count at some time corrects what is booked. It refuses what can't be.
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
	owed, available := b.short-b.policy.BackorderLimit-change, b.accounts[accountAvailable]
	if owed > available && v.Left.SKU != v.SKU { // other shards may have them
		s.belowReserved(allocator.Shortage{SKU: v.SKU, Requested: owed, Available: available, Known: true})
		return 0, false
	}
	return change, true
}

// correct changes what counts add to what is booked. When units are missing it takes those that are for sale, and the SKU owes
// the rest.
func (s *State) correct(no uint32, change allocator.Quantity) {
	b := s.stock.at(no)
	owed, available := b.short-b.policy.BackorderLimit-change, b.accounts[accountAvailable]
	s.stock.adjust(no, -min(owed, available))
	b = s.stock.edit(no)
	b.counted, b.short = b.counted+change, b.policy.BackorderLimit+max(0, owed-available)
}

// settle pays what a SKU owes with units that came free, or has more of them sold ahead, and gives the rest to who waits.
// Other shards send theirs to the anchor.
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

// settleAway is settle for a shard that is not the anchor.
func (s *State) settleAway(no uint32) {
	s.sendSurplusToAnchor(no, s.freedKinds())
	b := s.stock.at(no)
	free := b.accounts[accountAvailable]
	if b.short > free || b.pulled > free {
		b = s.stock.edit(no)
		b.short, b.pulled = min(b.short, free), min(b.pulled, free)
	}
}

// settleTouched settles all SKUs of which the command at hand has changed something.
func (s *State) settleTouched() {
	for _, no := range s.stock.touched {
		if b := s.stock.at(no); b.policy.Short || b.policy.Deleted || b.short != 0 || b.policy.BackorderLimit != 0 || b.listed || b.kept != 0 || b.backlog != 0 {
			s.settle(no)
		}
	}
}
