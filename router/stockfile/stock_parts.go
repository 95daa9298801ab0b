package stockfile

import (
	"slices"
	"strings"
)

// This file decides whether an unknown column could contain the reserved or the available part of the stock.

const (
	// rowsPerOversoldRow is how many rows a column of reserved units must have for each row in which it exceeds the stock.
	rowsPerOversoldRow = 10
	// rowsPerDecreasedRow is how many rows an earlier stock can have for each row in which it exceeds the stock.
	rowsPerDecreasedRow = 20
	// minRowsForPattern is the number of rows from which a column must behave like a part of the stock to cause a doubt.
	minRowsForPattern = 20
	// rowsPerOversoldSparseRow replaces rowsPerOversoldRow for a column that is 0 for many items in stock.
	rowsPerOversoldSparseRow = 3
	// rowsPerSparseZero is how many rows with stock such a column can have for each one in which it is 0.
	rowsPerSparseZero = 4
	// rowsPerInexactRemainder is how many rows must show a remainder for each row that contradicts it.
	rowsPerInexactRemainder = 10
)

// mayBeDeduction reports whether a column could contain the reserved or the available part of the stock. Such a column
// is not a copy of the stock. Its heading or another watched column points to it, or it seldom exceeds the stock.
func (t *table) mayBeDeduction(c *column, watched []*column, rows []int) bool {
	v := c.watched
	if !v.hasMostlyNumbers(rows) || !c.mayCountUnits() {
		return false
	}
	var nonZero, aboveStock, differences int
	for _, i := range rows {
		value := v.at(i)
		if value != 0 {
			nonZero++
		}
		if value > t.unitsAt(i) {
			aboveStock++
		}
		if !v.isEmpty(i) && max(0, value) != t.unitsAt(i) {
			differences++
		}
	}
	if nonZero == 0 || differences == 0 {
		return false
	}
	hasRemainder := func(other *column) bool { return other != c && t.isRemainder(other.watched, v, rows) }
	if c.isNamedLikePartOfStock() || slices.ContainsFunc(watched, hasRemainder) {
		return true
	}
	rarelyExceedsStock := aboveStock*rowsPerOversoldRow <= nonZero ||
		(aboveStock*rowsPerOversoldSparseRow <= nonZero && t.isSparse(v, rows))
	if !rarelyExceedsStock || v.isConstantOrRowNumber(rows) {
		return false
	}
	// The stock of another day, such as an opening stock, is unchanged for most items and differs in both directions.
	// Available units do not exceed the stock, and reserved units are seldom all of it.
	if aboveStock*rowsPerDecreasedRow >= nonZero && t.mostlyEqualsStock(v, rows) {
		return false
	}
	return quantityWords.MatchString(headingWords(c.Heading)) || t.looksLikeUnits(v, rows)
}

// isNamedLikePartOfStock reports whether the heading of a watched column names a part of the stock, and nothing
// unrelated. "Available" does not count above only 0 and 1, which are probably flags.
func (c *column) isNamedLikePartOfStock() bool {
	field := c.mentionedPartOfStock()
	isFlag := field == "available" && !c.watched.exceedsFlags
	return field != "" && !isFlag && !unrelatedNumberHeading.MatchString(headingWords(c.Heading))
}

// isRemainder reports whether one column contains the stock minus another. A shortfall counts as no units. Only the rows
// in which both columns have a share of the stock confirm that, and one such row could be a coincidence.
func (t *table) isRemainder(remainder, part *columnValues, rows []int) bool {
	var confirming, contradicting int
	for _, i := range rows {
		subtracted := max(part.at(i), -part.at(i))
		expected := max(0, t.unitsAt(i)-subtracted)
		switch {
		case max(0, remainder.at(i)) != expected:
			contradicting++
		case subtracted > 0 && expected > 0:
			confirming++
		}
		if contradicting*rowsPerInexactRemainder > len(rows) {
			return false
		}
	}
	return confirming > 1 && contradicting*rowsPerInexactRemainder <= confirming
}

// isSparse reports whether a column is 0 or empty for many of the items in stock, as open orders are. A shop that
// accepts backorders can have more such units than stock.
func (t *table) isSparse(v *columnValues, rows []int) bool {
	inStock := filter(rows, func(i int) bool { return t.unitsAt(i) > 0 })
	zeros := filter(inStock, func(i int) bool { return v.at(i) == 0 })
	return len(inStock) >= minRowsForPattern && len(zeros)*rowsPerSparseZero >= len(inStock)
}

// mostlyEqualsStock reports whether a column equals the stock in most of the rows that have a value and several units.
// Rows with one unit show nothing, because a single order reserves all of their stock.
func (t *table) mostlyEqualsStock(v *columnValues, rows []int) bool {
	compared := filter(rows, func(i int) bool { return !v.isEmpty(i) && t.unitsAt(i) > 1 })
	equal := filter(compared, func(i int) bool { return v.at(i) == t.unitsAt(i) })
	return 2*len(equal) > len(compared)
}

// looksLikeUnits reports whether the values of a column resemble units, although its heading does not say so.
func (t *table) looksLikeUnits(v *columnValues, rows []int) bool {
	// A program writes all quantities alike, so decimals in only this column indicate money or a measurement.
	quantitiesHaveDecimals := t.stockColumn().anyCell(func(cell string) bool { return strings.ContainsAny(cell, ".,") })
	if !v.exceedsFlags || (v.hasDecimals && !quantitiesHaveDecimals) {
		return false
	}
	// Any small number is below a large stock. Among many items, some have no reserved units, or have only such units.
	return len(rows) < minRowsForPattern || slices.ContainsFunc(rows, func(i int) bool {
		return v.at(i) <= 0 || v.at(i) == t.unitsAt(i)
	})
}
