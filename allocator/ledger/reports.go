package ledger

import "stockade/allocator"

// A client sends two kinds of command. A request, such as a reservation, is validated when it arrives. A report
// describes a physical event that has already happened: a shipment or its cancellation, a return, a restock, an
// adjustment, a dated move or an inventory count. A report is true no matter when it arrives. The following rules
// apply from format 5 on:
//   - The idempotency key of a successful command is retained for the return window, so that the command never
//     takes effect twice (see package records).
//   - A report is accepted even if its key is older than the retention period. A rejected report is not stored,
//     because a later command can supply what was missing.
//   - A report can state when the event happened (movements.go).
//   - Units that have not arrived do not count as shipped (preorder.go).
//   - Backorders and the waitlist receive units before new requests do (backorder_queue.go, waitlist.go).
//
// A log from before format 5 must replay exactly, so each of these rules checks format5Since.

// reportsPhysicalEvent reports whether commands of a kind describe an event that has already happened in the
// warehouse.
func reportsPhysicalEvent(k allocator.Kind) bool {
	return k == allocator.KindReturn || k == allocator.KindShip || k == allocator.KindCancelShipment ||
		k == allocator.KindRestock || k == allocator.KindAdjust || k == allocator.KindInventoryCount
}

// keyMayHaveBeenPurged reports whether an unknown idempotency key is so old that it may have been used and purged.
// keyTime is the creation time in the key, or zero if the key has none.
//
// The key of a change expires with the retention period in every format, because a change leaves no receipt, and a
// delayed duplicate would undo a newer change.
func (s *persistentState) keyMayHaveBeenPurged(kind allocator.Kind, keyTime allocator.Millis) bool {
	if kind == allocator.KindRestock || kind == allocator.KindAdjust || kind == allocator.KindMoveStock {
		// Only the keys that were purged before format 5 are in doubt. If a restored backup lacks one of these
		// operations, its stock levels lack the effect too, so applying it again is correct.
		return keyTime != 0 && keyTime <= s.format5Since-s.cfg.Retention
	}
	old := (s.format5Since == 0 || kind == allocator.KindChange) && keyTime+s.cfg.Retention < s.clock.now
	return keyTime != 0 && (old || keyTime <= s.keysPossiblyLostUntil)
}
