package ledger

import "stockade/allocator"

// updateWatchedList adds a bucket to the watched buckets, or removes it. The set is derived from the policies, and is
// not part of a snapshot.
func (s *stock) updateWatchedList(bucketNo uint32, watch bool) {
	if watch {
		s.bucketsWatchedForMetrics.add(bucketNo)
	} else {
		s.bucketsWatchedForMetrics.remove(bucketNo)
	}
}

// WatchedSKUStocks returns the stock levels of up to limit SKUs that have their own metric series and a bucket in this
// shard, oldest bucket first.
func (s *persistentState) WatchedSKUStocks(limit int) []allocator.WatchedSKUStock {
	watched := &s.stock.bucketsWatchedForMetrics
	all := make([]allocator.WatchedSKUStock, 0, min(watched.size, limit))
	for bucketNo := range watched.all() {
		if len(all) == limit {
			break
		}
		b := s.stock.at(bucketNo)
		all = append(all, allocator.WatchedSKUStock{
			SKU:         b.sku().Clone(),
			Available:   b.accounts[accountAvailable],
			Reserved:    b.accounts[accountReserved],
			Committed:   b.accounts[accountCommitted],
			SafetyStock: b.accounts[accountSafety],
			InTransit:   b.inTransit,
		})
	}
	return all
}
