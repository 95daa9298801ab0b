package ledger

import (
	"slices"

	"stockade/allocator"
)

// setPolicy sets a bucket's policy, and updates the lists of watched SKUs and of groups, and where the bucket is found.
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

// noteWatch keeps the list of watched buckets sorted by number. The list is not
// part of the state: it follows from the policies.
func (s *stock) noteWatch(no uint32, watch bool) {
	i, found := slices.BinarySearch(s.watched, no)
	switch {
	case watch && !found:
		s.watched = slices.Insert(s.watched, i, no)
	case !watch && found:
		s.watched = slices.Delete(s.watched, i, i+1)
	}
}

// Watched returns the watched SKUs of which this shard has a bucket, the oldest
// buckets first, at most limit of them.
func (s *data) Watched(limit int) []allocator.Watched {
	numbers := s.stock.watched
	all := make([]allocator.Watched, min(len(numbers), limit))
	for i := range all {
		b := s.stock.at(numbers[i])
		all[i] = allocator.Watched{
			SKU: b.sku().Clone(), Available: b.accounts[accountAvailable], Reserved: b.accounts[accountReserved],
			Committed: b.accounts[accountCommitted], SafetyStock: b.accounts[accountSafety], Transit: b.inTransit,
		}
	}
	return all
}
