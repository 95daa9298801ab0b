package ledger

import (
	"iter"
	"slices"

	"stockade/allocator"
)

// SKUs with the same allocator.Policy.LimitGroup form a limit group and share one per-buyer limit. Examples are the
// sizes or the locations of one product. Each SKU keeps its own counters (buyer_counters.go), and validation adds
// them up. A group therefore takes effect as soon as it is set, and a command examines either the buyer's
// counters or the SKUs of the group, whichever are fewer.

// inLimitGroup reports whether a SKU shares its per-buyer limit with a group.
func inLimitGroup(p *allocator.Policy) bool {
	return p.MaxPerBuyer != 0 && p.LimitGroup[0] != 0 && !p.Deleted
}

// updateLimitGroups updates the members of the limit groups when a bucket's policy changes. The members are
// derived from the policies, and are not part of a snapshot.
func (s *stock) updateLimitGroups(bucketNo uint32, before, after *allocator.Policy) {
	if s.at(bucketNo).isAnchor {
		s.groupSpellings.update(before, after)
	}
	if inLimitGroup(before) == inLimitGroup(after) && before.LimitGroup == after.LimitGroup {
		return
	}
	if inLimitGroup(before) {
		members := s.limitGroups[before.LimitGroup]
		members.remove(bucketNo)
		s.limitGroups[before.LimitGroup] = members
		if members.size == 0 {
			delete(s.limitGroups, before.LimitGroup)
		}
	}
	if inLimitGroup(after) {
		members := s.limitGroups[after.LimitGroup]
		members.add(bucketNo)
		s.limitGroups[after.LimitGroup] = members
	}
}

// checkLimitGroups verifies that the members of the limit groups match the policies.
func (s *stock) checkLimitGroups() error {
	var groups []allocator.LimitGroup
	sizes := make(map[allocator.LimitGroup]int)
	for bucketNo := range uint32(s.buckets.Len()) {
		b := s.at(bucketNo)
		if !inLimitGroup(&b.policy) {
			continue
		}
		if sizes[b.policy.LimitGroup] == 0 {
			groups = append(groups, b.policy.LimitGroup)
		}
		sizes[b.policy.LimitGroup]++
		if members := s.limitGroups[b.policy.LimitGroup]; !members.contains(bucketNo) {
			return invariantErrorf("SKU %s is missing from its limit group", b.sku())
		}
	}
	if len(groups) != len(s.limitGroups) {
		return invariantErrorf("counted %d limit groups, expected %d", len(groups), len(s.limitGroups))
	}
	for _, group := range groups {
		if members := s.limitGroups[group]; members.size != sizes[group] {
			return invariantErrorf("counted %d SKUs in limit group %s, expected %d", sizes[group], group.String(), members.size)
		}
	}
	return nil
}

// AnchoredSKURowsInGroup iterates over the SKUs of a limit group that this shard anchors, in the order of their
// creation. The state must not change meanwhile.
func (s *State) AnchoredSKURowsInGroup(group allocator.LimitGroup) iter.Seq[SKURow] {
	return func(yield func(SKURow) bool) {
		members := s.stock.limitGroups[group]
		for member := range members.all() {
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
	counters := &s.buyerCounters
	indexes, _ := counters.countersOf(buyer, new(counterBuffer))
	if len(indexes) == 0 {
		return 0
	}
	if members := s.stock.limitGroups[*group]; members.size < len(indexes) {
		for member := range members.all() {
			units += s.buyerUnits(buyer, member)
		}
		return units
	}
	for _, index := range indexes {
		if e := counters.entries.At(index); s.stock.isInGroup(e.bucket, group) && !counters.isOutdated(e) {
			units += e.units
		}
	}
	return units
}

func (s *stock) isInGroup(bucketNo uint32, group *allocator.LimitGroup) bool {
	p := &s.at(bucketNo).policy
	return inLimitGroup(p) && p.LimitGroup == *group
}

// buyerUnits returns how many units of one bucket count against a buyer's limit.
func (s *persistentState) buyerUnits(buyer *allocator.BuyerHash, bucketNo uint32) allocator.Quantity {
	return s.buyerCounters.units(s.buyerCounters.find(buyer, bucketNo))
}

// bucketsOfSKUAndGroup returns the buckets of a SKU and of the other SKUs in its limit group. If this shard has no
// bucket of a SKU, it has never sold any of its units.
func (s *persistentState) bucketsOfSKUAndGroup(sku allocator.SKU, group allocator.LimitGroup) []uint32 {
	var buckets []uint32
	if bucketNo, ok := s.findSKUOutsideGroup(sku, &group); ok {
		buckets = append(buckets, bucketNo)
	}
	members := s.stock.limitGroups[group]
	return slices.AppendSeq(buckets, members.all())
}

// findSKUOutsideGroup returns the bucket of a SKU, unless this shard has none or it is in the limit group.
func (s *persistentState) findSKUOutsideGroup(sku allocator.SKU, group *allocator.LimitGroup) (bucketNo uint32, ok bool) {
	bucketNo, ok = s.stock.find(sku)
	return bucketNo, ok && !s.stock.isInGroup(bucketNo, group)
}
