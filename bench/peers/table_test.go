package peers

import (
	"fmt"
	"slices"
	"strings"
)

// resultTable has one row per measurement, in the order in which they were first recorded.
type table struct{ rows []*row }

type row struct {
	name   string
	target target
	values sample
}

// samples contains the value of a measurement in each round.
type sample []float64

func (s sample) median() float64 {
	v := slices.Sorted(slices.Values(s))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// String formats the median, the minimum and the maximum.
func (s sample) String() string {
	return fmt.Sprintf("%s (%s..%s)", figure(s.median()), figure(slices.Min(s)), figure(slices.Max(s)))
}

// target is the bound that a measurement should meet. The zero value means that there is no target.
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

// record adds a value to the row with the formatted name, and creates the row if necessary.
func (t *table) note(target target, v float64, format string, args ...any) {
	name := fmt.Sprintf(format, args...)
	i := slices.IndexFunc(t.rows, func(r *row) bool { return r.name == name })
	if i < 0 {
		i = len(t.rows)
		t.rows = append(t.rows, &row{name: name, target: target})
	}
	t.rows[i].values = append(t.rows[i].values, v)
}

// String formats the rows as two Markdown tables: the measurements that have a target, and the others.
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

// formatValue formats a value with three significant digits, but keeps all digits before the decimal point.
func figure(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
