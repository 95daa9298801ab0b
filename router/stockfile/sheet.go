package stockfile

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"
)

var (
	percentOrCurrency = regexp.MustCompile(`[%\p{Sc}]`)
	nonDigit          = regexp.MustCompile(`\D`)
)

// sheetRows iterates over the rows of a sheet, and records any errors in b.err. It reads the stored values, which have
// the exact numbers, in parallel with the displayed values, which have the formatting of SKUs.
func (b *workbook) sheetRows(sheet string, t *table) rowSource {
	return func(yield func(*Row, []string) bool) {
		storedRows, storedErr := b.Rows(sheet)
		displayedRows, displayedErr := b.Rows(sheet)
		b.err = errors.Join(b.err, storedErr, displayedErr)
		if b.err != nil {
			return
		}
		defer func() { b.err = errors.Join(b.err, storedRows.Error(), storedRows.Close(), displayedRows.Close()) }()
		mergedColumns := b.cellsMergedWithRowAbove(sheet, t)
		var rowAbove []string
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
				case t.columns == nil && b.hasHiddenColumns && displayed != "":
					// The headings are not known yet. The suffix keeps a hidden column from being recognized.
					if !b.isColumnVisible(sheet, i) {
						cells[i] += " (hidden)"
					}
				case i >= len(t.columns) || !t.columns[i].isMapped():
				case t.columns[i].Field == "sku" && isDisplayedAsDate(displayed, stored):
					detail := "is " + quoteCell(displayed) + ", " + problemConvertedToDate
					r.Errors = append(r.Errors, t.cellError(t.columns[i], detail))
				default:
					cells[i] = b.cellText(displayed, stored, fieldKinds[t.columns[i].Field])
				}
			}
			for _, i := range mergedColumns[line] {
				for len(cells) <= i {
					cells = append(cells, "")
				}
				cells[i] = cellAt(rowAbove, i)
			}
			rowAbove = cells
			b.err = errors.Join(b.err, storedErr, displayedErr)
			if b.err != nil || !yield(r, cells) {
				return
			}
		}
	}
}

func (b *workbook) isColumnVisible(sheet string, index int) bool {
	name, _ := excelize.ColumnNumberToName(index + 1)
	visible, _ := b.GetColVisible(sheet, name)
	return visible
}

// cellsMergedWithRowAbove returns, for each line, the indexes of the mapped cells that repeat the value of the cell
// above. It omits quantities, because a merged quantity must be counted only once.
func (b *workbook) cellsMergedWithRowAbove(sheet string, t *table) map[int][]int {
	if !b.hasMergedCells || t.columns == nil {
		return nil
	}
	indexesByLine := make(map[int][]int)
	ranges, _ := b.GetMergeCells(sheet, true) // Reading the rows reports the same error.
	for _, merged := range ranges {
		columnNumber, firstLine, _ := excelize.CellNameToCoordinates(merged.GetStartAxis())
		_, lastLine, _ := excelize.CellNameToCoordinates(merged.GetEndAxis())
		index := columnNumber - 1
		if firstLine <= t.lastHeadingLine || index < 0 || index >= len(t.columns) {
			continue
		}
		if c := t.columns[index]; !c.isMapped() || c.apiField() == "on_hand" {
			continue
		}
		for line := firstLine + 1; line <= min(lastLine, firstLine+MaxRows); line++ {
			indexesByLine[line] = append(indexesByLine[line], index)
		}
	}
	return indexesByLine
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
// than a year of days, and the displayed text does not contain the digits of that number.
func isDisplayedAsDate(displayed, stored string) bool {
	days, _ := strconv.ParseFloat(stored, 64)
	integer, _, _ := strings.Cut(roundStoredNumber(stored), ".")
	isFormatted := displayed != "" && displayed != stored
	return days > 366 && isFormatted && !scientificNumber.MatchString(displayed) &&
		!strings.Contains(digitsOf(displayed), integer)
}

func digitsOf(text string) string { return nonDigit.ReplaceAllString(text, "") }
