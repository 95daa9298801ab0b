package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A backorder limit makes that many units of a SKU available before they are in stock. It is the opposite of safety
// stock: the anchor adds the units to the available account as if they had arrived, and counts them in
// bucket.notInStock. A restock adds to the available account too, so it covers the backorders without further
// bookkeeping. bucket.notInStock also includes units that an inventory count did not find. While it exceeds the limit,
// nothing is available, and freed or incoming units cover the excess first (see reconcileBucket).
//
// A shard sells its in-stock units first. A line that receives other units records how many of its units are
// backordered. Units that are not in stock travel between shards in separate messages. In a non-anchor shard,
// bucket.notInStock counts only the available units that are not in stock.
//
// From format 5 on, the anchor counts in bucket.issuedBackorders all not-in-stock units that it has issued to
// reservations or to other shards. It can therefore compute the following without asking other shards:
//
//	unassigned units in stock == available + issuedBackorders - notInStock
//
// These units go to the backordered lines (see backorder_queue.go).

// backorderedPartOf returns how many units would be backordered if q available units were taken now.
func (b *bucket) backordered(q allocator.Quantity) allocator.Quantity {
	return max(0, min(q, b.short-b.accounts[accountAvailable]+q))
}

// availableInStock returns the number of available units that are physically in stock.
func (b *bucket) there() allocator.Quantity { return max(0, b.accounts[accountAvailable]-b.short) }

// deficitBeyondBackorderLimit returns by how many units the reserved and sold units exceed the stock plus the
// backorder limit.
func (b *bucket) owed() allocator.Quantity { return max(0, b.short-b.policy.BackorderLimit) }

// unassignedInStock returns the number of units at the anchor that are in stock and belong to no reservation. It is
// negative if reservations have units that count as in stock but are missing.
func (b *bucket) spare() allocator.Quantity {
	return b.accounts[accountAvailable] + allocator.Quantity(b.kept) + b.promised - b.short
}

// shortfall returns the number of units that count as in stock but are missing. Either an inventory count did not
// find them, or they were reported as shipped before they arrived. Only the anchor has a shortfall.
func (s *data) missing(b *bucket) allocator.Quantity {
	switch {
	case !b.anchor:
		return 0
	case s.facts == 0:
		return b.owed()
	}
	return max(0, -b.spare())
}

// applyBackorderLimit adjusts the available units so that bucket.notInStock equals the backorder limit. It can only
// remove units that are still available.
func (s *State) lend(no uint32) {
	b := s.stock.at(no)
	if change := max(b.policy.BackorderLimit-b.short, -b.accounts[accountAvailable]); change != 0 {
		s.stock.adjust(no, change)
		s.stock.edit(no).short += change
	}
}

// issueBackorderedUnits returns how many of q available units are not in stock, and counts those as issued. The
// caller must then take the q units from the available account.
func (s *State) handOut(no uint32, q allocator.Quantity) allocator.Quantity {
	late := s.stock.at(no).backordered(q)
	if late > 0 && s.facts != 0 {
		if b := s.stock.edit(no); b.anchor {
			b.promised += late
		} else {
			b.short -= late
		}
	}
	return late
}

// releaseBackorderedUnits records that some of the units that have just become available are not in stock. It is
// the reverse of issueBackorderedUnits.
func (s *State) handBack(no uint32, late allocator.Quantity) {
	switch {
	case late <= 0:
	case !s.stock.at(no).anchor:
		s.stock.edit(no).short += late
	case s.facts != 0:
		s.stock.edit(no).promised -= late
	}
}

// adjustIssuedBackorders changes bucket.issuedBackorders at the SKU's anchor, directly or by sending a message.
func (s *State) promise(no uint32, change allocator.Quantity) {
	switch b := s.stock.at(no); {
	case change == 0 || b.policy.Deleted:
	case b.anchor:
		s.stock.edit(no).promised += change
	default:
		s.toAnchor(b).push(outboxEntry{kind: allocator.MessagePromised, bucket: no, quantity: change})
	}
}

// setLineBackordered stores the number of backordered units of a line, and returns by how much that number has
// decreased.
func (s *State) noteBackordered(
	all *records.Moves, place uint8, line int, units allocator.Quantity,
) (less allocator.Quantity) {
	at, ok := all.Search(place, line)
	if !ok && units == 0 {
		return 0
	}
	before := len(*all)
	m := all.Edit(place, line)
	less = allocator.Quantity(m.Backordered) - units
	m.Backordered = uint32(units)
	if *m == (records.Move{Place: place, Line: uint8(line)}) {
		*all = slices.Delete(*all, at, at+1)
	}
	s.records.Receipts.Moves += len(*all) - before
	return less
}

// backorderedAfterReduction returns how many units of a line remain backordered when the line releases some units
// and keeps the rest. From format 5 on, a line releases its backordered units first.
func (s *data) stillLacks(lacks, less, rest allocator.Quantity) allocator.Quantity {
	if s.facts == 0 {
		return min(lacks, rest)
	}
	return max(0, lacks-less)
}

// reduceLineBackordered updates the backordered units of a line that releases some units and keeps the rest. It
// returns how many of the released units were backordered.
func (s *State) giveUp(
	all *records.Moves, place uint8, line int, less, rest allocator.Quantity,
) (late allocator.Quantity) {
	if lacks := allocator.Quantity(all.Of(place, line).Backordered); lacks > 0 {
		return s.noteBackordered(all, place, line, s.stillLacks(lacks, less, rest))
	}
	return 0
}

// rewriteBackorderedLines stores the backordered units of all lines of a reservation after a change, which may have
// reordered the lines.
func (s *State) moveBackordered(all *records.Moves, place uint8, lines []changeLine) {
	before := len(*all)
	*all = slices.DeleteFunc(*all, func(m records.Move) bool { return m.Place == place })
	s.records.Receipts.Moves += len(*all) - before
	for i := range lines {
		s.noteBackordered(all, place, i, lines[i].backordered)
	}
}
