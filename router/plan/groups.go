package plan

import (
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// This file has the rules for limit groups, which depend on all SKUs of a request and on the other members of each group.

// GroupsNotCompared replaces the warning about a limit group whose SKUs could not be read.
const GroupsNotCompared = "Stockade could not check whether the SKUs of each limit group keep the same limit, start and " +
	"draw, because it could not read all SKUs."

// Terms are the parts of a SKU's policy that the SKUs of a limit group normally share.
type Terms struct {
	group       string
	maxPerBuyer int64
	startsAt    api.Time
	drawSeconds int64
}

// TermsOf returns the terms of a stored policy. It converts no other field, because a group can have many SKUs.
func TermsOf(p *allocator.Policy) Terms {
	return Terms{p.LimitGroup.String(), int64(p.MaxPerBuyer), api.Time(p.SaleStarts), int64(p.DrawLength / 1000)}
}

// termsOfState returns the terms of a SKU, which are zero if the SKU does not exist.
func termsOfState(s *State) Terms {
	if s == nil {
		return Terms{}
	}
	p := &s.Settings
	return Terms{p.LimitGroup, p.MaxPerBuyer, p.SaleStartsAt, p.DrawSeconds}
}

// comparisons lists the terms that must not diverge. The schedule does not matter once all SKUs are open to everyone.
var comparisons = []struct {
	difference string
	isSchedule bool
	valueOf    func(Terms) int64
}{
	{"per-buyer limits", false, func(t Terms) int64 { return t.maxPerBuyer }},
	{"start times", true, func(t Terms) int64 { return int64(t.startsAt) }},
	{"draw lengths", true, func(t Terms) int64 { return t.drawSeconds }},
}

// Groups collects what one request does to limit groups. The zero value has no changes.
type Groups struct {
	Shared []SharedGroup // FindShared sets it.

	plannedMembers map[string]int // For each group, the number of its current SKUs that the request names.
	changedSKUs    map[string]bool
	byGroup        map[string][]termsChange // By the group after the change.
	moves          []termsChange            // The SKUs that change their group and may meet an objection, in order.
}

type termsChange struct {
	sku           string
	before, after Terms
}

// Add records the change of one SKU.
func (g *Groups) Add(p *Plan) {
	change := termsChange{p.Change.SKU, termsOfState(p.Before), termsOfState(p.After)}
	from, to := change.before.group, change.after.group
	if from == "" && to == "" {
		return
	}
	if g.changedSKUs == nil {
		g.plannedMembers = make(map[string]int)
		g.changedSKUs = make(map[string]bool)
		g.byGroup = make(map[string][]termsChange)
	}
	g.plannedMembers[from]++
	if change.before == change.after {
		return
	}
	g.changedSKUs[change.sku] = true
	if to != "" {
		g.byGroup[to] = append(g.byGroup[to], change)
	}
	if from != to && p.Change.mayMeet(api.ObjectionSimilarLimitGroup) {
		g.moves = append(g.moves, change)
	}
}

// Joiners returns the group that each SKU joins. SecondSpellings needs the spellings of those groups.
func (g *Groups) Joiners() map[string]string {
	groupBySKU := make(map[string]string)
	for _, move := range g.moves {
		if move.after.group != "" {
			groupBySKU[move.sku] = move.after.group
		}
	}
	return groupBySKU
}

// SecondSpellings returns an objection for each SKU that would start a group beside another spelling of its name. sizes has the
// number of SKUs in every existing spelling of the joined groups. Moving all SKUs of a group to a new spelling is a rename.
//
// A rejected row of an import stays in its group, and so prevents a rename. The other SKUs are therefore checked again
// after each objection.
func (g *Groups) SecondSpellings(sizes map[string]int) (objections []api.Objection) {
	otherSpellings := make(map[string]string) // By the SKU that meets an objection.
	for known := -1; known < len(otherSpellings); {
		known = len(otherSpellings)
		g.findOtherSpellings(sizes, otherSpellings)
	}
	for _, move := range g.moves {
		if other := otherSpellings[move.sku]; other != "" {
			objections = append(objections, newObjection(api.ObjectionSimilarLimitGroup, move.sku, fmt.Sprintf(
				"The new limit group %q of SKU %s differs from the group %q only in case, so a buyer could use the limit of "+
					"each. To share one limit, spell the name in the same way.", move.after.group, move.sku, other)))
		}
	}
	return objections
}

// findOtherSpellings adds to found the SKUs that start a second spelling if the SKUs in found do not move.
func (g *Groups) findOtherSpellings(sizes map[string]int, found map[string]string) {
	moves := slices.DeleteFunc(slices.Clone(g.moves), func(move termsChange) bool { return found[move.sku] != "" })
	growth := make(map[string]int)
	for _, move := range moves {
		growth[move.before.group]--
		growth[move.after.group]++
	}
	spellings := make(map[string]string) // By the folded name.
	for _, group := range slices.Sorted(maps.Keys(sizes)) {
		if sizes[group]+growth[group] > 0 {
			spellings[allocator.FoldLimitGroup(group)] = group
		}
	}
	for _, move := range moves {
		group := move.after.group
		folded := allocator.FoldLimitGroup(group)
		switch other := spellings[folded]; {
		case other == "":
			spellings[folded] = group
		case other != group && sizes[group] == 0:
			found[move.sku] = other
		}
	}
}

// Changed returns the groups that have a changed SKU after the request, sorted.
func (g *Groups) Changed() []string { return slices.Sorted(maps.Keys(g.byGroup)) }

// Divergence is the warning about one limit group.
type Divergence struct {
	SKU     string // The first SKU of the group that the change affects.
	Warning string
}

// NotCompared returns the divergence for a changed group whose members could not be read.
func (g *Groups) NotCompared(group string) Divergence {
	return Divergence{g.byGroup[group][0].sku, GroupsNotCompared}
}

// FindDivergence reports whether the SKUs of a changed group would differ in a term that the request sets. members has the
// current terms of the group's SKUs. The warning names no other SKU, because the caller's token may be restricted to a prefix.
func (g *Groups) FindDivergence(group string, members map[string]Terms, now api.Time) (d Divergence, found bool) {
	changes := g.byGroup[group]
	all := make([]Terms, 0, len(changes)+len(members))
	for _, change := range changes {
		all = append(all, change.after)
	}
	for sku, terms := range members {
		if !g.changedSKUs[sku] {
			all = append(all, terms)
		}
	}
	differences := findDifferences(changes, all, now)
	if len(differences) == 0 {
		return d, false
	}
	warning := fmt.Sprintf("This change leaves the SKUs of the limit group %q with different %s. If they are the sizes "+
		"of one product, change them together.", group, joinWithAnd(differences))
	return Divergence{changes[0].sku, warning}, true
}

// findDifferences names the terms that the changes set, and in which the members of their group differ afterward.
func findDifferences(changes []termsChange, members []Terms, now api.Time) (differences []string) {
	isScheduled := slices.ContainsFunc(members, func(t Terms) bool { return now < t.startsAt+api.Time(t.drawSeconds*1000) })
	for _, term := range comparisons {
		isSet := slices.ContainsFunc(changes, func(c termsChange) bool {
			return c.before.group != c.after.group || term.valueOf(c.before) != term.valueOf(c.after)
		})
		differs := slices.ContainsFunc(members, func(t Terms) bool { return term.valueOf(t) != term.valueOf(members[0]) })
		if isSet && differs && (isScheduled || !term.isSchedule) {
			differences = append(differences, term.difference)
		}
	}
	return differences
}

// SummarizeDivergences returns one warning for all groups of a change, or "" if there are none.
func SummarizeDivergences(all []Divergence) string {
	switch len(all) {
	case 0:
		return ""
	case 1:
		return all[0].Warning
	}
	return fmt.Sprintf("There are warnings for %d limit groups. For example: %s", len(all), all[0].Warning)
}
