package ledger

import "stockade/allocator"

// A limit on each command does not bound the totals that commands add to. The rules of format 7 therefore also limit
// the totals. A return or a shipment has already happened and must be accepted, so the ledger rejects the earlier
// command that would sell the units. The section "Running totals" in ../DESIGN.md lists all totals.

// exceedsMaxUnitsEverSold reports whether an exchange would raise the current plus the returned units of a line above
// allocator.MaxUnitsEverSold. That sum bounds every total in the line's records.LineProgress.
func (s *persistentState) exceedsMaxUnitsEverSold(sale *loadedSale, l *changeLine) bool {
	if !s.usesRules7() || l.oldIndexPlusOne == 0 {
		return false
	}
	returned := allocator.Quantity(sale.lines[l.oldIndexPlusOne-1].progress.Returned)
	return l.newQuantity+returned > allocator.MaxUnitsEverSold
}

// maxBucketTotal returns this shard's share of allocator.MaxSKUTotal.
func (s *persistentState) maxBucketTotal() allocator.Quantity {
	return allocator.MaxSKUTotal / allocator.Quantity(s.cfg.Shards)
}

// isExhausted reports whether a running total of a bucket has reached its limit. The bucket then accepts no new
// reservations and no changes of its stock. Its existing reservations can still be completed.
func (s *persistentState) isExhausted(b *bucket) bool {
	highest := max(b.initialAndRestocked, b.netAdjustments, b.receivedFromPeers, b.sentToPeers, b.shipped)
	highest = max(highest, b.unitsNotInStock, b.countCorrection)
	lowest := min(b.netAdjustments, b.countCorrection)
	return max(highest, -lowest) >= s.maxBucketTotal() && s.usesRules7()
}

// rejectIfExhausted rejects a change of the stock if the bucket is exhausted, and reports whether it did.
func (s *State) rejectIfExhausted(bucketNo uint32) bool {
	b := s.stock.at(bucketNo)
	if !s.isExhausted(b) {
		return false
	}
	s.rejectWithSKU(allocator.CodeQuantityLimitExceeded, b.sku())
	s.result.Limit = s.maxBucketTotal()
	return true
}
