package allocator

import (
	"bytes"
	"fmt"
	"slices"
)

// SKUs with the same Policy.Group share the limit for buyers: the sizes of a product, and its places. Each SKU keeps its own counters
// (purchase.go), and they are added up when a line is judged. So a group holds from the moment in which it is set, and a reservation
// costs one look for each SKU of it.

// Group is the name of a group, filled up with zeros; all zeros: none.
type Group [MaxGroupLen]byte

// String is the name.
func (g Group) String() string { return string(g.name()) }

func (g *Group) name() []byte { return bytes.TrimRight(g[:], "\x00") }

// MarshalText implements encoding.TextMarshaler.
func (g Group) MarshalText() ([]byte, error) { return g.name(), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (g *Group) UnmarshalText(name []byte) error {
	if len(name) > len(g) {
		return fmt.Errorf("a group with a name of %d bytes", len(name))
	}
	*g = GroupOf(string(name))
	return nil
}

// GroupOf is the group with a name of up to MaxGroupLen bytes.
func GroupOf(name string) (g Group) {
	copy(g[:], name)
	return g
}

// grouped reports whether the SKU shares a limit.
func (p *Policy) grouped() bool { return p.MaxPerBuyer != 0 && p.Group[0] != 0 && !p.Deleted }

// regroup keeps the lists of the groups' buckets, when one gets another policy. They are no part of the state.
func (s *stock) regroup(no uint32, before, after *Policy) {
	if before.grouped() == after.grouped() && before.Group == after.Group {
		return
	}
	if before.grouped() {
		if s.groups[before.Group] = slices.DeleteFunc(s.groups[before.Group], func(o uint32) bool { return o == no }); len(s.groups[before.Group]) == 0 {
			delete(s.groups, before.Group)
		}
	}
	if after.grouped() {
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
	return p.grouped() && o.grouped() && p.Group == o.Group
}

// countBeside notes for a line what the other lines of its request take of the same limit.
func (s *stock) countBeside(l *planned, all []planned) {
	l.beside = 0
	for i := 0; l.known && s.at(l.bucket).policy.grouped() && i < len(all); i++ {
		if s.sameLimit(l, &all[i]) {
			l.beside += all[i].Quantity
		}
	}
}

// boughtBeside is what counts for a buyer of the other SKUs that share the limit of one.
func (s *data) boughtBeside(buyer *Buyer, no uint32) (units Quantity) {
	p := &s.stock.at(no).policy
	if !p.grouped() {
		return 0
	}
	for _, other := range s.stock.groups[p.Group] {
		if other != no {
			units += s.purchases.units(s.purchases.find(buyer, other))
		}
	}
	return units
}
