package peers

import (
	"fmt"
	"slices"
	"strings"
)

// resultTable has one row per measurement, in the order in which they were first recorded.
type resultTable struct{ rows []*resultRow }

type resultRow struct {
	name   string
	values samples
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
	text.WriteString("| Measurement | Result |\n|---|---|\n")
	for _, r := range t.rows {
		fmt.Fprintf(&text, "| %s | %s |\n", r.name, r.values)
	}
	return text.String()
}
