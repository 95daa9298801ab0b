package ledger

import (
	"cmp"

	"stockade/allocator"
)

// A reservation that predates a reset (buyer_resets.go) can still gain units through a change, an exchange, a waitlist
// offer, a late confirmation or a new buyer. Those units count against the limit, but the line's older units do not.
// The line therefore cannot refer to a counter itself, and a grownLine does that for the added units. A line that
// shrinks gives up its older units first.
//
// Units that replace older units of the same limit group do not count, so a buyer can change the size of an old order.

// grownLine contains the units that a line has gained since a reset. It outlives the record of its reservation.
type grownLine struct {
	seq        uint64
	bucket     uint32
	counterRef uint32             // The counter that includes addedUnits. It may have been reset since.
	addedUnits allocator.Quantity // Always positive.
}

// Compare orders lines by sequence number and bucket.
func (l grownLine) Compare(other grownLine) int {
	return cmp.Or(cmp.Compare(l.seq, other.seq), cmp.Compare(l.bucket, other.bucket))
}

// addedUnits returns the units that a line has gained since the latest reset of its buyer's count.
func (c *buyerCounters) addedUnits(buyer *allocator.BuyerHash, bucket uint32, seq uint64) allocator.Quantity {
	if l := c.grownLines.Find(grownLine{seq: seq, bucket: bucket}); l != nil && l.counterRef == c.find(buyer, bucket) {
		return l.addedUnits
	}
	return 0
}

// planReplacements sets linePlan.replacementUnits for the lines of a plan. The older units that shrinking lines give up
// go to the growing lines of the same limit group. A growing line must predate a reset too, because a return or a limit
// backfill would otherwise treat its units as counted.
func (s *persistentState) planReplacements(plan *changePlan) {
	if s.buyerCounters.resets.isEmpty() {
		return
	}
	givenUp := make(map[allocator.LimitGroup]allocator.Quantity)
	for i := range plan.lines {
		l := &plan.lines[i]
		if group := s.limitGroupOf(&l.linePlan); group != nil && l.newQuantity < l.oldQuantity && s.keepsUnitsFromBeforeReset(plan, l) {
			givenUp[*group] += l.oldQuantity - l.newQuantity + s.buyerCounterDelta(plan, l)
		}
	}
	for i := range plan.lines {
		l := &plan.lines[i]
		if group := s.limitGroupOf(&l.linePlan); group != nil && l.Quantity > 0 && s.keepsUnitsFromBeforeReset(plan, l) {
			l.replacementUnits = min(l.Quantity, givenUp[*group])
			givenUp[*group] -= l.replacementUnits
		}
	}
}

// countAddedUnits counts units that a reservation from before a reset gains. It counts them even if the SKU has no
// limit, because a limit backfill could not distinguish them from the line's older units. Like a backfill, it then skips a
// buyer whom a split has moved to another shard. If the SKU has a limit, validation has excluded such a buyer.
func (s *State) countAddedUnits(buyer *allocator.BuyerHash, bucket uint32, seq uint64, units allocator.Quantity) {
	if units == 0 || s.stock.at(bucket).policy.MaxPerBuyer == 0 && s.reassignedToOtherHome(&allocator.Key{}, buyer) {
		return
	}
	c := &s.buyerCounters
	ref := s.addToBuyerCounter(buyer, bucket, units)
	key := grownLine{seq: seq, bucket: bucket, counterRef: ref}
	if l := c.grownLines.Find(key); l != nil && l.counterRef != ref {
		c.capAddedUnits(bucket, seq, 0) // The line has grown before the latest reset too.
	}
	c.grownLines.Edit(key, c.copyOnWriteEpoch).addedUnits += units
}

// capAddedUnits lowers the added units of a line to the units that the line still has.
func (c *buyerCounters) capAddedUnits(bucket uint32, seq uint64, remaining allocator.Quantity) {
	key := grownLine{seq: seq, bucket: bucket}
	if l := c.grownLines.Find(key); l == nil || l.addedUnits <= remaining {
		return
	}
	l := c.grownLines.Edit(key, c.copyOnWriteEpoch)
	c.subtract(l.counterRef, l.addedUnits-remaining)
	l.addedUnits = remaining
	if remaining == 0 {
		c.grownLines.Delete(key, c.copyOnWriteEpoch)
	}
}

// dropGrownLinesOfResetCounters removes the added units that no longer count, so that their counters can be freed.
func (c *buyerCounters) dropGrownLinesOfResetCounters() {
	c.grownLines.DeleteFunc(func(l grownLine) bool {
		if c.existsAndNotReset(l.counterRef) {
			return false
		}
		c.subtract(l.counterRef, l.addedUnits)
		return true
	}, c.copyOnWriteEpoch)
}
