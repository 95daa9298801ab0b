package peers

import (
	"fmt"
	"slices"
	"strings"
)

// table has a row per figure, in the order of the first measurements.
type table struct{ rows []*row }

type row struct {
	name   string
	target target
	values sample
}

// sample has a value from each round.
type sample []float64

func (s sample) median() float64 {
	v := slices.Sorted(slices.Values(s))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// String shows the median, the least and the most.
func (s sample) String() string {
	return fmt.Sprintf("%s (%s..%s)", figure(s.median()), figure(slices.Min(s)), figure(slices.Max(s)))
}

// target is the target of a figure; the zero value is none.
type target struct {
	bound string
	value float64
}

var none target

func atLeast(v float64) target { return target{"≥", v} }
func atMost(v float64) target  { return target{"≤", v} }

// alwaysZero is the target of a count that must be zero in every round, not only in the median.
var alwaysZero = target{"always", 0}

// met reports whether the values meet the target.
func (t target) met(values sample) bool {
	switch t.bound {
	case "≥":
		return values.median() >= t.value
	case "≤":
		return values.median() <= t.value
	}
	return slices.Max(values) == 0
}

// note adds a figure to a row; the name is formatted.
func (t *table) note(target target, v float64, format string, args ...any) {
	name := fmt.Sprintf(format, args...)
	i := slices.IndexFunc(t.rows, func(r *row) bool { return r.name == name })
	if i < 0 {
		i, t.rows = len(t.rows), append(t.rows, &row{name: name, target: target})
	}
	t.rows[i].values = append(t.rows[i].values, v)
}

// String shows medians with their spread in Markdown, in one table for those with a target and one for the others.
func (t *table) String() string {
	var with, without strings.Builder
	for _, r := range t.rows {
		figures := fmt.Sprintf("| %s | %s |", r.name, r.values)
		if r.target == none {
			fmt.Fprintln(&without, figures)
			continue
		}
		missed := ""
		if !r.target.met(r.values) {
			missed = ", **missed**"
		}
		fmt.Fprintf(&with, "%s %s %v%s |\n", figures, r.target.bound, r.target.value, missed)
	}
	var tables []string
	if with.Len() > 0 {
		tables = append(tables, "| measurement | median (min..max) | target |\n|---|---|---|\n"+with.String())
	}
	if without.Len() > 0 {
		tables = append(tables, "| measurement | median (min..max) |\n|---|---|\n"+without.String())
	}
	return strings.Join(tables, "\n")
}

// figure formats a value with three significant digits, or all before the point.
func figure(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
