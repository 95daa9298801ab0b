package ledger

import "stockade/allocator"

// A client sends two kinds of command. A request, such as a reservation, is validated when it arrives. A report
// describes a physical event that has already happened: a shipment or its cancellation, a return, a restock, an
// adjustment or an inventory count. A report is true no matter when it arrives. The following rules apply from format
// 5 on:
//   - The idempotency key of a successful command is retained for the return window, so that the command never
//     takes effect twice (see package records).
//   - A report is accepted even if its key is older than the retention period. A rejected report is not stored,
//     because a later command can supply what was missing.
//   - A report can state when the event happened (movements.go).
//   - Units that have not arrived do not count as shipped (preorder.go).
//   - Backorders and the waitlist receive units before new requests do (backorder_queue.go, waitlist.go).
//
// Before format 5 is enabled, replicas of older releases may apply the same log. Each of these rules therefore
// checks format5Since.

// enableFormat5 switches the shard to the rules of format 5. Unless the shard is new, keys from before the
// retention period may already have been used and purged, here or in another shard, so it marks them as uncertain.
func (s *State) enableFormat5() {
	if s.format5Since != 0 {
		return
	}
	s.ensureReceiptsEnabled()
	s.format5Since = 1
	if s.AppliedCommands() > 0 {
		s.format5Since = max(1, s.clock.now)
		s.keysPossiblyLostUntil = max(s.keysPossiblyLostUntil, s.clock.now-s.cfg.Retention)
	}
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		// Report the shipments that accumulated behind a message without a time.
		s.reportShippedChangeToAnchor(bucketNo, 0)
	}
	s.issueTicketsForLegacyBackorders()
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		if b := s.stock.at(bucketNo); b.isAnchor && (b.hasWaitlist || b.unitsNotInStock != 0 || b.backorderQueuesRef != 0) {
			s.settleAvailableUnits(bucketNo) // Under the new rules, waiting buyers may be entitled to more units.
		}
	}
}

// requiresFormat5 reports whether a command uses a feature of format 5, such as the time of a physical event. Such
// a command can arrive before allocator.EnableFormat5.
func requiresFormat5(c allocator.Command) bool {
	switch c := c.(type) {
	case *allocator.Ship:
		return c.At != 0
	case *allocator.ShipSoldBefore:
		return c.At != 0
	case *allocator.Return:
		return c.At != 0
	case *allocator.Restock:
		return c.At != 0
	case *allocator.Adjust:
		return c.At != 0
	case *allocator.InventoryCount:
		return c.At != 0
	case *allocator.JoinWaitlist:
		return c.EligibleAt != 0
	case *allocator.Exchange, *allocator.SetSalesState:
		return true
	case *allocator.PutSKU:
		return c.Policy.RequiresFormat5()
	case *allocator.MoveStock:
		return c.Policy.RequiresFormat5()
	}
	return false
}

// UsesFormat5 reports whether the shard applies the rules of format 5 or a later format.
func (s *persistentState) UsesFormat5() bool { return s.format5Since != 0 }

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
