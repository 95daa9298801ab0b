package ledger

import "stockade/allocator"

// This file applies restocks and adjustments. movements.go compares their times with the last count.

// restockIdempotently applies an allocator.Restock.
func (s *State) restockIdempotently(cmd *allocator.Restock) error {
	op := idempotentOp{kind: allocator.KindRestock, key: cmd.Key, fingerprint: cmd.Fingerprint, keyTime: cmd.KeyTime, sku: cmd.SKU}
	op.keyOutlivesSKU = cmd.FollowsReturn
	if cmd.FormerKey != (allocator.Key{}) && s.FingerprintOfKey(cmd.FormerKey) != 0 {
		op.key = cmd.FormerKey
	}
	return s.applyIdempotently(op, func() bool {
		s.restock(cmd)
		return s.finalizeUnlessTransferMayHelp(allocator.ClusterAvailable{})
	})
}

func (s *State) restock(cmd *allocator.Restock) {
	if cmd.ReturnedAfter != 0 && cmd.ReturnedAfter <= s.records.Receipts.PurgedSalesUntil {
		s.result.Code = allocator.CodeReturnPeriodOver
		return
	}
	bucketNo, ok := s.findAnchoredStockOrReject(cmd.SKU)
	if !ok && cmd.MayDiscard {
		s.resetResult() // The success uses up the key, so that a retry cannot restock a later SKU of the same name.
		return
	}
	if !ok || s.rejectIfExceedsMaxOnHand(bucketNo, cmd.Quantity) {
		return
	}
	s.stock.deposit(bucketNo, cmd.Quantity)
	s.setPolicyVersionResult(bucketNo)
	s.capOverdueAllocations(bucketNo, cmd.Quantity)
	s.recordStockMovement(allocator.EventRestocked, bucketNo, movement{units: cmd.Quantity, at: cmd.At, isIncoming: true}, cmd.Reference)
}

// adjust applies an allocator.Adjust.
func (s *State) adjust(cmd *allocator.Adjust) {
	bucketNo, ok := s.findAnchoredStockOrReject(cmd.SKU)
	if !ok || s.rejectIfUndoIsStale(bucketNo, cmd) {
		return
	}
	isUndo := cmd.FirstUndoAttemptAt != 0
	m := movement{units: cmd.Delta, at: cmd.At, isIncoming: (cmd.Delta > 0) != isUndo}
	if !s.changeUnitsOrReject(bucketNo, m, cmd.AllowNegative, cmd.ClusterAvailable) {
		return
	}
	s.setPolicyVersionResult(bucketNo)
	s.capOverdueAllocations(bucketNo, cmd.Delta)
	s.recordStockMovement(allocator.EventAdjusted, bucketNo, m, cmd.Reason)
	if cmd.AllowNegative {
		s.settlePossibleShortfall(bucketNo)
	}
}

// settlePossibleShortfall completes a command that may have caused a shortfall. The router waits until all shards have the policy
// version in the result, which stops the sale.
func (s *State) settlePossibleShortfall(bucketNo uint32) {
	s.recallPulledUnitsIfShort(bucketNo)
	s.settleAvailableUnits(bucketNo)
	s.setStockLevelsResult(bucketNo)
}

// changeUnitsOrReject changes the units of an anchor's bucket by a movement, which the caller must then record. If the movement
// is impossible, it sets a rejection and returns false.
func (s *State) changeUnitsOrReject(bucketNo uint32, m movement, allowsShortfall bool, clusterAvailable allocator.ClusterAvailable) bool {
	switch {
	case s.stockIncludes(bucketNo, m): // The on-hand stock will not change, so no check is needed.
		s.stock.adjust(bucketNo, m.units)
		return true
	case allowsShortfall && m.units < 0:
		if s.rejectIfTransferMayAvoidShortfall(s.stock.at(bucketNo), m.units, clusterAvailable) {
			return false
		}
		s.changeOnHandAllowingShortfall(bucketNo, m.units)
		return true
	case s.rejectIfExceedsMaxOnHand(bucketNo, m.units), s.rejectIfNotEnoughInStock(bucketNo, -m.units):
		return false
	}
	s.stock.adjust(bucketNo, m.units)
	s.noteRemoval(bucketNo, -m.units)
	return true
}
