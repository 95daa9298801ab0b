package ledger

import "stockade/allocator"

// An untracked SKU, such as postage or a download, never sells out. Its policy applies like any other, but it has no
// stock. A shard creates the units that a reservation takes, and discards the units that become available again. Both
// count as adjustments, so the invariant of the bucket and the stock reconciliation need no special case.
//
// Between commands, the bucket has no available units. Transfers therefore carry only the policy. Shipments and returns
// are not stock movements, and are not reported to the anchor.

// reservableUnits returns the number of units that a line can take from a bucket.
func (b *bucket) reservableUnits() allocator.Quantity {
	if b.policy.Untracked {
		return allocator.UntrackedAvailable
	}
	return b.accounts[accountAvailable]
}

// hasGoods reports whether the units of a bucket must be packed and shipped. The result for an order's line never changes,
// because a deleted SKU keeps its bucket, and a new SKU of the same name gets another one.
func (s *stock) hasGoods(bucketNo uint32) bool { return !s.at(bucketNo).policy.Untracked }

// createUnitsIfUntracked makes q units of an untracked SKU available. The caller must take them at once.
func (s *stock) createUnitsIfUntracked(bucketNo uint32, q allocator.Quantity) {
	if s.at(bucketNo).policy.Untracked {
		s.adjust(bucketNo, q)
	}
}

// discardUntrackedUnits removes the available units of an untracked SKU.
func (s *stock) discardUntrackedUnits(bucketNo uint32) {
	if q := s.at(bucketNo).accounts[accountAvailable]; q != 0 {
		s.adjust(bucketNo, -q)
	}
}

// checkUntracked returns ErrInvariant if the bucket of an untracked SKU has stock, or data that only stock needs.
func (b *bucket) checkUntracked() error {
	stock := b.accounts[accountAvailable] | b.accounts[accountSafety] | b.initialAndRestocked | b.unitsNotInStock
	if b.policy.Untracked && (stock != 0 || b.firstFlowRef|b.movementLogRef != 0 || b.hasWaitlist) {
		return invariantErrorf("bucket for untracked SKU %s has stock, transfers, movements or a waitlist", b.sku())
	}
	return nil
}
