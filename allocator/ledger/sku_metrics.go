package ledger

import (
	"slices"

	"stockade/allocator"
)

// updateWatchedList adds a bucket to the sorted list of watched buckets, or removes it. The list is derived from
// the policies, and is not part of a snapshot.
func (s *stock) updateWatchedList(bucketNo uint32, watch bool) {
	i, found := slices.BinarySearch(s.watchedBuckets, bucketNo)
	switch {
	case watch && !found:
		s.watchedBuckets = slices.Insert(s.watchedBuckets, i, bucketNo)
	case !watch && found:
		s.watchedBuckets = slices.Delete(s.watchedBuckets, i, i+1)
	}
}

// WatchedSKUs returns the stock levels of up to limit SKUs that have their own metric series and a bucket in this
// shard, oldest bucket first.
func (s *persistentState) WatchedSKUs(limit int) []allocator.WatchedSKUStock {
	numbers := s.stock.watchedBuckets
	all := make([]allocator.WatchedSKUStock, min(len(numbers), limit))
	for i := range all {
		b := s.stock.at(numbers[i])
		all[i] = allocator.WatchedSKUStock{
			SKU:         b.sku().Clone(),
			Available:   b.accounts[accountAvailable],
			Reserved:    b.accounts[accountReserved],
			Committed:   b.accounts[accountCommitted],
			SafetyStock: b.accounts[accountSafety],
			InTransit:   b.inTransit,
		}
	}
	return all
}
