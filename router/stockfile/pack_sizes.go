package stockfile

import (
	"regexp"
	"slices"
	"strings"

	"stockade/router/api"
)

// A heading such as "Quantity" can also mean the content of one item, as in 330 ml. The sign for that is a column of
// units of measure beside it.

var (
	// unitOfMeasure matches a cell with a unit of volume or weight, in the form that normalizeForMatching returns.
	unitOfMeasure = regexp.MustCompile(`^([mcd]?l|ltr?|(milli)?lit(er|re|ro)s?|[mk]?g|gr|(kilo)?gram(m|me|o)?s?|(fl)?oz|lbs?)$`)
	// unitHeading matches the heading of a column of units, in the form that headingWords returns.
	unitHeading = regexp.MustCompile(`^$|\b(units?|uom|measure(ment)?|unite|unidad|unita|eenheid)\b|einheit`)
)

// maxUnitBytes is the length above which a cell is not compared with unitOfMeasure.
const maxUnitBytes = 16

// unitCells counts the units of measure in a column.
type unitCells struct {
	count       int
	example     string // The first unit.
	exampleRow  int
	hasLongUnit bool // A unit has several letters. A single letter, such as L, could also be a clothing size.
}

// add examines the cell of a row.
func (u *unitCells) add(row int, cell string) {
	if len(cell) > maxUnitBytes {
		return
	}
	unit := normalizeForMatching(cell)
	if !unitOfMeasure.MatchString(unit) {
		return
	}
	if u.count == 0 {
		u.example = strings.Clone(trimSpace(cell))
		u.exampleRow = row
	}
	u.count++
	u.hasLongUnit = u.hasLongUnit || len(unit) > 1
}

// mayBePackSize reports whether a quantity column has a heading that, unlike "Stock", does not say what it counts.
func (c *column) mayBePackSize() bool {
	words := strings.Fields(headingWords(c.Heading))
	saysMore := func(word string) bool { return !quantityWords.MatchString(word) && !slices.Contains(fillerWords, word) }
	return c.isQuantity() && len(words) > 0 && !slices.ContainsFunc(words, saysMore)
}

// neighborsOf returns the columns to the right and to the left of a column, in that order.
func (t *table) neighborsOf(c *column) (neighbors []*column) {
	for _, index := range []int{c.index + 1, c.index - 1} {
		if index >= 0 && index < len(t.columns) {
			neighbors = append(neighbors, t.columns[index])
		}
	}
	return neighbors
}

// watchUnitColumns starts to count the units of measure in the unknown columns beside a possible pack size. A column
// such as "Weight unit" belongs to another number.
func (t *table) watchUnitColumns() {
	if t.isStockadeFormat {
		return
	}
	for _, c := range filter(t.columns, (*column).mayBePackSize) {
		for _, neighbor := range t.neighborsOf(c) {
			if !neighbor.isMapped() && !moneyOrMeasureHeading.MatchString(headingWords(neighbor.Heading)) {
				neighbor.units = new(unitCells)
			}
		}
	}
}

// unitsBeside returns the units of measure that most rows have beside a column, or nil if there are none.
func (t *table) unitsBeside(c *column) *unitCells {
	for _, neighbor := range t.neighborsOf(c) {
		units := neighbor.units
		if units == nil || units.count == 0 || 2*units.count <= len(filter(c.cells, isNumber)) {
			continue
		}
		followsOtherNumber := neighbor.index < c.index && neighbor.index > 0 && t.columns[neighbor.index-1].hasSampleNumber()
		if !followsOtherNumber && (units.hasLongUnit || unitHeading.MatchString(headingWords(neighbor.Heading))) {
			return units
		}
	}
	return nil
}

// doubtPackSizes raises a doubt about each quantity column that stands beside units of measure. An explicit mapping
// settles the doubt in the same way as for a caption.
func (t *table) doubtPackSizes() {
	for _, c := range filter(t.columns, (*column).mayBePackSize) {
		units := t.unitsBeside(c)
		if units == nil || t.isUnusedQuantity(c) {
			continue
		}
		example := quoteCell(c.cells[units.exampleRow] + " " + units.example)
		reason := "The column " + quoteCell(c.Heading) + " stands beside a unit of measure, as in " + example +
			", so it may contain pack sizes instead of units in stock."
		options := []api.ImportOption{t.stockOption(c.Field, c)}
		if c.headingMatchRank == rankUserMapped {
			t.Reading.Parts = append(t.Reading.Parts, api.ImportPart{
				Parameter: "columns", Value: options[0].Value, Reason: reason, Options: options,
			})
			continue
		}
		others := filter(t.columns, (*column).mayReplaceQuantity)
		for _, other := range others[:min(len(others), maxDoubtfulColumns)] {
			options = append(options, t.stockOption(c.Field, other))
		}
		advice := " Confirm the column, or choose another one."
		warning := newWarning(api.ImportWarningPossiblyNotStock, c, reason+advice)
		warning.Hint = t.columnsHint(options)
		t.Doubts = append(t.Doubts, newDoubt("columns", reason, options, warning))
		t.QuantityWarnings = append(t.QuantityWarnings, warning)
	}
}

// mayReplaceQuantity reports whether an unused column could contain the stock.
func (c *column) mayReplaceQuantity() bool {
	return !c.isMapped() && c.headingMatchRank != rankUserMapped && c.hasSampleNumber() && c.mayCountUnits()
}
