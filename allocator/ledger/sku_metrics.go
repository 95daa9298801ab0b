package ledger

import (
	"slices"

	"stockade/allocator"
)

// updateWatchedList adds a bucket to the sorted list of watched buckets, or removes it. The list is derived from
// the policies, and is not part of a snapshot.
func (s *stock) updateWatchedList(bucketNo uint32, watch bool) {
	i, found := slices.BinarySearch(s.bucketsWatchedForMetrics, bucketNo)
	switch {
	case watch && !found:
		s.bucketsWatchedForMetrics = slices.Insert(s.bucketsWatchedForMetrics, i, bucketNo)
	case !watch && found:
		s.bucketsWatchedForMetrics = slices.Delete(s.bucketsWatchedForMetrics, i, i+1)
	}
}

// WatchedSKUStocks returns the stock levels of up to limit SKUs that have their own metric series and a bucket in this
// shard, oldest bucket first.
func (s *persistentState) WatchedSKUStocks(limit int) []allocator.WatchedSKUStock {
	numbers := s.stock.bucketsWatchedForMetrics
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
