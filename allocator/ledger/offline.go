package ledger

import "stockade/allocator"

// These reads serve the commands that compare a backup with later data, and therefore have the states of all shards.

// WasPurged reports whether this shard has passed a reservation ID, and no longer has its record. A sale can still have
// a receipt.
func (s *persistentState) WasPurged(id allocator.ReservationID) bool { return s.recordWasPurged(id) }

// SettledOnHand returns the units of a SKU that are on hand once its anchor has learned of all shipments and moves in
// the other shards. It returns false if the SKU does not exist or is untracked. shards is indexed by shard ID, and has
// nil for a shard that is lost.
func SettledOnHand(shards []*State, anchor allocator.ShardID, sku allocator.SKU) (allocator.Quantity, bool) {
	atAnchor := shards[anchor].findLiveBucket(sku)
	if atAnchor == nil || atAnchor.policy.Untracked {
		return 0, false
	}
	onHand := -atAnchor.unitsNotInStock
	for _, s := range shards {
		if b := s.findLiveBucket(sku); b != nil && b.policy.Incarnation == atAnchor.policy.Incarnation {
			onHand += b.initialAndRestocked + b.netAdjustments - b.shipped
		}
	}
	return max(0, onHand), true
}

// findLiveBucket returns the bucket of a SKU that was not deleted, or nil. s may be nil.
func (s *State) findLiveBucket(sku allocator.SKU) *bucket {
	if s == nil {
		return nil
	}
	bucketNo, ok := s.stock.find(sku)
	if !ok || s.stock.at(bucketNo).policy.Deleted {
		return nil
	}
	return s.stock.at(bucketNo)
}
