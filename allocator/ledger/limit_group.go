package ledger

import (
	"slices"

	"stockade/allocator"
)

// SKUs with the same allocator.Policy.LimitGroup form a limit group and share one per-buyer limit. Examples are the
// sizes or the locations of one product. Each SKU keeps its own counters (buyer_counters.go), and validation adds
// them up. A group therefore takes effect as soon as it is set, and a reservation costs one lookup for each SKU in
// the group.

// inLimitGroup reports whether a SKU shares its per-buyer limit with a group.
func inLimitGroup(p *allocator.Policy) bool {
	return p.MaxPerBuyer != 0 && p.LimitGroup[0] != 0 && !p.Deleted
}

// updateLimitGroups updates the bucket lists of the limit groups when a bucket's policy changes. The lists are
// derived from the policies, and are not part of a snapshot.
func (s *stock) updateLimitGroups(bucketNo uint32, before, after *allocator.Policy) {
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

// inSameLimitGroup reports whether two different lines count against the same per-buyer limit.
func (s *stock) inSameLimitGroup(l, other *linePlan) bool {
	if l == other || !l.hasBucket || !other.hasBucket {
		return false
	}
	p, o := &s.at(l.bucket).policy, &s.at(other.bucket).policy
	return inLimitGroup(p) && inLimitGroup(o) && p.LimitGroup == o.LimitGroup
}

// setGroupUnitsInOtherLines sets l.groupUnitsInOtherLines to the units that the other lines of the request take from
// the same limit group.
func (s *stock) setGroupUnitsInOtherLines(l *linePlan, all []linePlan) {
	l.groupUnitsInOtherLines = 0
	for i := 0; l.hasBucket && inLimitGroup(&s.at(l.bucket).policy) && i < len(all); i++ {
		if s.inSameLimitGroup(l, &all[i]) {
			l.groupUnitsInOtherLines += all[i].Quantity
		}
	}
}

// buyerUnitsInRestOfGroup returns how many units a buyer has reserved or bought of the other SKUs in a bucket's
// limit group.
func (s *persistentState) buyerUnitsInRestOfGroup(buyer *allocator.BuyerHash, bucketNo uint32) (units allocator.Quantity) {
	p := &s.stock.at(bucketNo).policy
	if !inLimitGroup(p) {
		return 0
	}
	for _, other := range s.stock.limitGroups[p.LimitGroup] {
		if other != bucketNo {
			units += s.buyerCounters.units(s.buyerCounters.find(buyer, other))
		}
	}
	return units
}
