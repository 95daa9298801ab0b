package ledger

import (
	"slices"

	"stockade/allocator"
)

// setPolicy replaces a bucket's policy and returns the bucket. It also updates the name index, the limit groups and
// the list of watched SKUs.
func (s *stock) setPolicy(no uint32, p allocator.Policy) *bucket {
	b := s.edit(no)
	before := b.hash()
	s.regroup(no, &b.policy, &p)
	b.policy = p
	if after := b.hash(); after != before {
		s.byName.Remove(before, no)
		s.byName.Insert(after, no)
	}
	s.noteWatch(no, p.Watch)
	return b
}

// updateWatchedList adds a bucket to the sorted list of watched buckets, or removes it. The list is derived from
// the policies, and is not part of a snapshot.
func (s *stock) noteWatch(no uint32, watch bool) {
	i, found := slices.BinarySearch(s.watched, no)
	switch {
	case watch && !found:
		s.watched = slices.Insert(s.watched, i, no)
	case !watch && found:
		s.watched = slices.Delete(s.watched, i, i+1)
	}
}

// WatchedSKUs returns the stock levels of up to limit SKUs that have their own metric series and a bucket in this
// shard, oldest bucket first.
func (s *data) Watched(limit int) []allocator.Watched {
	numbers := s.stock.watched
	all := make([]allocator.Watched, min(len(numbers), limit))
	for i := range all {
		b := s.stock.at(numbers[i])
		all[i] = allocator.Watched{
			SKU:         b.sku().Clone(),
			Available:   b.accounts[accountAvailable],
			Reserved:    b.accounts[accountReserved],
			Committed:   b.accounts[accountCommitted],
			SafetyStock: b.accounts[accountSafety],
			Transit:     b.inTransit,
		}
	}
	return all
}
