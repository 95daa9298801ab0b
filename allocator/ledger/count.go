package ledger

import "stockade/allocator"

// An inventory count corrects the on-hand stock. The count is compared with the book inventory at the time of counting
// (movements.go), not with the current on-hand stock. Stock can therefore move in the meantime, and a repeated count
// changes nothing:
//
//	on hand == book inventory + bucket.countCorrection
//
// If a count finds fewer units than are reserved and committed, it removes all available units, and the remainder is
// a shortfall. allocator.Policy.AnchorNeedsStock then makes all shards send freed units to the anchor, where the units
// cover the shortfall before anything is sold.

// applyInventoryCount applies an allocator.InventoryCount. It ignores a count that is older than the last one.
func (s *State) applyInventoryCount(cmd *allocator.InventoryCount) {
	bucketNo, ok := s.findAnchoredStockOrReject(cmd.SKU)
	if !ok {
		return
	}
	s.ensureReceiptsEnabled()
	if cmd.IsUndo() {
		s.undoInventoryCount(bucketNo, cmd)
		return
	}
	before := s.stock.at(bucketNo).countState()
	at := s.recordedCountTime(bucketNo, cmd.At)
	if cmd.At != 0 && (at < s.format5Since || at < s.clock.now-allocator.MaxInventoryCountAge) {
		s.rejectWithSKU(allocator.CodeCountTooOld, cmd.SKU)
		return
	}
	if b := s.stock.at(bucketNo); cmd.At == 0 || at >= b.lastTimedCountAt { // Otherwise, a later count is in effect.
		change, ok := s.computeCountCorrection(bucketNo, cmd, at)
		if !ok {
			return
		}
		s.applyCountCorrection(bucketNo, change)
		if cmd.At != 0 {
			s.stock.edit(bucketNo).lastTimedCountAt = at
			s.rememberIfFutureCount(bucketNo, futureCount{statedAt: cmd.At, recordedAt: at})
		} else if s.usesRules6() {
			s.stock.edit(bucketNo).lastUntimedCountAt = s.clock.now
		}
		s.recallPulledUnitsIfShort(bucketNo)
		s.settleAvailableUnits(bucketNo)
		if change != 0 {
			s.emitSKUEvent(allocator.EventStockCounted, bucketNo, change, cmd.Reason)
		}
	}
	s.extendCountChain(bucketNo, before, cmd.Key)
	s.setStockLevelsResult(bucketNo)
}

// recallPulledUnitsIfShort makes other shards send their pulled units back when a count or a loss leaves a
// shortfall. It is needed only if allocator.Policy.AnchorNeedsStock is already set, because setting that flag sends
// the policy anyway.
func (s *State) recallPulledUnitsIfShort(bucketNo uint32) {
	b := s.stock.at(bucketNo)
	if s.format5Since == 0 || s.numActiveShards == 1 || !b.policy.AnchorNeedsStock || s.shortfall(b) == 0 || s.anyOutboxFull() {
		return
	}
	if s.usesRules6() {
		s.sendPolicyToActiveShards(bucketNo)
	} else {
		s.publishPolicy(bucketNo, b.policy) // This also sets the update time.
	}
}

// OnHandAfterCount predicts how many units of a SKU would be on hand after an inventory count that states its time.
// The result is negative if more units have left than were there. Those units are part of the shortfall.
func (s *persistentState) OnHandAfterCount(sku allocator.SKU, c allocator.CountedStock) allocator.Quantity {
	bucketNo, known := s.stock.find(sku)
	if !known {
		return c.Units
	}
	b, at := s.stock.at(bucketNo), s.recordedCountTime(bucketNo, c.At)
	if at < b.lastTimedCountAt {
		return b.bookInventory() + b.countCorrection
	}
	return c.Units + b.bookInventory() - s.bookInventoryAt(bucketNo, at)
}

// setStockLevelsResult adds the version and the stock levels of a SKU to the result.
func (s *State) setStockLevelsResult(bucketNo uint32) {
	s.setPolicyVersionResult(bucketNo)
	s.result.Stock = s.stockLevelsOf(s.stock.at(bucketNo))
}

// computeCountCorrection returns by how many units an inventory count at the given time changes the on-hand stock. If
// the count cannot be applied, it sets a rejection and returns false.
func (s *State) computeCountCorrection(
	bucketNo uint32, cmd *allocator.InventoryCount, at allocator.Millis,
) (change allocator.Quantity, ok bool) {
	booked := cmd.Booked
	switch {
	case cmd.At != 0:
		booked = s.bookInventoryAt(bucketNo, at)
	case s.format5Since != 0:
		if limit := s.maxPastBookInventory(bucketNo); booked > limit {
			s.result.Code = allocator.CodeBookedTooHigh
			s.setRejectionDetails(cmd.SKU, booked, 0)
			s.result.Limit = limit
			return 0, false
		}
	}
	b := s.stock.at(bucketNo)
	change = cmd.Counted - booked - b.countCorrection
	if change > 0 && s.rejectIfExceedsMaxOnHand(bucketNo, change) {
		return 0, false
	}
	if s.rejectIfTransferMayAvoidShortfall(b, change, cmd.ClusterAvailable) {
		return 0, false
	}
	return change, true
}

// rejectIfTransferMayAvoidShortfall rejects a change of the on-hand stock that needs more available units than the
// anchor has, because other shards may have them. It accepts the change once the leader has searched those shards
// and attached clusterAvailable. It reports whether it rejected the command.
func (s *State) rejectIfTransferMayAvoidShortfall(
	b *bucket, change allocator.Quantity, clusterAvailable allocator.ClusterAvailable,
) bool {
	deficit := b.unitsNotInStock - b.policy.BackorderLimit - change
	available := b.accounts[accountAvailable]
	if deficit <= available || clusterAvailable.SKU == b.sku() {
		return false
	}
	shortage := allocator.Shortage{SKU: b.sku(), Requested: deficit, Available: available, HasBucket: true}
	s.rejectRemovalBeyondAvailable(shortage)
	return true
}

// applyCountCorrection changes the on-hand stock without changing the book inventory.
func (s *State) applyCountCorrection(bucketNo uint32, change allocator.Quantity) {
	s.changeOnHandAllowingShortfall(bucketNo, change)
	s.stock.edit(bucketNo).countCorrection += change
}

// changeOnHandAllowingShortfall changes the on-hand stock and the book inventory at the anchor. Missing units reduce
// the available units first, and the remainder becomes a shortfall.
func (s *State) changeOnHandAllowingShortfall(bucketNo uint32, change allocator.Quantity) {
	b := s.stock.at(bucketNo)
	deficit := b.unitsNotInStock - b.policy.BackorderLimit - change
	available := b.accounts[accountAvailable]
	removed := min(deficit, available)
	s.stock.adjust(bucketNo, -removed)
	s.noteRemoval(bucketNo, removed)
	b = s.stock.edit(bucketNo)
	b.unitsNotInStock = b.policy.BackorderLimit + max(0, deficit-available)
}

// settleAvailableUnits decides where the available units of a bucket go after a change. At the anchor, it covers the
// shortfall, applies the backorder limit, serves the waitlist and the backorder tickets, and updates
// allocator.Policy.AnchorNeedsStock. Any other shard sends its surplus to the anchor if the SKU keeps its stock there.
//
// A change of these steps may need a change of isSettled too.
func (s *State) settleAvailableUnits(bucketNo uint32) {
	s.releaseSetAsideUnits(bucketNo)
	b := s.stock.at(bucketNo)
	if b.policy.Untracked {
		s.stock.discardUntrackedUnits(bucketNo)
		return
	}
	if b.policy.Deleted {
		s.writeOffDeletedStock(bucketNo)
	}
	switch {
	case !b.isAnchor:
		s.settleNonAnchorUnits(bucketNo)
		return
	case b.policy.Deleted:
		return
	}
	s.applyBackorderLimit(bucketNo)
	s.serveWaitlist(bucketNo)
	s.serveBackorderTickets(bucketNo)
	b = s.stock.at(bucketNo)
	anchorNeedsStock := b.deficitBeyondBackorderLimit() > 0 ||
		s.numActiveShards > 1 && (b.hasWaitlist || s.stock.hasBackorderTickets(b) || s.shortfall(b) > 0)
	if b.policy.AnchorNeedsStock != anchorNeedsStock && !s.anyOutboxFull() {
		s.setAnchorNeedsStock(bucketNo, anchorNeedsStock)
	}
}

// settleNonAnchorUnits sends a bucket's surplus to the anchor. It then caps unitsNotInStock and unitsPulledFromAnchor,
// which count subsets of the available units.
func (s *State) settleNonAnchorUnits(bucketNo uint32) {
	s.sendSurplusToAnchor(bucketNo, s.messageKindsForFreedUnits())
	b := s.stock.at(bucketNo)
	available := b.accounts[accountAvailable]
	if b.unitsNotInStock > available || b.unitsPulledFromAnchor > available {
		b = s.stock.edit(bucketNo)
		b.unitsNotInStock = min(b.unitsNotInStock, available)
		b.unitsPulledFromAnchor = min(b.unitsPulledFromAnchor, available)
	}
}

// settleTouchedBuckets calls settleAvailableUnits for the buckets that the current command has changed. It
// skips ordinary SKUs, which are tracked, have no shortfall, backorders or waitlist, and are not deleted.
func (s *State) settleTouchedBuckets() {
	for _, bucketNo := range s.stock.touchedBuckets {
		b := s.stock.at(bucketNo)
		if b.policy.AnchorNeedsStock || b.policy.Deleted || b.unitsNotInStock != 0 || b.policy.BackorderLimit != 0 ||
			b.hasWaitlist || b.setAsideUnits != 0 || b.backorderQueuesRef != 0 || b.policy.Untracked {
			s.settleAvailableUnits(bucketNo)
		}
	}
}
