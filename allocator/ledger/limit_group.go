package ledger

import (
	"iter"
	"slices"

	"stockade/allocator"
)

// SKUs with the same allocator.Policy.LimitGroup form a limit group and share one per-buyer limit. Examples are the
// sizes or the locations of one product. Each SKU keeps its own counters (buyer_counters.go), and validation adds
// them up. A group therefore takes effect as soon as it is set, and a command costs one lookup for each SKU in the
// groups of its lines.

// inLimitGroup reports whether a SKU shares its per-buyer limit with a group.
func inLimitGroup(p *allocator.Policy) bool {
	return p.MaxPerBuyer != 0 && p.LimitGroup[0] != 0 && !p.Deleted
}

// updateLimitGroups updates the bucket lists of the limit groups when a bucket's policy changes. The lists are
// derived from the policies, and are not part of a snapshot.
func (s *stock) updateLimitGroups(bucketNo uint32, before, after *allocator.Policy) {
	if s.at(bucketNo).isAnchor {
		s.groupSpellings.update(before, after)
	}
	if inLimitGroup(before) == inLimitGroup(after) && before.LimitGroup == after.LimitGroup {
		return
	}
	if inLimitGroup(before) {
		members := slices.DeleteFunc(s.limitGroups[before.LimitGroup], func(member uint32) bool {
			return member == bucketNo
		})
		s.limitGroups[before.LimitGroup] = members
		if len(members) == 0 {
			delete(s.limitGroups, before.LimitGroup)
		}
	}
	if inLimitGroup(after) {
		at, _ := slices.BinarySearch(s.limitGroups[after.LimitGroup], bucketNo)
		s.limitGroups[after.LimitGroup] = slices.Insert(s.limitGroups[after.LimitGroup], at, bucketNo)
	}
}

// AnchoredSKURowsInGroup iterates over the SKUs of a limit group that this shard anchors, in the order of their
// creation. The state must not change meanwhile.
func (s *State) AnchoredSKURowsInGroup(group allocator.LimitGroup) iter.Seq[SKURow] {
	return func(yield func(SKURow) bool) {
		for _, member := range s.stock.limitGroups[group] {
			if b := s.stock.at(member); b.isAnchor && !yield(SKURow{(*View)(&s.persistentState), b}) {
				return
			}
		}
	}
}

// countUnitsInLimitGroups sets linePlan.unitsInRestOfGroup for all lines of a command. lineAt returns a line, and the
// units by which the command changes the buyer's count of that line's SKU.
func (s *persistentState) countUnitsInLimitGroups(
	buyer *allocator.BuyerHash, numLines int, lineAt func(i int) (*linePlan, allocator.Quantity),
) {
	var totals map[allocator.LimitGroup]allocator.Quantity // The buyer's units in each group after the command.
	for i := range numLines {
		line, change := lineAt(i)
		line.unitsInRestOfGroup = 0
		group := s.limitGroupOf(line)
		if group == nil {
			continue
		}
		if numLines == 1 { // A single line needs no map.
			line.unitsInRestOfGroup = s.buyerUnitsInGroup(buyer, group) - s.buyerUnits(buyer, line.bucket)
			return
		}
		if totals == nil {
			totals = make(map[allocator.LimitGroup]allocator.Quantity)
		}
		total, known := totals[*group]
		if !known {
			total = s.buyerUnitsInGroup(buyer, group)
		}
		totals[*group] = total + change
	}
	for i := 0; totals != nil && i < numLines; i++ {
		line, change := lineAt(i)
		if group := s.limitGroupOf(line); group != nil {
			line.unitsInRestOfGroup = totals[*group] - s.buyerUnits(buyer, line.bucket) - change
		}
	}
}

// countRequestedUnitsInLimitGroups calls countUnitsInLimitGroups for lines that add their whole quantity to the
// buyer's count.
func (s *persistentState) countRequestedUnitsInLimitGroups(buyer *allocator.BuyerHash, lines []linePlan) {
	s.countUnitsInLimitGroups(buyer, len(lines), func(i int) (*linePlan, allocator.Quantity) {
		return &lines[i], lines[i].Quantity
	})
}

// limitGroupOf returns the limit group of a line's SKU, or nil if the SKU is in no group.
func (s *persistentState) limitGroupOf(line *linePlan) *allocator.LimitGroup {
	if !line.hasBucket || !inLimitGroup(&s.stock.at(line.bucket).policy) {
		return nil
	}
	return &s.stock.at(line.bucket).policy.LimitGroup
}

// buyerUnitsInGroup returns how many units a buyer has reserved or bought of all SKUs in a limit group.
func (s *persistentState) buyerUnitsInGroup(
	buyer *allocator.BuyerHash, group *allocator.LimitGroup,
) (units allocator.Quantity) {
	for _, member := range s.stock.limitGroups[*group] {
		units += s.buyerUnits(buyer, member)
	}
	return units
}

// buyerUnits returns how many units of one bucket count against a buyer's limit.
func (s *persistentState) buyerUnits(buyer *allocator.BuyerHash, bucketNo uint32) allocator.Quantity {
	return s.buyerCounters.units(s.buyerCounters.find(buyer, bucketNo))
}

// bucketsOfSKUAndGroup returns the buckets of a SKU and of the other SKUs in its limit group. If this shard has no
// bucket of a SKU, it has never sold any of its units.
func (s *persistentState) bucketsOfSKUAndGroup(sku allocator.SKU, group allocator.LimitGroup) []uint32 {
	buckets := s.stock.limitGroups[group]
	if bucketNo, known := s.stock.find(sku); known && !slices.Contains(buckets, bucketNo) {
		return append([]uint32{bucketNo}, buckets...)
	}
	return buckets
}
