package opening

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"stockade/router/api"
)

const (
	// maxGroupReads limits the groups whose members one check reads. In further groups, it compares only the SKUs of the
	// change with each other.
	maxGroupReads = 100
	// groupReadTimeout limits all reads of one check, so that an unreachable shard does not delay a change for long.
	groupReadTimeout = 3 * time.Second
)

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

// TermsOf returns the terms of a policy. The zero Terms are those of a SKU that does not exist.
func TermsOf(p *api.PolicyRequest) Terms {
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

// GroupReader returns the current terms of the SKUs in a limit group, by SKU.
type GroupReader func(ctx context.Context, group string) (map[string]Terms, error)

// GroupCheck finds the limit groups whose SKUs differ in a term that a change sets. The zero value is a check of no SKUs.
type GroupCheck struct {
	after   map[string]Terms         // By SKU.
	byGroup map[string][]termsChange // By the group after the change.
}

type termsChange struct {
	sku           string
	before, after Terms
}

// Add records the terms of a SKU before and after the change.
func (c *GroupCheck) Add(sku string, before, after Terms) {
	if before == after || before.group == "" && after.group == "" {
		return
	}
	if c.after == nil {
		c.after = make(map[string]Terms)
		c.byGroup = make(map[string][]termsChange)
	}
	c.after[sku] = after
	if after.group != "" {
		c.byGroup[after.group] = append(c.byGroup[after.group], termsChange{sku, before, after})
	}
}

// Divergence is the warning about one limit group.
type Divergence struct {
	SKU     string // The first SKU of the group that the change affects.
	Warning string
}

// Find reads the other SKUs of the changed groups, and returns the warnings in the order of the groups' names. A warning
// names no other SKU, because the caller's token may be restricted to a prefix.
func (c *GroupCheck) Find(ctx context.Context, read GroupReader, now api.Time) (found []Divergence) {
	ctx, cancel := context.WithTimeout(ctx, groupReadTimeout)
	defer cancel()
	var readErr error
	for i, group := range slices.Sorted(maps.Keys(c.byGroup)) {
		changes := c.byGroup[group]
		var current map[string]Terms
		if i < maxGroupReads && readErr == nil {
			current, readErr = read(ctx, group)
			if readErr != nil {
				found = append(found, Divergence{changes[0].sku, GroupsNotCompared})
			}
		}
		if differences := findDifferences(changes, c.termsAfter(changes, current), now); len(differences) > 0 {
			warning := fmt.Sprintf("This change leaves the SKUs of the limit group %q with different %s. If they are the sizes "+
				"of one product, change them together.", group, joinWithAnd(differences))
			found = append(found, Divergence{changes[0].sku, warning})
		}
	}
	return found
}

// termsAfter returns the terms of all SKUs that a group has after the change.
func (c *GroupCheck) termsAfter(changes []termsChange, current map[string]Terms) (all []Terms) {
	for _, change := range changes {
		all = append(all, change.after)
	}
	for sku, terms := range current {
		if _, isChanged := c.after[sku]; !isChanged {
			all = append(all, terms)
		}
	}
	return all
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

func joinWithAnd(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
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
