package stockfile

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"stockade/router/api"
)

const (
	// maxDoubtfulColumns limits the columns that one question names.
	maxDoubtfulColumns = 8
	// maxChance is the probability up to which a pattern in the cells is not considered a coincidence.
	maxChance = 0.01
)

// Doubt describes a sign that the plain reading of the quantities may be wrong. The rows are valid, and the
// import decides whether they put units on sale. The warning is among the warnings of the affected rows, or among the
// QuantityWarnings of the file.
type Doubt struct {
	Question api.ImportPart
	Warning  *api.ImportWarning
}

// newDoubt returns a doubt that a parameter settles. The first option is the one that applies.
func newDoubt(parameter, reason string, options []api.ImportOption, warning *api.ImportWarning) Doubt {
	question := api.ImportPart{
		Parameter: parameter, Value: options[0].Value, Reason: reason, Doubtful: true, Options: options,
	}
	return Doubt{Question: question, Warning: warning}
}

// findDoubts checks the captions, the units of measure, the statuses and the empty available cells, and compares the
// unknown columns with the quantities. It must run while the table still has all rows.
func (t *table) findDoubts() {
	t.doubtCaptionedQuantities()
	t.doubtPackSizes()
	t.doubtWithdrawnRows()
	var rows []int // The indexes of the valid rows that have a quantity.
	for i, r := range t.Rows {
		if r.SKU != "" && r.SkipReason == "" && r.Errors == nil && r.InitialOrRestockUnits != nil && !r.NotStocked {
			rows = append(rows, i)
		}
	}
	watched := filter(t.columns, func(c *column) bool { return c.watched != nil && c.watched.values != nil })
	if available := t.columnFor("available"); available != nil && available.anyCell(isNumber) {
		t.doubtEmptyAvailableCells(available, rows)
	} else if t.stockIncludesDeductions() {
		t.doubtDeductions(filter(watched, func(c *column) bool { return t.mayBeDeduction(c, watched, rows) }), rows)
	}
	if t.columnFor("tracked") == nil && t.columnFor("untracked") == nil {
		flags := filter(watched, func(c *column) bool { return c.watched.hasOnlyFlags() && c.mayMarkUntracked() })
		t.doubtTracking(flags, rows)
	}
}

// skuAt returns the SKU of a row for use in a message.
func (t *table) skuAt(row int) string { return abbreviate(t.Rows[row].SKU, maxHeadingBytes) }

// rowNameAt names a row in a message about its quantity. The SKU alone would mislead if other rows add to its stock.
func (t *table) rowNameAt(row int) string {
	r := t.Rows[row]
	if slices.ContainsFunc(t.Rows, func(other *Row) bool { return other != r && other.SKU == r.SKU }) {
		return fmt.Sprintf("line %d of %s", r.LineNumbers[0], t.skuAt(row))
	}
	return t.skuAt(row)
}

// unitsAt returns the quantity of a row that has one. A shortfall counts as no units.
func (t *table) unitsAt(row int) int64 { return max(0, *t.Rows[row].InitialOrRestockUnits) }

// doubtDeductions raises one doubt about all columns that could contain reserved or available units.
func (t *table) doubtDeductions(columns []*column, rows []int) {
	columns = columns[:min(len(columns), maxDoubtfulColumns)]
	affected := filter(rows, func(i int) bool {
		return t.unitsAt(i) > 0 && slices.ContainsFunc(columns, func(c *column) bool { return !c.watched.isEmpty(i) })
	})
	if len(affected) == 0 {
		return
	}
	// The example is the first row in which the first column would subtract something.
	example := affected[max(0, slices.IndexFunc(affected, func(i int) bool { return columns[0].watched.at(i) != 0 }))]
	units := t.unitsAt(example)
	outcome := func(units int64) string { return fmt.Sprintf(": %s has %d", t.rowNameAt(example), units) }
	reserved := filter(t.columns, func(c *column) bool { return c.Field == "reserved" })

	options := []api.ImportOption{t.ignoreOption(columns, outcome(units))}
	for _, c := range columns {
		value := c.watched.at(example)
		name := quoteCell(c.Heading)
		options = append(options, api.ImportOption{
			Value:  t.mappingFor("reserved", append(slices.Clone(reserved), c)),
			Result: "Subtract " + name + " as reserved units" + outcome(*deduct(&units, &value)),
		})
		if !t.IsCount { // A count does not use the available units.
			options = append(options, api.ImportOption{
				Value:  t.mappingFor("available", []*column{c}),
				Result: "Use " + name + " as the available units" + outcome(value),
			})
		}
	}
	reason := "The numbers in " + listColumns(columns) + " could be the reserved or the available part of the stock."
	warning := newWarning(api.ImportWarningPossibleDeduction, columns[0], reason)
	t.addDoubt(reason, options, warning)
	for _, i := range affected {
		t.Rows[i].AddedUnitsWarnings = append(t.Rows[i].AddedUnitsWarnings, warning)
	}
}

// doubtEmptyAvailableCells raises a doubt about the rows that put their stock on sale because their available cell is
// empty. Some programs leave a cell empty instead of writing 0, so the doubt arises if the column never contains a 0.
func (t *table) doubtEmptyAvailableCells(available *column, rows []int) {
	stock := t.stockColumn()
	if stock == nil || t.isJSON || t.isStockadeFormat || available.headingMatchRank == rankUserMapped {
		return
	}
	affected := filter(rows, func(i int) bool { return available.cells[i] == "" && t.unitsAt(i) > 0 })
	isZero := func(cell string) bool { return strings.Trim(cell, "0.,") == "" }
	if len(affected) == 0 || stock.headingMatchRank == rankUserMapped || available.anyCell(isZero) {
		return
	}
	var exclusions []string // Any other quantity column would take the place of the stock column.
	for _, c := range t.columns {
		if c.isQuantity() && c.Field != "available" {
			exclusions = append(exclusions, c.Field+"=")
		}
	}
	example := t.rowNameAt(affected[0])
	name := quoteCell(stock.displayName())
	options := []api.ImportOption{{
		Value:  t.mappingFor("available", []*column{available}),
		Result: fmt.Sprintf("Use %s in those rows: %s has %d", name, example, t.unitsAt(affected[0])),
	}, {
		Value:  strings.Join(exclusions, ","),
		Result: "Do not use " + name + ": " + example + " is not imported",
	}}
	reason := "The empty cells in " + listColumns([]*column{available}) + " could mean that no units are available."
	warning := newWarning(api.ImportWarningPossibleDeduction, available, reason+" The import would use "+name+" in those rows.")
	t.addDoubt(reason, options, warning)
	t.warnIfCreated(affected, warning)
}

// doubtTracking raises one doubt about all yes/no columns in which one value marks only rows without stock.
func (t *table) doubtTracking(flags []*column, rows []int) {
	var columns []*column
	var options []api.ImportOption
	var affected []int
	for _, c := range flags {
		for value, field := range []string{"tracked", "untracked"} { // These are the fields if no or yes is the mark.
			marked := filter(rows, func(i int) bool { return !c.watched.isEmpty(i) && c.watched.at(i) == int64(value) })
			if len(columns) == maxDoubtfulColumns || !t.marksRowsWithoutStock(marked, rows) {
				continue
			}
			columns = append(columns, c)
			affected = append(affected, marked...)
			options = append(options, api.ImportOption{
				Value:  t.mappingFor(field, []*column{c}),
				Result: quoteCell(c.Heading) + " marks untracked items: " + t.skuAt(marked[0]) + " never sells out",
			})
			break
		}
	}
	if columns == nil {
		return
	}
	options = slices.Insert(options, 0, t.ignoreOption(columns, ": "+t.skuAt(affected[0])+" is sold out"))
	reason := "The rows that are marked in " + listColumns(columns) +
		" have no stock, so they could be items that never sell out."
	warning := newWarning(api.ImportWarningPossiblyUntracked, columns[0], reason+" The import does not use that information.")
	t.addDoubt(reason, options, warning)
	t.warnIfCreated(affected, warning)
}

// marksRowsWithoutStock reports whether none of the marked rows has stock, although other rows do. The marked rows must
// be at least half of the rows without stock, or too many for a coincidence.
func (t *table) marksRowsWithoutStock(marked, rows []int) bool {
	hasStock := func(i int) bool { return t.unitsAt(i) > 0 }
	if len(marked) == 0 || slices.ContainsFunc(marked, hasStock) {
		return false
	}
	withoutStock := len(rows) - len(filter(rows, hasStock))
	chance := math.Pow(float64(withoutStock)/float64(len(rows)), float64(len(marked)))
	return withoutStock < len(rows) && (2*len(marked) >= withoutStock || chance <= maxChance)
}

// addDoubt records a doubt. It completes the warning with advice on how to answer.
func (t *table) addDoubt(reason string, options []api.ImportOption, warning *api.ImportWarning) {
	warning.Detail += " Choose whether to use or ignore such a column."
	warning.Hint = t.columnsHint(options)
	t.Doubts = append(t.Doubts, newDoubt("columns", reason, options, warning))
}

// warnIfCreated adds a warning to the NewSKUWarnings of rows.
func (t *table) warnIfCreated(rows []int, warning *api.ImportWarning) {
	for _, i := range rows {
		t.Rows[i].NewSKUWarnings = append(t.Rows[i].NewSKUWarnings, warning)
	}
}

// ignoreOption returns the option that confirms that columns are irrelevant.
func (t *table) ignoreOption(columns []*column, outcome string) api.ImportOption {
	return api.ImportOption{Value: t.mappingFor(ignoreField, columns), Result: "Ignore " + listColumns(columns) + outcome}
}

// mappingFor returns the value of the columns parameter that maps the columns to a field.
func (t *table) mappingFor(field string, columns []*column) string {
	var mappings []string
	for _, c := range columns {
		mappings = append(mappings, field+"="+t.uniqueName(c))
	}
	return strings.Join(mappings, ",")
}

// listColumns names columns in a sentence.
func listColumns(columns []*column) string {
	var names []string
	for _, c := range columns {
		names = append(names, quoteCell(c.Heading))
	}
	if len(names) == 1 {
		return "the column " + names[0]
	}
	return "the columns " + strings.Join(names, ", ")
}
