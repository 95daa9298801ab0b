package ledger

import "stockade/allocator"

// The undo of a bulk job must not race with the job's own delayed commands, and must not override later changes.

// reportUseOrSealKey applies an allocator.SealKey, which either reports when a key was used or makes the key unusable.
// A sealed key is recorded as an adjustment with an empty fingerprint, so a later command with that key is rejected
// with allocator.CodeKeyReused.
func (s *State) reportUseOrSealKey(c *allocator.SealKey) error {
	handle, _, seen := s.records.FindByKey(&c.Key)
	fingerprint := s.SKUOperationFingerprint(c.Key)
	switch {
	case !seen && s.returnWindowExpired(c.FirstSentAt):
		s.result.Code = allocator.CodeKeyExpired
	case fingerprint == 0 || fingerprint == allocator.SealedKeyFingerprint:
		op := idempotentOp{kind: allocator.KindAdjust, key: c.Key, sku: c.SKU}
		return s.applyIdempotently(op, func() bool { return true })
	case s.records.Page(handle.Slot) == nil: // Only a receipt is left, and it has no time.
		s.result.Scalar = uint64(c.FirstSentAt)
	default:
		page, record := s.records.At(handle)
		if page.StoredResultOf(record).OK() { // A PutSKU also records its rejection.
			s.result.Scalar = uint64(record.Ended)
		}
	}
	return nil
}

// rejectIfUndoIsStale rejects an Adjust that reverts a movement, if it cannot be known whether the stock still has the
// movement's units. It reports whether it rejected the command.
func (s *State) rejectIfUndoIsStale(bucketNo uint32, c *allocator.Adjust) bool {
	switch {
	case c.FirstUndoAttemptAt == 0:
		return false
	case s.returnWindowExpired(c.FirstUndoAttemptAt): // The key of an earlier attempt may have been purged.
		s.rejectWithSKU(allocator.CodeKeyExpired, c.SKU)
	case c.IsStaleUndo(s.stock.at(bucketNo).created, s.stock.at(bucketNo).countState()):
		s.rejectWithSKU(allocator.CodePreconditionFailed, c.SKU)
	default:
		return false
	}
	return true
}

// countState returns the effect that inventory counts have had on a bucket.
func (b *bucket) countState() allocator.CountState {
	return allocator.CountState{
		Chain:           b.countChain,
		Correction:      b.countCorrection,
		TimedAt:         b.lastTimedCountAt,
		UntimedAt:       b.lastUntimedCountAt,
		PreviousTimedAt: b.previousTimedCountAt,
	}
}

// extendCountChain records that a count was accepted in the given state. A count that was ignored because of its age is
// recorded too, because the undo of the newer count would otherwise bring back stock from before both.
func (s *State) extendCountChain(bucketNo uint32, before allocator.CountState, key allocator.Key) {
	if s.usesRules6() {
		b := s.stock.edit(bucketNo)
		b.countChain = before.ChainAfter(key)
		b.previousTimedCountAt = before.TimedAt
	}
}

// preventUndoIfInEarlierStock runs for every movement. If an earlier count or the initial stock included the movement, the
// state that an undo would restore is outdated: it would apply the movement twice.
func (s *State) preventUndoIfInEarlierStock(bucketNo uint32, m movement) {
	b := s.stock.at(bucketNo)
	isInPreviousCount := s.includedInLastCount(bucketNo, m.at) && m.at <= b.previousTimedCountAt
	isInInitialStock := s.usesRules13() && b.countChain != 0 && !b.createdEmptyOrCounted && m.arrivedBefore(b.created)
	if isInPreviousCount || isInInitialStock {
		chain := b.countState().ChainAfter(allocator.Key{})
		s.stock.edit(bucketNo).countChain = chain
	}
}

// undoInventoryCount applies an allocator.CountUndo. Like a count, it can leave a shortfall.
func (s *State) undoInventoryCount(bucketNo uint32, cmd *allocator.InventoryCount) {
	b := s.stock.at(bucketNo)
	restore := cmd.Undo.Restore
	change := restore.Correction - b.countCorrection
	switch {
	case b.countChain == restore.Chain: // The count was never applied, or has already been undone.
		s.setStockLevelsResult(bucketNo)
		return
	case b.countChain != cmd.Undo.IfChain:
		s.rejectWithSKU(allocator.CodePreconditionFailed, cmd.SKU)
		return
	case change > 0 && s.rejectIfExceedsMaxOnHand(bucketNo, change),
		s.rejectIfTransferMayAvoidShortfall(b, change, cmd.ClusterAvailable):
		return
	}
	s.applyCountCorrection(bucketNo, change)
	b = s.stock.edit(bucketNo)
	b.countChain = restore.Chain
	b.lastTimedCountAt = restore.TimedAt
	b.lastUntimedCountAt = restore.UntimedAt
	b.previousTimedCountAt = restore.PreviousTimedAt
	s.recallPulledUnitsIfShort(bucketNo)
	s.settleAvailableUnits(bucketNo)
	if change != 0 {
		s.emitSKUEvent(allocator.EventStockCounted, bucketNo, change, cmd.Reason)
	}
	s.setStockLevelsResult(bucketNo)
}
