package peers

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// resultTable has one row per measurement, in the order in which they were first recorded.
type resultTable struct{ rows []*resultRow }

type resultRow struct {
	name   string
	values samples
}

// samples contains the value of a measurement in each round.
type samples []float64

func (s samples) median() float64 {
	v := slices.Sorted(slices.Values(s))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// String formats the median, the minimum and the maximum.
func (s samples) String() string {
	return fmt.Sprintf("%s (%s..%s)", formatValue(s.median()), formatValue(slices.Min(s)), formatValue(slices.Max(s)))
}

// record adds a value to the row with the formatted name, and creates the row if necessary.
func (t *resultTable) record(v float64, format string, args ...any) {
	name := fmt.Sprintf(format, args...)
	i := slices.IndexFunc(t.rows, func(r *resultRow) bool { return r.name == name })
	if i < 0 {
		i = len(t.rows)
		t.rows = append(t.rows, &resultRow{name: name})
	}
	t.rows[i].values = append(t.rows[i].values, v)
}

// String formats the rows as a Markdown table.
func (t *resultTable) String() string {
	var text strings.Builder
	text.WriteString("| measurement | median (min..max) |\n|---|---|\n")
	for _, r := range t.rows {
		fmt.Fprintf(&text, "| %s | %s |\n", r.name, r.values)
	}
	return text.String()
}

// formatValue formats a value with three significant digits, but keeps all digits before the decimal point.
func formatValue(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

// formatRate formats a rate with commas. From 1,000 on, it rounds the rate to hundreds.
func formatRate(rate float64) string {
	if rate >= 1000 {
		rate = 100 * math.Round(rate/100)
	}
	text := fmt.Sprintf("%.0f", rate)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

// formatRatios formats the median, and the range if there was more than one round.
func formatRatios(ratios samples) string {
	if len(ratios) == 1 {
		return fmt.Sprintf("%.2f", ratios[0])
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", ratios.median(), slices.Min(ratios), slices.Max(ratios))
}
