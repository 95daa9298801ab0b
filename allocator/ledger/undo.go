package ledger

import "stockade/allocator"

// The undo of a bulk job must not race with the job's own delayed commands, and must not override later changes.

// reportUseOrSealKey applies an allocator.SealKey, which either reports when a key was used or makes the key unusable.
// A sealed key is recorded as an adjustment with an empty fingerprint, so a later command with that key is rejected
// with allocator.CodeKeyReused.
func (s *State) reportUseOrSealKey(c *allocator.SealKey) error {
	handle, _, seen := s.records.FindByKey(&c.Key)
	switch {
	case !seen && s.returnWindowExpired(c.FirstSentAt):
		s.result.Code = allocator.CodeKeyExpired
	case s.SKUOperationFingerprint(c.Key) == 0:
		op := idempotentOp{kind: allocator.KindAdjust, key: c.Key, sku: c.SKU}
		return s.applyIdempotently(op, func() bool { return true })
	case s.records.Page(handle.Slot) == nil: // Only a receipt is left, and it has no time.
		s.result.SeqPartsOrTime = uint64(c.FirstSentAt)
	default:
		page, record := s.records.At(handle)
		if page.StoredResultOf(record).OK() { // A PutSKU also records its rejection.
			s.result.SeqPartsOrTime = uint64(record.Ended)
		}
	}
	return nil
}

// rejectIfUndoIsStale rejects an Adjust that reverts a movement, if a later count or a new SKU of the same name has
// replaced the stock that the movement changed. It reports whether it rejected the command.
func (s *State) rejectIfUndoIsStale(bucketNo uint32, c *allocator.Adjust) bool {
	b := s.stock.at(bucketNo)
	switch {
	case c.FirstUndoAttemptAt == 0:
		return false
	case s.returnWindowExpired(c.FirstUndoAttemptAt): // The key of an earlier attempt may have been purged.
		s.rejectWithSKU(allocator.CodeKeyExpired, c.SKU)
	case max(b.lastTimedCountAt, b.lastUntimedCountAt) >= c.At, b.created > c.At:
		s.rejectWithSKU(allocator.CodePreconditionFailed, c.SKU)
	default:
		return false
	}
	return true
}
