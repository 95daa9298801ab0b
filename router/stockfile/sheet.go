package stockfile

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// hiddenSuffix is appended to the heading of a hidden column.
const hiddenSuffix = " (hidden)"

var (
	percentOrCurrency = regexp.MustCompile(`[%\p{Sc}]`)
	nonDigit          = regexp.MustCompile(`\D`)
)

// rows iterates over the rows of the sheet, and records any damage in s.err.
func (s *sheetReader) rows(yield func(*Row, []string) bool) {
	cursor := &layoutCursor{table: s.table, mergedRanges: s.mergedRanges}
	firstRowCount := s.table.firstRowCount()
	for row := range s.allLines {
		if len(row.cells) == 0 && row.line > firstRowCount && !cursor.hasRangeAt(row.line) {
			continue
		}
		r := &Row{LineNumbers: []int{row.line}}
		if row.isHidden {
			r.labels = []string{hiddenLabel}
		}
		cells := s.chooseTexts(r, row.cells)
		cursor.applyMarks(r, row.cells, cells)
		if !yield(r, cursor.applyMergedRanges(r, cells)) {
			return
		}
	}
}

// chooseTexts returns the text of each column of a row. The stored values have the exact numbers, and the displayed values
// have the formatting of SKUs.
func (s *sheetReader) chooseTexts(r *Row, cells []sheetCell) []string {
	t := s.table
	width := 0
	for _, cell := range cells {
		width = max(width, cell.index+1)
	}
	texts := make([]string, width)
	for _, cell := range cells {
		i, displayed, stored := cell.index, cell.displayed, cell.stored
		texts[i] = displayed
		switch {
		case t.columns == nil && i < maxColumns && s.hiddenColumns[i] && displayed != "":
			// The headings are not known yet. The suffix keeps a hidden column from being recognized.
			texts[i] += hiddenSuffix
		case i >= len(t.columns) || !t.columns[i].isMapped():
		case t.columns[i].Field == "sku" && isDisplayedAsDate(displayed, stored):
			r.Errors = append(r.Errors, t.problemError(t.columns[i], displayed, &cellProblem{text: problemConvertedToDate}))
		default:
			texts[i] = s.book.cellText(displayed, stored, fieldKinds[t.columns[i].Field])
			if t.columns[i].Field == "sku" && mayBeAlteredNumber(texts[i], displayed, stored, cell.marks) {
				r.NewSKUWarnings = append(r.NewSKUWarnings, numericSKUWarning)
			}
		}
	}
	return texts
}

// layoutCursor applies the layout of a sheet to its rows, which must come in order.
type layoutCursor struct {
	table        *table
	mergedRanges []mergedRange // The ranges that start in the remaining rows.
	openRanges   []openRange   // The last range of each stored column, if it may reach the next row.
}

// openRange is a merged range with the value of its first row.
type openRange struct {
	*mergedRange
	value string
}

// hasRangeAt reports whether a merged range may cover the next line.
func (l *layoutCursor) hasRangeAt(line int) bool {
	return len(l.openRanges) > 0 || len(l.mergedRanges) > 0 && l.mergedRanges[0].firstLine <= line
}

// storedColumn returns the column with an index, or nil if it is not stored or the headings are not known yet.
func (l *layoutCursor) storedColumn(index int) *column {
	if index >= len(l.table.columns) || !l.table.columns[index].isStored() {
		return nil
	}
	return l.table.columns[index]
}

// applyMarks replaces the texts of formulas that have no value, and of numbers that would be ambiguous as text. It
// labels the row if its SKU, its name or a quantity is struck through.
func (l *layoutCursor) applyMarks(r *Row, cells []sheetCell, texts []string) {
	isStruck := false
	for _, cell := range cells {
		if cell.marks == 0 {
			continue
		}
		if cell.marks&markUncalculated != 0 {
			texts[cell.index] = uncalculatedFormulaMarker
		}
		c := l.storedColumn(cell.index)
		if cell.marks&markThreeDecimals != 0 && c != nil && fieldKinds[c.Field].isNumeric() {
			texts[cell.index] = formatWithUnambiguousPoint(texts[cell.index])
		}
		switch {
		case c == nil:
		case c.Field == "sku" || c.apiField() == "on_hand":
			isStruck = isStruck || cell.marks&(markStruck|markPartlyStruck) != 0
		case c.Field == "name":
			isStruck = isStruck || cell.marks&markStruck != 0
		}
	}
	if isStruck {
		r.labels = append(r.labels, struckLabel)
	}
}

// markCoveringSKU records that the row's cell in column c is merged with the cell to its right, if c is the SKU column.
func (l *layoutCursor) markCoveringSKU(r *Row, c *column) {
	if c.Field == "sku" {
		r.skuCoversNextColumn = c.index+1 < len(l.table.columns) && l.table.columns[c.index+1].Heading != ""
	}
}

// applyMergedRanges returns the cells of a row with the value of each merged cell that spans it. A merged quantity
// stays in its first row, because it must be counted only once. It also records whether the SKU covers another column.
func (l *layoutCursor) applyMergedRanges(r *Row, cells []string) []string {
	line := r.LineNumbers[0]
	for ; len(l.mergedRanges) > 0 && l.mergedRanges[0].firstLine <= line; l.mergedRanges = l.mergedRanges[1:] {
		merged := &l.mergedRanges[0]
		switch c := l.storedColumn(merged.index); {
		case c == nil:
		case merged.lastLine == merged.firstLine:
			l.markCoveringSKU(r, c)
		case line > l.table.lastHeadingLine:
			l.openRanges = slices.DeleteFunc(l.openRanges, func(open openRange) bool { return open.index == merged.index })
			l.openRanges = append(l.openRanges, openRange{merged, cellAt(cells, merged.index)})
		}
	}
	l.openRanges = slices.DeleteFunc(l.openRanges, func(open openRange) bool { return open.lastLine < line })
	for _, open := range l.openRanges {
		for len(cells) <= open.index {
			cells = append(cells, "")
		}
		cells[open.index] = open.value
		if open.spansColumns {
			l.markCoveringSKU(r, l.table.columns[open.index])
		}
		if l.table.columns[open.index].apiField() != "on_hand" || open.value == "" {
			continue
		}
		r.mergedQuantities = append(r.mergedQuantities, open.mergedRange)
		if line > open.firstLine {
			cells[open.index] = ""
		}
	}
	return cells
}

// cellText chooses between the displayed and the stored value of a cell. In general, text fields use the displayed
// value, so that a SKU keeps its leading zeros. Numbers and times use the stored value.
func (b *workbook) cellText(displayed, stored string, kind fieldKind) string {
	if displayed == stored && kind != kindTime { // The cell may be text, in which a point need not be a decimal mark.
		return stored
	}
	storedNumber, err := strconv.ParseFloat(stored, 64)
	isText := kind == kindText || kind == kindLocationOrCondition
	switch {
	case kind == kindTime && serialDate.MatchString(stored), !isText && isDisplayedAsDate(displayed, stored):
		dateTime := serialDateToTime(storedNumber, b.uses1904Epoch).Format(time.DateTime)
		if strings.Contains(displayed, ":") {
			return dateTime
		}
		return strings.TrimSuffix(dateTime, " 00:00:00")
	case err != nil || displayed == stored:
		return stored
	case displayed == "TRUE" || displayed == "FALSE":
		return displayed
	case kind == kindQuantity && percentOrCurrency.MatchString(displayed): // It is rejected later as not a number.
		return displayed
	case !isText:
		return formatWithUnambiguousPoint(stored)
	}
	// A numeric SKU uses the stored value if its format only hides it, shortens it, or adds separators and decimals.
	number := roundStoredNumber(stored)
	onlyAddsSeparators := isNumber(displayed) && displayed[0] != '0' && strings.Contains(digitsOf(displayed), number)
	if displayed == "" || scientificNumber.MatchString(displayed) || onlyAddsSeparators {
		return number
	}
	return displayed
}

// isDisplayedAsDate reports whether a cell appears to have a date format. It assumes so if the stored number is more
// than a year of days, and the displayed text neither rounds that number nor contains its digits.
func isDisplayedAsDate(displayed, stored string) bool {
	if displayed == "" || displayed == stored {
		return false
	}
	days, _ := strconv.ParseFloat(stored, 64)
	integer, _, _ := strings.Cut(roundStoredNumber(stored), ".")
	isRounded := digitsOf(displayed) == strconv.FormatFloat(math.Ceil(days), 'f', 0, 64)
	return days > 366 && !isRounded && !scientificNumber.MatchString(displayed) &&
		!strings.Contains(digitsOf(displayed), integer)
}

func digitsOf(text string) string { return nonDigit.ReplaceAllString(text, "") }
