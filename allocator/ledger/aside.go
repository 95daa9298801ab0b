package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// A move reassigns units from one SKU to another, such as a partner's SKU. The anchor of the source SKU applies
// both sides in one log entry: its own bucket of the target SKU receives the units, and transfers them to the
// target's anchor. Every unit therefore belongs to exactly one SKU at all times, and travels like any other unit.
//
// A move with a due time is an allocation: the unsold units go back to the source SKU at that time. The anchor of
// the target SKU stores the allocation. Its leader proposes the move back, because other shards may have the units
// by then.

// allocation describes units that a SKU has received from another SKU and must move back at dueAt.
type loan struct {
	bucket uint32
	at     allocator.Millis
	units  allocator.Quantity
	home   allocator.SKU
}

// allocationList contains the allocations of all SKUs that this shard anchors, sorted by bucket.
type loans []loan

// rangeForBucket returns the index range of a bucket's allocations. It uses a binary search, because thousands of
// SKUs can have allocations.
func (l loans) of(no uint32) (first, end int) {
	first, _ = slices.BinarySearchFunc(l, no, func(l loan, no uint32) int { return cmp.Compare(l.bucket, no) })
	end = first
	for end < len(l) && l[end].bucket == no {
		end++
	}
	return first, end
}

// find returns the index of an allocation, or -1 if the allocation does not exist.
func (l loans) find(no uint32, home allocator.SKU, at allocator.Millis) int {
	for i, end := l.of(no); i < end; i++ {
		if l[i].at == at && l[i].home == home {
			return i
		}
	}
	return -1
}

// add inserts an allocation, or merges it into an existing one with the same SKUs and due time.
func (l *loans) add(more loan) {
	if i := l.find(more.bucket, more.home, more.at); i >= 0 {
		(*l)[i].units += more.units
		return
	}
	_, end := l.of(more.bucket)
	*l = slices.Insert(*l, end, more)
}

// deductMovedBack reduces the allocations from sourceSKU by units that a client has already moved back to that SKU.
func (l *loans) repay(no uint32, home allocator.SKU, units allocator.Quantity) {
	for i, end := l.of(no); i < end; i++ {
		if o := &(*l)[i]; o.home == home {
			paid := min(o.units, units)
			o.units -= paid
			units -= paid
		}
	}
	l.dropPaid(no)
}

// capOverdue limits the total of a bucket's overdue allocations to the given number of available units. Units that
// buyers have reserved then no longer move back. See capOverdueAllocations.
func (l *loans) keepOff(no uint32, now allocator.Millis, left allocator.Quantity) {
	for i, end := l.of(no); i < end; i++ {
		if o := &(*l)[i]; o.at <= now {
			o.units = min(o.units, left)
			left -= o.units
		}
	}
	l.dropPaid(no)
}

// removeEmpty removes the allocations of a bucket that have no units left.
func (l *loans) dropPaid(no uint32) {
	first, end := l.of(no)
	left := slices.DeleteFunc((*l)[first:end], func(l loan) bool { return l.units == 0 })
	*l = slices.Delete(*l, first+len(left), end)
}

// moveStock applies a command that moves units from one SKU to another, or that ends an allocation.
func (s *State) moveStock(v *allocator.MoveStock) {
	no, ok := s.stocked(v.SKU)
	if !ok {
		return
	}
	s.startReceipts()
	if v.Back {
		s.endLoan(no, v)
		return
	}
	to, ok := s.receiver(v)
	if !ok || s.lacks(no, v.Quantity) {
		return
	}
	s.moveTo(no, to, v.Quantity, v.BackAt)
	s.loans.repay(no, v.To, v.Quantity)
	s.showVersion(no)
}

// resolveMoveTarget returns this shard's bucket of the SKU that receives a move. If another shard anchors that SKU,
// it creates a missing bucket from the policy in the command. If the move is impossible, it sets a rejection and
// returns false.
func (s *State) receiver(v *allocator.MoveStock) (no uint32, ok bool) {
	anchor := allocator.Anchor(v.To, s.cfg.InUse)
	if anchor == s.cfg.Shard {
		return s.stocked(v.To)
	}
	no = s.bucketFor(v.To, v.Policy)
	switch {
	case s.stock.at(no).policy.Deleted:
		s.refuseSKU(allocator.CodeSKUNotFound, v.To)
	case s.stock.at(no).policy.Composed:
		s.refuseSKU(allocator.CodeSKUComposed, v.To)
	case s.outboxes[anchor].full():
		s.refuseSKU(allocator.CodeOutboxFull, v.To)
	default:
		return no, true
	}
	return 0, false
}

// moveUnitsToSKU moves available units from one bucket to the bucket of another SKU, and transfers them to that
// SKU's anchor. A non-zero backAt makes the move an allocation.
func (s *State) moveTo(from, to uint32, units allocator.Quantity, backAt allocator.Millis) {
	s.stock.adjust(from, -units)
	s.stock.adjust(to, units)
	gives, gets := s.stock.at(from), s.stock.at(to)
	if !gives.policy.Deleted {
		s.goods(allocator.EventMoved, from, -units, 0, string(gets.sku()))
	}
	if gets.anchor {
		s.hearMoved(to, units, gives.sku(), backAt)
		return
	}
	peer := allocator.Anchor(gets.sku(), s.cfg.InUse)
	s.stock.send(to, peer, units)
	// The target's anchor needs the source SKU's policy in case it has to send the units back.
	s.outboxes[peer].push(outboxEntry{bucket: from})
	ticket := uint64(backAt/allocator.BackAtUnit)<<32 | uint64(from)
	s.outboxes[peer].push(outboxEntry{kind: allocator.MessageMoved, bucket: to, quantity: units, ticket: ticket})
}

// returnMovedUnitsToSource sends moved units back to their source SKU, because the target SKU was deleted while the
// units were in transit. If the source SKU was deleted too, the units stay here and are written off.
func (s *State) turnBack(no uint32, m *allocator.Message) {
	home, known := s.stock.findBorn(m.From, allocator.Millis(m.Ticket))
	if known && !s.stock.at(home).policy.Deleted {
		s.moveTo(no, home, m.Quantity, 0)
	}
}

// onMovedUnitsReceived records at the anchor of the target SKU that units have arrived from another SKU.
func (s *State) hearMoved(no uint32, units allocator.Quantity, from allocator.SKU, backAt allocator.Millis) {
	s.goods(allocator.EventMoved, no, units, 0, string(from))
	if backAt == 0 {
		s.ownUnits(no, units)
	} else {
		s.loans.add(loan{bucket: no, at: backAt, units: units, home: from.Clone()})
	}
}

// endAllocation moves the units of an allocation back to the source SKU, as far as they are available and in stock
// in this shard. The rest of the allocation remains while any shard has unsold units, such as reserved units or
// units in transit. If the source SKU was deleted, the units stay with the target SKU permanently.
func (s *State) endLoan(no uint32, v *allocator.MoveStock) {
	i := s.loans.find(no, v.To, v.BackAt)
	if i < 0 {
		return
	}
	units := min(s.loans[i].units, v.Left.Units)
	goes := min(units, s.stock.at(no).there())
	if v.Policy.Deleted {
		units, goes = 0, 0
	}
	if goes == 0 {
		s.loans[i].units = units
		s.loans.dropPaid(no)
		return
	}
	if to, ok := s.receiver(v); ok {
		s.loans[i].units = units - goes
		s.loans.dropPaid(no)
		s.moveTo(no, to, goes, 0) // This can change other allocations.
	}
}

// Allocations lists the allocations that a SKU anchored here has received and that are due at or before until. An
// empty sku selects all SKUs.
func (s *data) Loans(sku allocator.SKU, until allocator.Millis) (all []allocator.Loan) {
	first, end := 0, len(s.loans)
	if sku != "" {
		no, ok := s.stock.find(sku)
		if !ok {
			return nil
		}
		first, end = s.loans.of(no)
	}
	for _, l := range s.loans[first:end] {
		if l.at <= until {
			target := s.stock.at(l.bucket).sku().Clone()
			all = append(all, allocator.Loan{SKU: target, Home: l.home, At: l.at, Units: l.units})
		}
	}
	return all
}
