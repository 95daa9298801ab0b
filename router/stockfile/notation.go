package stockfile

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"stockade/router/api"
)

// notation describes a pair of competing formats for numbers or for dates. Some cells, such as 1,200 and 1/5/2027, are
// valid in both formats but have different values.
type notation struct {
	parameter                 string // The import parameter that selects the format.
	firstFormat, secondFormat string // The values of that parameter.

	// parse returns the value of a cell in a format, or an empty string if the cell is invalid in that format.
	parse func(cell, format string) string
}

var (
	decimalNotation = notation{parameter: "decimal", firstFormat: "point", secondFormat: "comma", parse: canonicalizeDecimal}
	dateNotation    = notation{parameter: "dates", firstFormat: "dmy", secondFormat: "mdy", parse: canonicalizeDate}
)

// notationEvidence summarizes what the cells of a file reveal about a notation.
type notationEvidence struct {
	hasCellValidOnlyInFirst, hasCellValidOnlyInSecond bool // Some cell is valid only in the first format, or only in the second.

	ambiguousCell        string // The last cell that has a different value in each format.
	ambiguousHasPoint    bool   // Some ambiguous cell contains a point.
	ambiguousHasFraction bool   // Some ambiguous cell is not a whole number in the second format.
}

// collectEvidence parses all cells of the columns in both formats.
func (t *table) collectEvidence(n notation, columns []*column) (evidence notationEvidence) {
	for _, c := range columns {
		for i, cell := range c.cells {
			if cell == "" || i > 0 && cell == c.cells[i-1] { // The cell adds no evidence.
				continue
			}
			first := n.parse(cell, n.firstFormat)
			second := n.parse(cell, n.secondFormat)
			switch {
			case t.separator == "" && cell == formatWithUnambiguousPoint(first):
				// A number that a workbook or JSON stores as such does not show how the text cells are written.
			case first == second:
			case second == "":
				evidence.hasCellValidOnlyInFirst = true
			case first == "":
				evidence.hasCellValidOnlyInSecond = true
			default:
				evidence.ambiguousCell = cell
				evidence.ambiguousHasPoint = evidence.ambiguousHasPoint || strings.Contains(cell, ".")
				evidence.ambiguousHasFraction = evidence.ambiguousHasFraction || strings.Contains(second, ".")
			}
		}
	}
	return evidence
}

// resolveNotation determines the format of the columns and adds it to File.Reading, if any cell depends on the format.
// The cells that are valid in only one format decide.
func (t *table) resolveNotation(n notation, columns []*column) {
	evidence := t.collectEvidence(n, columns)
	example := evidence.ambiguousCell
	if example == "" {
		return
	}
	const onlyValidFormat = "other cells in the file are valid only in this format"
	var format, reason string
	switch {
	case evidence.hasCellValidOnlyInFirst && evidence.hasCellValidOnlyInSecond: // The cells contradict each other.
	case evidence.hasCellValidOnlyInFirst:
		format, reason = n.firstFormat, onlyValidFormat
	case evidence.hasCellValidOnlyInSecond:
		format, reason = n.secondFormat, onlyValidFormat
	case n.parameter == decimalNotation.parameter && !evidence.ambiguousHasPoint:
		format, reason = t.guessDecimalMark(columns, evidence.ambiguousHasFraction)
	case n.parameter == decimalNotation.parameter && t.pricesShowDecimalComma(columns):
		format, reason = n.secondFormat, "other columns have numbers with a decimal comma"
	}
	if format == "" {
		reason = example + " is ambiguous, and no other cell shows the format"
	}
	t.formatByParameter[n.parameter] = t.resolveAndRecordParameter(n.parameter, format, reason,
		api.ImportOption{Value: n.firstFormat, Result: example + " is " + n.parse(example, n.firstFormat)},
		api.ImportOption{Value: n.secondFormat, Result: example + " is " + n.parse(example, n.secondFormat)})
}

// guessDecimalMark decides whether the comma in numbers such as 12,000 is a decimal mark, when no mapped cell shows it.
// hasFraction says that a decimal comma would make some number fractional. The mark is empty if the file stays
// ambiguous.
func (t *table) guessDecimalMark(columns []*column, hasFraction bool) (mark, reason string) {
	hasSmallIntegers := haveSmallIntegers(columns)
	if t.separator == "semicolon" {
		if !hasSmallIntegers && t.unmappedColumnsAllow("comma") {
			return "comma", "the columns are separated by semicolons"
		}
		return "", ""
	}
	suggestsThousands := hasSmallIntegers || (t.separator == "comma" && hasFraction)
	if suggestsThousands && t.unmappedColumnsAllow("point") {
		return "point", "commas appear only in numbers with four or more digits"
	}
	return "", ""
}

// haveSmallIntegers reports whether a quantity is written like 15. A program that writes three decimals writes them in
// every number, so such a quantity suggests that 12,000 and 12.000 have thousands separators.
func haveSmallIntegers(columns []*column) bool {
	return slices.ContainsFunc(columns, func(c *column) bool {
		return c.isQuantity() && c.anyCell(integerBelowThousand.MatchString)
	})
}

// commaPrice matches a number with a decimal comma and two decimals.
var commaPrice = regexp.MustCompile(`^[\d. ]+,\d\d$`)

// pricesShowDecimalComma reports whether a quantity such as 1.200 has a thousands separator, because an unmapped column
// has a number such as 24,50 and nothing suggests otherwise.
func (t *table) pricesShowDecimalComma(columns []*column) bool {
	hasCommaPrice := slices.ContainsFunc(t.columns, func(c *column) bool { return commaPrice.MatchString(c.sampleNumber) })
	return hasCommaPrice && t.unmappedColumnsAllow("comma") && haveSmallIntegers(columns)
}

// unmappedColumnsAllow reports whether the sample numbers of all unmapped columns, such as prices, are valid with the
// given decimal mark.
func (t *table) unmappedColumnsAllow(mark string) bool {
	return !slices.ContainsFunc(t.columns, func(c *column) bool {
		return c.hasSampleNumber() && canonicalizeDecimal(c.sampleNumber, mark) == ""
	})
}

// parseInNotation parses a cell in the format of the file, or in the other format if only that one fits. It reports a
// problem if the cell is ambiguous and the format is unknown. Both results are empty if neither format fits.
func (t *table) parseInNotation(n notation, cell string) (value string, problem *cellProblem) {
	first := n.parse(cell, n.firstFormat)
	second := n.parse(cell, n.secondFormat)
	format := t.formatByParameter[n.parameter]
	switch {
	case format == "" && bothSetAndDifferent(first, second):
		return "", &cellProblem{
			text:  "which could mean " + first + " or " + second + ": choose the file's format for such values",
			cause: "ambiguous format",
			hint:  api.NewHint(n.parameter, n.firstFormat, n.secondFormat),
		}
	case format == n.secondFormat:
		return cmp.Or(second, first), nil
	}
	return cmp.Or(first, second), nil
}
