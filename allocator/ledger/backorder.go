package ledger

import "stockade/allocator"

// A backorder limit makes that many units of a SKU available before they are in stock. It is the opposite of safety
// stock: the anchor adds the units to the available account as if they had arrived, and counts them in
// bucket.unitsNotInStock. A restock adds to the available account too, so it covers the backorders without further
// bookkeeping. bucket.unitsNotInStock also includes units that an inventory count did not find. While it exceeds the
// limit, nothing is available, and freed or incoming units cover the excess first (see settleAvailableUnits).
//
// A reservation takes the in-stock units first. A line that receives other units records how many of its units are
// backordered. Units that are not in stock travel between shards in separate messages. In a non-anchor shard,
// bucket.unitsNotInStock counts only the available units that are not in stock.
//
// From format 5 on, the anchor counts in bucket.issuedBackorders all not-in-stock units that it has issued to
// reservations or to other shards. It can therefore compute the following without asking other shards:
//
//	unassigned units in stock == available + setAsideUnits + issuedBackorders - unitsNotInStock
//
// These units go to the backordered lines (see backorder_queue.go).

// backorderedIfTaking returns how many units would be backordered if q available units were taken now.
func (b *bucket) backorderedIfTaking(q allocator.Quantity) allocator.Quantity {
	return max(0, min(q, b.unitsNotInStock-b.accounts[accountAvailable]+q))
}

// availableInStock returns the number of available units that are physically in stock.
func (b *bucket) availableInStock() allocator.Quantity {
	return max(0, b.accounts[accountAvailable]-b.unitsNotInStock)
}

// deficitBeyondBackorderLimit returns by how many units the reserved and sold units exceed the stock plus the
// backorder limit.
func (b *bucket) deficitBeyondBackorderLimit() allocator.Quantity {
	return max(0, b.unitsNotInStock-b.policy.BackorderLimit)
}

// unassignedInStock returns the number of units at the anchor that are in stock and belong to no reservation. It is
// negative if reservations have units that count as in stock but are missing.
func (b *bucket) unassignedInStock() allocator.Quantity {
	return b.accounts[accountAvailable] + allocator.Quantity(b.setAsideUnits) + b.issuedBackorders - b.unitsNotInStock
}

// shortfall returns the number of units that count as in stock but are missing. An inventory count did not find
// them, they were reported as lost, or they were reported as shipped before they arrived. Only the anchor has a
// shortfall.
func (s *persistentState) shortfall(b *bucket) allocator.Quantity {
	switch {
	case !b.isAnchor:
		return 0
	case s.format5Since == 0:
		return b.deficitBeyondBackorderLimit()
	}
	return max(0, -b.unassignedInStock())
}

// backorderLimitAdjustment returns the change of the available units that applyBackorderLimit would make.
func (b *bucket) backorderLimitAdjustment() allocator.Quantity {
	return max(b.policy.BackorderLimit-b.unitsNotInStock, -b.accounts[accountAvailable])
}

// applyBackorderLimit adjusts the available units so that bucket.unitsNotInStock equals the backorder limit. It can
// only remove units that are still available.
func (s *State) applyBackorderLimit(bucketNo uint32) {
	if change := s.stock.at(bucketNo).backorderLimitAdjustment(); change != 0 {
		s.stock.adjust(bucketNo, change)
		s.noteRemoval(bucketNo, -change)
		s.stock.edit(bucketNo).unitsNotInStock += change
	}
}

// issueBackorderedPartOf returns how many of q available units are not in stock, and counts those as issued. The
// caller must then take the q units from the available account.
func (s *State) issueBackorderedPartOf(bucketNo uint32, q allocator.Quantity) allocator.Quantity {
	backordered := s.stock.at(bucketNo).backorderedIfTaking(q)
	if backordered > 0 && s.format5Since != 0 {
		if b := s.stock.edit(bucketNo); b.isAnchor {
			b.issuedBackorders += backordered
		} else {
			b.unitsNotInStock -= backordered
		}
	}
	return backordered
}

// releaseBackorderedUnits records that some of the units that have just become available are not in stock. It is
// the reverse of issueBackorderedPartOf.
func (s *State) releaseBackorderedUnits(bucketNo uint32, backordered allocator.Quantity) {
	switch {
	case backordered <= 0:
	case !s.stock.at(bucketNo).isAnchor:
		s.stock.edit(bucketNo).unitsNotInStock += backordered
	case s.format5Since != 0:
		s.stock.edit(bucketNo).issuedBackorders -= backordered
	}
}

// adjustIssuedBackorders changes bucket.issuedBackorders at the SKU's anchor, directly or by sending a message.
func (s *State) adjustIssuedBackorders(bucketNo uint32, change allocator.Quantity) {
	switch b := s.stock.at(bucketNo); {
	case change == 0 || b.policy.Deleted:
	case b.isAnchor:
		s.stock.edit(bucketNo).issuedBackorders += change
	default:
		s.outboxToAnchor(b).push(outboxEntry{kind: allocator.MessageBackorderTotalChanged, bucket: bucketNo, quantity: change})
	}
}

// releaseBackorderedPartOfLine handles the backordered units of a line that releases some units and keeps the rest. It
// returns how many units remain backordered. From format 5 on, a line releases its backordered units first.
func (s *State) releaseBackorderedPartOfLine(
	bucketNo uint32, backordered, released, remaining allocator.Quantity,
) allocator.Quantity {
	stillBackordered := max(0, backordered-released)
	if s.format5Since == 0 {
		stillBackordered = min(backordered, remaining)
	}
	s.releaseBackorderedUnits(bucketNo, backordered-stillBackordered)
	return stillBackordered
}

// takeUnits moves q available units of a bucket to the account of a reservation or a sale. It returns how many of them
// are backordered.
func (s *State) takeUnits(bucketNo uint32, to account, q allocator.Quantity) (backordered allocator.Quantity) {
	s.stock.createUnitsIfUntracked(bucketNo, q)
	backordered = s.issueBackorderedPartOf(bucketNo, q)
	s.stock.moveBetweenAccounts(bucketNo, accountAvailable, to, q)
	return backordered
}
