package ledger

import "stockade/allocator"

// The undo of a bulk job must not race with the job's own delayed commands, and must not override later changes.

// sealKey applies an allocator.SealKey, which either reports when a key was used or makes the key unusable. A
// sealed key is recorded as an adjustment with an empty fingerprint, so a later command with that key is rejected
// with allocator.CodeKeyReused.
func (s *State) sealKey(c *allocator.SealKey) error {
	handle, _, seen := s.records.Find(&c.Key)
	switch {
	case !seen && s.returnsOver(c.Since):
		s.answer.Code = allocator.CodeKeyExpired
	case s.DoneWith(c.Key) == 0:
		return s.once(keyed{kind: allocator.KindAdjust, key: c.Key, sku: c.SKU}, func() bool { return true })
	case s.records.Page(handle.Slot) == nil: // Only a receipt is left, and it has no time.
		s.answer.Through = uint64(c.Since)
	default:
		page, record := s.records.At(handle)
		if page.AnswerOf(record).OK() { // A PutSKU also records its rejection.
			s.answer.Through = uint64(record.Ended)
		}
	}
	return nil
}

// rejectsUndo rejects an Adjust that reverts a movement, if a later count or a new SKU of the same name has replaced
// the stock that the movement changed. It reports whether it rejected the command.
func (s *State) rejectsUndo(no uint32, c *allocator.Adjust) bool {
	b := s.stock.at(no)
	switch {
	case c.UndoSince == 0:
		return false
	case s.returnsOver(c.UndoSince): // The key of an earlier attempt may have been purged.
		s.refuseSKU(allocator.CodeKeyExpired, c.SKU)
	case max(b.countedAt, b.bookedCountAt) >= c.At, b.created > c.At:
		s.refuseSKU(allocator.CodePreconditionFailed, c.SKU)
	default:
		return false
	}
	return true
}
