package ledger

import (
	"cmp"
	"slices"
)

// Deferred tickets, a due time and a resume of all sales each call for settling the buckets that have tickets or a
// waitlist. Most of those buckets are simply sold out, so settleAvailableUnits would change nothing. The ledger
// therefore visits only stock.unsettledBuckets.
//
// The set is derived data, and is not part of a snapshot. It may also contain buckets that no longer need a visit.
// Replicas can differ in those, so the set is read only through listUnsettledBuckets.

// isSettled reports whether settleAvailableUnits would neither change nor schedule anything for a bucket with tickets
// or a waitlist. That stays true as time passes and as sales stop or resume. The conditions must cover every step of
// settleAvailableUnits.
func (s *persistentState) isSettled(bucketNo uint32) bool {
	b := s.stock.at(bucketNo)
	switch {
	case s.format5Since == 0, !b.isAnchor, b.policy.Untracked, b.policy.Deleted:
		return false
	case b.setAsideUnits != 0, b.backorderLimitAdjustment() != 0, b.unassignedInStock() > 0:
		return false
	case b.policy.AnchorNeedsStock != (b.deficitBeyondBackorderLimit() > 0 || s.numActiveShards > 1):
		return false
	case !b.hasWaitlist:
		return true
	}
	l := s.waitlists.find(bucketNo)
	isSoldOut := s.offerableUnits(bucketNo) == 0 && l.shouldSetAside
	return isSoldOut && l.setAsideDeadline == 0 && max(b.policy.SaleStarts, l.maxBlockedUntil) <= s.clock.now
}

// needsSettling reports whether a bucket must be in stock.unsettledBuckets.
func (s *persistentState) needsSettling(bucketNo uint32) bool {
	b := s.stock.at(bucketNo)
	return (b.hasWaitlist || s.stock.hasBackorderTickets(b)) && !s.isSettled(bucketNo)
}

// noteIfUnsettled must be called after a change of a bucket, of its tickets or of its waitlist. checkAndClearTouched
// does that for all touched buckets.
func (s *State) noteIfUnsettled(bucketNo uint32) {
	if s.needsSettling(bucketNo) {
		s.stock.unsettledBuckets.add(bucketNo)
	}
}

// rebuildUnsettledBuckets fills the set after a snapshot was read, or after the number of active shards has changed.
func (s *State) rebuildUnsettledBuckets() {
	for l := range s.waitlists.lists.All() {
		if !s.isSettled(l.bucket) {
			s.stock.unsettledBuckets.add(l.bucket)
		}
	}
	for i := range uint32(s.stock.backorderQueues.Len()) {
		if l := s.stock.backorderQueues.At(i); l.numTickets() > 0 && !s.isSettled(l.bucket) {
			s.stock.unsettledBuckets.add(l.bucket)
		}
	}
}

// listUnsettledBuckets returns the buckets that need settling and match a filter, in ascending order. It also drops the
// buckets that no longer need settling from the set.
func (s *State) listUnsettledBuckets(matches func(*bucket) bool) (buckets []uint32) {
	var remaining bucketSet
	for bucketNo := range s.stock.unsettledBuckets.all() {
		if !s.needsSettling(bucketNo) {
			continue
		}
		remaining.add(bucketNo)
		if matches(s.stock.at(bucketNo)) {
			buckets = append(buckets, bucketNo)
		}
	}
	s.stock.unsettledBuckets = remaining
	return buckets
}

// unsettledBucketsWithWaitlist returns the buckets whose waitlists must be served, in ascending order.
func (s *State) unsettledBucketsWithWaitlist() []uint32 {
	return s.listUnsettledBuckets(func(b *bucket) bool { return b.hasWaitlist })
}

// unsettledBucketsWithTickets returns the buckets whose tickets must be served, in the order in which their queues
// were created.
func (s *State) unsettledBucketsWithTickets() []uint32 {
	buckets := s.listUnsettledBuckets(s.stock.hasBackorderTickets)
	slices.SortFunc(buckets, func(a, b uint32) int {
		return cmp.Compare(s.stock.at(a).backorderQueuesRef, s.stock.at(b).backorderQueuesRef)
	})
	return buckets
}

// checkUnsettledBuckets verifies that the set contains every bucket that needs settling.
func (s *persistentState) checkUnsettledBuckets() error {
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		if s.needsSettling(bucketNo) && !s.stock.unsettledBuckets.contains(bucketNo) {
			return invariantErrorf("SKU %s is missing from the unsettled buckets", s.stock.at(bucketNo).sku())
		}
	}
	return nil
}
