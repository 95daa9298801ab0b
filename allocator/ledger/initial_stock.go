package ledger

import "stockade/allocator"

// A creation records what it knows about the shelf:
//
//	Creation            The stock includes these movements that are reported later
//	With a count time   all up to that time, like any count
//	With units only     the incoming ones from before the creation, until the first count
//	Empty               none
//
// Units without a time may come from any earlier moment. Taking them for a count at the creation would swallow earlier losses
// and till sales, and would override the real count of last night. The SKUs of earlier formats count as created with units,
// which can only sell less.

// recordInitialCount stores what a command that creates a SKU says about its initial stock. It leaves the chain of counts
// empty, so that the undo of an import can still delete the SKU.
func (s *State) recordInitialCount(bucketNo uint32, cmd *allocator.PutSKU) {
	s.stock.edit(bucketNo).createdEmptyOrCounted = s.usesRules13() && (cmd.OnHand == 0 || cmd.CountedAt != 0)
	if cmd.CountedAt == 0 {
		return
	}
	at := s.timeOrLogTime(cmd.CountedAt)
	s.stock.edit(bucketNo).lastTimedCountAt = at
	s.rememberIfFutureCount(bucketNo, futureCount{statedAt: cmd.CountedAt, recordedAt: at})
}

// initialStockAt returns allocator.BucketReport.InitialStockAt.
func (s *persistentState) initialStockAt(b *bucket) allocator.Millis {
	if !s.usesRules13() || !b.isAnchor || b.createdEmptyOrCounted || b.lastTimedCountAt != 0 || b.lastUntimedCountAt != 0 {
		return 0
	}
	return b.created
}

// arrivedBefore reports whether an incoming movement states a time before the given one.
func (m movement) arrivedBefore(at allocator.Millis) bool {
	return m.isIncoming && m.at != 0 && m.at < at
}
