package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// With a backorder limit that many units of a SKU are for sale before they are there. They are the opposite of safety
// stock: the anchor adds them to what is for sale, as if they had come in, and counts them in bucket.short. Whatever
// comes in is for sale beside them, so a restock pays what was sold ahead by itself. The same number has the units that a
// count did not find. Above the limit nothing is sold, and what comes free or comes in pays first; see settle.
//
// A shard sells first what is there. A line that gets other units is marked with how many it lacks. Between shards they
// travel in messages of their own, and bucket.short of a shard that is not the anchor counts those that are for sale there.
//
// Since BeginFacts the anchor counts all that it has handed out like this, in bucket.promised. So it knows without asking:
//
//	units that are there and nobody's == available + promised - short
//
// These go to the lines that lack some: see backlog.go.

// backordered is how many of q units that are taken from those for sale are not there.
func (b *bucket) backordered(q allocator.Quantity) allocator.Quantity {
	return max(0, min(q, b.short-b.accounts[accountAvailable]+q))
}

// there is how many units are for sale that are there.
func (b *bucket) there() allocator.Quantity { return max(0, b.accounts[accountAvailable]-b.short) }

// owed is how many units are held or sold beyond what is there and what may be sold ahead.
func (b *bucket) owed() allocator.Quantity { return max(0, b.short-b.policy.BackorderLimit) }

// spare is how many units at the anchor are there and nobody's. It is negative when buyers lack units that count as there.
func (b *bucket) spare() allocator.Quantity {
	return b.accounts[accountAvailable] + allocator.Quantity(b.kept) + b.promised - b.short
}

// missing is how many units count as there, and are not: a count did not find them, or they left before they came.
func (s *data) missing(b *bucket) allocator.Quantity {
	switch {
	case !b.anchor:
		return 0
	case s.facts == 0:
		return b.owed()
	}
	return max(0, -b.spare())
}

// lend has as many units for sale before they are there as the policy allows, or takes them back as far as nobody has
// them.
func (s *State) lend(no uint32) {
	b := s.stock.at(no)
	if change := max(b.policy.BackorderLimit-b.short, -b.accounts[accountAvailable]); change != 0 {
		s.stock.adjust(no, change)
		s.stock.edit(no).short += change
	}
}

// handOut is for q units that are about to be taken from those for sale. It returns how many of them are not there.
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

// handBack notes that so many of the units that are for sale again are not there.
func (s *State) handBack(no uint32, late allocator.Quantity) {
	switch {
	case late <= 0:
	case !s.stock.at(no).anchor:
		s.stock.edit(no).short += late
	case s.facts != 0:
		s.stock.edit(no).promised -= late
	}
}

// promise changes what a SKU's anchor counts as handed out.
func (s *State) promise(no uint32, change allocator.Quantity) {
	switch b := s.stock.at(no); {
	case change == 0 || b.policy.Deleted:
	case b.anchor:
		s.stock.edit(no).promised += change
	default:
		s.toAnchor(b).push(outboxEntry{kind: allocator.MessagePromised, bucket: no, quantity: change})
	}
}

// noteBackordered keeps how many units a line lacks, and returns by how many these are fewer now.
func (s *State) noteBackordered(all *records.Moves, place uint8, line int, units allocator.Quantity) (less allocator.Quantity) {
	at, ok := all.Search(place, line)
	if !ok && units == 0 {
		return 0
	}
	before := len(*all)
	m := all.Edit(place, line)
	less, m.Backordered = allocator.Quantity(m.Backordered)-units, uint32(units)
	if *m == (records.Move{Place: place, Line: uint8(line)}) {
		*all = slices.Delete(*all, at, at+1)
	}
	s.records.Receipts.Moves += len(*all) - before
	return less
}

// stillLacks is how many units a line lacks when it gives up some and keeps the rest: those that are not there go first.
func (s *data) stillLacks(lacks, less, rest allocator.Quantity) allocator.Quantity {
	if s.facts == 0 {
		return min(lacks, rest)
	}
	return max(0, lacks-less)
}

// giveUp is for a line of which some units are for sale again. It returns how many of them are not there.
func (s *State) giveUp(all *records.Moves, place uint8, line int, less, rest allocator.Quantity) (late allocator.Quantity) {
	if lacks := allocator.Quantity(all.Of(place, line).Backordered); lacks > 0 {
		return s.noteBackordered(all, place, line, s.stillLacks(lacks, less, rest))
	}
	return 0
}

// moveBackordered is for a reservation whose lines were changed.
func (s *State) moveBackordered(all *records.Moves, place uint8, lines []changeLine) {
	before := len(*all)
	*all = slices.DeleteFunc(*all, func(m records.Move) bool { return m.Place == place })
	s.records.Receipts.Moves += len(*all) - before
	for i := range lines {
		s.noteBackordered(all, place, i, lines[i].backordered)
	}
}
