package ledger

import (
	"slices"

	"stockade/allocator"
)

// groupSpellings lists the limit groups of the anchored SKUs, by their folded names. A router uses it to find another spelling
// of a name without a scan of the catalog. It is derived from the policies, and is not part of a snapshot.
type groupSpellings map[string][]GroupSize

// GroupSize is the number of SKUs of a limit group that a shard anchors.
type GroupSize struct {
	Name string
	SKUs int
}

// update moves an anchored SKU between groups when its policy changes.
func (g groupSpellings) update(before, after *allocator.Policy) {
	if before.LimitGroup != after.LimitGroup || before.Deleted != after.Deleted {
		g.add(before, -1)
		g.add(after, 1)
	}
}

func (g groupSpellings) add(p *allocator.Policy, skus int) {
	name := p.LimitGroup.String()
	if name == "" || p.Deleted {
		return
	}
	folded := allocator.FoldLimitGroup(name)
	groups := g[folded]
	i := slices.IndexFunc(groups, func(group GroupSize) bool { return group.Name == name })
	switch {
	case i < 0:
		g[folded] = append(groups, GroupSize{name, skus})
	case groups[i].SKUs+skus > 0:
		groups[i].SKUs += skus
	case len(groups) > 1:
		g[folded] = slices.Delete(groups, i, i+1)
	default:
		delete(g, folded)
	}
}

// SpellingsOfLimitGroup returns the limit groups that have a name, apart from case. The result is valid until the state changes.
func (s *State) SpellingsOfLimitGroup(name string) []GroupSize {
	return s.stock.groupSpellings[allocator.FoldLimitGroup(name)]
}
