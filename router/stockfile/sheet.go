package stockfile

import (
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"
)

// hiddenSuffix is appended to the heading of a hidden column.
const hiddenSuffix = " (hidden)"

var (
	percentOrCurrency = regexp.MustCompile(`[%\p{Sc}]`)
	nonDigit          = regexp.MustCompile(`\D`)
)

// sheetRows iterates over the rows of a sheet, and records any errors in b.err. It reads the stored values, which have
// the exact numbers, in parallel with the displayed values, which have the formatting of SKUs.
func (b *workbook) sheetRows(sheet string, layout *sheetLayout, t *table) rowSource {
	return func(yield func(*Row, []string) bool) {
		storedRows, storedErr := b.Rows(sheet)
		displayedRows, displayedErr := b.Rows(sheet)
		b.err = errors.Join(b.err, storedErr, displayedErr)
		if b.err != nil {
			return
		}
		defer func() { b.err = errors.Join(b.err, storedRows.Error(), storedRows.Close(), displayedRows.Close()) }()
		cursor := newLayoutCursor(layout, t)
		for line := 1; storedRows.Next() && displayedRows.Next(); line++ {
			r := &Row{LineNumbers: []int{line}}
			if storedRows.GetRowOpts().Hidden {
				r.labels = []string{hiddenLabel}
			}
			cells, storedErr := storedRows.Columns(excelize.Options{RawCellValue: true})
			displayedCells, displayedErr := displayedRows.Columns()
			for i, stored := range cells {
				displayed := cellAt(displayedCells, i)
				cells[i] = displayed
				switch {
				case t.columns == nil && i < maxColumns && layout.hiddenColumns[i] && displayed != "":
					// The headings are not known yet. The suffix keeps a hidden column from being recognized.
					cells[i] += hiddenSuffix
				case i >= len(t.columns) || !t.columns[i].isMapped():
				case t.columns[i].Field == "sku" && isDisplayedAsDate(displayed, stored):
					r.Errors = append(r.Errors, t.problemError(t.columns[i], displayed, &cellProblem{text: problemConvertedToDate}))
				default:
					cells[i] = b.cellText(displayed, stored, fieldKinds[t.columns[i].Field])
					if t.columns[i].Field == "sku" && mayBeAlteredNumber(cells[i], displayed, stored, cursor.marksAt(line, i)) {
						r.NewSKUWarnings = append(r.NewSKUWarnings, numericSKUWarning)
					}
				}
			}
			cursor.applyMarks(r, cells)
			cells = cursor.applyMergedRanges(r, cells)
			b.err = errors.Join(b.err, storedErr, displayedErr)
			if b.err != nil || !yield(r, cells) {
				return
			}
		}
	}
}

// layoutCursor applies the layout of a sheet to its rows, which must come in order.
type layoutCursor struct {
	table        *table
	markedCells  []markedCell  // The cells in the remaining rows.
	mergedRanges []mergedRange // The ranges that start in the remaining rows.
	openRanges   []openRange   // The last range of each stored column, if it may reach the next row.
}

// openRange is a merged range with the value of its first row.
type openRange struct {
	*mergedRange
	value string
}

func newLayoutCursor(layout *sheetLayout, t *table) *layoutCursor {
	return &layoutCursor{table: t, markedCells: layout.markedCells, mergedRanges: layout.mergedRanges}
}

// storedColumn returns the column with an index, or nil if it is not stored or the headings are not known yet.
func (l *layoutCursor) storedColumn(index int) *column {
	if index >= len(l.table.columns) || !l.table.columns[index].isStored() {
		return nil
	}
	return l.table.columns[index]
}

// marksAt returns the marks of a cell in the row that applyMarks receives next.
func (l *layoutCursor) marksAt(line, index int) (marks cellMarks) {
	for _, cell := range l.markedCells {
		if int(cell.line) > line {
			break
		}
		if int(cell.index) == index {
			marks |= cell.marks
		}
	}
	return marks
}

// applyMarks replaces the formulas of a row that have no value, and the numbers that would be ambiguous as text. It
// labels the row if its SKU, its name or a quantity is struck through, and records whether its SKU covers another
// column.
func (l *layoutCursor) applyMarks(r *Row, cells []string) {
	isStruck := false
	for ; len(l.markedCells) > 0 && int(l.markedCells[0].line) <= r.LineNumbers[0]; l.markedCells = l.markedCells[1:] {
		cell := l.markedCells[0]
		if cell.marks&markUncalculated != 0 && int(cell.index) < len(cells) {
			cells[cell.index] = uncalculatedFormulaMarker
		}
		c := l.storedColumn(int(cell.index))
		isNumeric := c != nil && fieldKinds[c.Field].isNumeric()
		if cell.marks&markThreeDecimals != 0 && isNumeric && int(cell.index) < len(cells) {
			cells[cell.index] = formatWithUnambiguousPoint(cells[cell.index])
		}
		if cell.marks&markSpansColumns != 0 && c != nil {
			l.markCoveringSKU(r, c)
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
// stays in its first row, because it must be counted only once.
func (l *layoutCursor) applyMergedRanges(r *Row, cells []string) []string {
	line := r.LineNumbers[0]
	for ; len(l.mergedRanges) > 0 && l.mergedRanges[0].firstLine <= line; l.mergedRanges = l.mergedRanges[1:] {
		merged := &l.mergedRanges[0]
		if line > l.table.lastHeadingLine && l.storedColumn(merged.index) != nil {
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
	storedNumber, err := strconv.ParseFloat(stored, 64)
	isText := kind == kindText || kind == kindLocationOrCondition
	switch {
	case kind == kindTime && serialDate.MatchString(stored), !isText && isDisplayedAsDate(displayed, stored):
		dateTime := serialDateToTime(storedNumber, b.uses1904Epoch).Format(time.DateTime)
		if strings.Contains(displayed, ":") {
			return dateTime
		}
		return strings.TrimSuffix(dateTime, " 00:00:00")
	case err != nil || displayed == stored: // The cell may be text, in which a point need not be a decimal mark.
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
	days, _ := strconv.ParseFloat(stored, 64)
	integer, _, _ := strings.Cut(roundStoredNumber(stored), ".")
	isFormatted := displayed != "" && displayed != stored
	isRounded := digitsOf(displayed) == strconv.FormatFloat(math.Ceil(days), 'f', 0, 64)
	return days > 366 && isFormatted && !isRounded && !scientificNumber.MatchString(displayed) &&
		!strings.Contains(digitsOf(displayed), integer)
}

func digitsOf(text string) string { return nonDigit.ReplaceAllString(text, "") }
