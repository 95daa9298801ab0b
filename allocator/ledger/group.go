package ledger

import (
	"slices"

	"stockade/allocator"
)

// SKUs with the same allocator.Policy.Group form a limit group and share one per-buyer limit. Examples are the
// sizes or the locations of one product. Each SKU keeps its own counters (buyer_counters.go), and validation adds
// them up. A group therefore takes effect as soon as it is set, and a reservation costs one lookup for each SKU in
// the group.

// inLimitGroup reports whether a SKU shares its per-buyer limit with a group.
func grouped(p *allocator.Policy) bool { return p.MaxPerBuyer != 0 && p.Group[0] != 0 && !p.Deleted }

// updateLimitGroups updates the bucket lists of the limit groups when a bucket's policy changes. The lists are
// derived from the policies, and are not part of a snapshot.
func (s *stock) regroup(no uint32, before, after *allocator.Policy) {
	if grouped(before) == grouped(after) && before.Group == after.Group {
		return
	}
	if grouped(before) {
		members := slices.DeleteFunc(s.groups[before.Group], func(member uint32) bool { return member == no })
		s.groups[before.Group] = members
		if len(members) == 0 {
			delete(s.groups, before.Group)
		}
	}
	if grouped(after) {
		at, _ := slices.BinarySearch(s.groups[after.Group], no)
		s.groups[after.Group] = slices.Insert(s.groups[after.Group], at, no)
	}
}

// inSameLimitGroup reports whether two different lines count against the same per-buyer limit.
func (s *stock) sameLimit(l, other *planned) bool {
	if l == other || !l.known || !other.known {
		return false
	}
	p, o := &s.at(l.bucket).policy, &s.at(other.bucket).policy
	return grouped(p) && grouped(o) && p.Group == o.Group
}

// sumOtherLinesInGroup sets l.groupUnitsInOtherLines to the units that the other lines of the request take from the
// same limit group.
func (s *stock) countBeside(l *planned, all []planned) {
	l.beside = 0
	for i := 0; l.known && grouped(&s.at(l.bucket).policy) && i < len(all); i++ {
		if s.sameLimit(l, &all[i]) {
			l.beside += all[i].Quantity
		}
	}
}

// buyerUnitsInRestOfGroup returns how many units a buyer has reserved or bought of the other SKUs in a bucket's
// limit group.
func (s *data) boughtBeside(buyer *allocator.Buyer, no uint32) (units allocator.Quantity) {
	p := &s.stock.at(no).policy
	if !grouped(p) {
		return 0
	}
	for _, other := range s.stock.groups[p.Group] {
		if other != no {
			units += s.purchases.units(s.purchases.find(buyer, other))
		}
	}
	return units
}
