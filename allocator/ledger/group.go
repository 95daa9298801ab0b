package ledger

import (
	"slices"

	"stockade/allocator"
)

// SKUs with the same Policy.Group share the limit for buyers: the sizes of a product, and its places. Each SKU keeps its own counters
// (purchase.go), and they are added up when a line is judged. So a group holds from the moment in which it is set, and a reservation
// costs one look for each SKU of it.

// grouped reports whether the SKU shares a limit.
func grouped(p *allocator.Policy) bool { return p.MaxPerBuyer != 0 && p.Group[0] != 0 && !p.Deleted }

// regroup keeps the lists of the groups' buckets, when one gets another policy. They are no part of the state.
func (s *stock) regroup(no uint32, before, after *allocator.Policy) {
	if grouped(before) == grouped(after) && before.Group == after.Group {
		return
	}
	if grouped(before) {
		if s.groups[before.Group] = slices.DeleteFunc(s.groups[before.Group], func(o uint32) bool { return o == no }); len(s.groups[before.Group]) == 0 {
			delete(s.groups, before.Group)
		}
	}
	if grouped(after) {
		at, _ := slices.BinarySearch(s.groups[after.Group], no)
		s.groups[after.Group] = slices.Insert(s.groups[after.Group], at, no)
	}
}

// sameLimit reports whether the units of another line count for the limit of one.
func (s *stock) sameLimit(l, other *planned) bool {
	if l == other || !l.known || !other.known {
		return false
	}
	p, o := &s.at(l.bucket).policy, &s.at(other.bucket).policy
	return grouped(p) && grouped(o) && p.Group == o.Group
}

// countBeside notes for a line what the other lines of its request take of the same limit.
func (s *stock) countBeside(l *planned, all []planned) {
	l.beside = 0
	for i := 0; l.known && grouped(&s.at(l.bucket).policy) && i < len(all); i++ {
		if s.sameLimit(l, &all[i]) {
			l.beside += all[i].Quantity
		}
	}
}

// boughtBeside is what counts for a buyer of the other SKUs that share the limit of one.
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
