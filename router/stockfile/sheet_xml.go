package stockfile

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// This file decodes a sheet in one pass. excelize would need one pass for the stored values and one for the displayed
// values, and offers formulas, fonts and merged cells only after it has loaded the whole sheet into memory.

const (
	// maxMergedRanges limits the merged ranges of a sheet that span several rows.
	maxMergedRanges = 1 << 20
	// rowDepth is the depth of a sheet's rows in its XML. The position of a button has a deeper element of the same name.
	rowDepth = 3
	// cellDepth is the depth of a row's cells.
	cellDepth = rowDepth + 1
)

// escapedCharacter matches the form in which a workbook stores a character that XML cannot hold.
var escapedCharacter = regexp.MustCompile(`_x[[:xdigit:]]{4}_`)

// sheetReader reads the rows of one sheet for a table.
type sheetReader struct {
	book      *workbook
	name      string
	table     *table
	content   []byte // The XML of the sheet, without most of its empty elements.
	rowMemory rowMeter
	err       error // The first damage that was found.

	hiddenColumns [maxColumns]bool
	mergedRanges  []mergedRange // They are sorted by their first line.
}

// mergedRange is a merged cell. Its value is in the column with the given index.
type mergedRange struct {
	firstLine, lastLine, index int
	spansColumns               bool
}

// sheetRow is a row with those of its cells that have a value or a formula.
type sheetRow struct {
	line     int
	isHidden bool
	cells    []sheetCell
}

// sheetCell is a cell that has a value or a formula.
type sheetCell struct {
	index             int // The position in the row, from 0.
	style             int
	valueType         string // The attribute t, such as "s" for a shared string.
	stored, displayed string
	marks             cellMarks
}

func (c *sheetCell) isNumeric() bool { return c.valueType == "" || c.valueType == "n" }
func (c *sheetCell) isText() bool    { return c.valueType == "s" || c.valueType == "inlineStr" }

// cellMarks is a set of the properties of a cell that its value does not show.
type cellMarks uint8

const (
	markUncalculated  cellMarks = 1 << iota // The cell has a formula without a calculated value.
	markStruck                              // The font of the cell is struck through.
	markPartlyStruck                        // A part of the cell's text is struck through.
	markThreeDecimals                       // The cell stores a number such as 1.234, which would be ambiguous as text.
	markInexactAsText                       // The cell stores a number for which isInexactAsText is true.
)

// cellContent is the content of a cell or of a shared string.
type cellContent struct {
	value, text                                   string // The element v, and all elements t.
	hasValue, hasText, hasFormula, isPartlyStruck bool
}

// openSheet prepares to read a sheet into a table.
func (b *workbook) openSheet(name string, t *table) *sheetReader {
	s := &sheetReader{book: b, name: name, table: t, rowMemory: rowMeter{file: &t.File}}
	part := b.sheetParts[name]
	if _, exists := b.Pkg.Load(part); !exists {
		s.err = errors.New("its content is missing")
		return s
	}
	s.content = dropEmptyElements(b.partContent(part))
	b.Pkg.Store(part, s.content)
	t.reader = s
	s.readMergedRanges(findMergeCells(s.content))
	return s
}

// readMergedRanges reads the element mergeCells at the start of content. allLines reports any damage in it.
func (s *sheetReader) readMergedRanges(content []byte) {
	w := s.book.walk(content)
	w.nextToken(0) // It enters the element.
	multirowCount := 0
	for element := range w.descendants {
		start, end, _ := strings.Cut(attribute(element, "ref"), ":")
		firstColumn, firstLine, startErr := excelize.CellNameToCoordinates(start)
		lastColumn, lastLine, endErr := excelize.CellNameToCoordinates(end)
		spansColumns := lastColumn > firstColumn
		if startErr != nil || endErr != nil || lastLine <= firstLine && !spansColumns {
			continue
		}
		s.err = s.table.UseMemory(memoryPerMergedRange)
		if s.err != nil {
			return
		}
		s.mergedRanges = append(s.mergedRanges, mergedRange{firstLine, max(firstLine, lastLine), firstColumn - 1, spansColumns})
		if lastLine > firstLine {
			multirowCount++
		}
		if multirowCount > maxMergedRanges {
			s.err = errors.New("it has too many merged cells")
			return
		}
	}
	slices.SortFunc(s.mergedRanges, func(a, b mergedRange) int { return cmp.Compare(a.firstLine, b.firstLine) })
}

// allLines yields a row for every line up to the last row of the XML. The cells are valid until the next row. It sets s.err if
// the XML is malformed or truncated, or if a row does not fit into memory.
func (s *sheetReader) allLines(yield func(sheetRow) bool) {
	w := s.book.walk(s.content)
	w.err = s.err
	defer func() { s.err = w.err }()
	var row sheetRow
	for element := range w.descendants {
		if element.Name.Local == "col" {
			s.addColumns(element)
		}
		if element.Name.Local != "row" || w.depth != rowDepth {
			continue
		}
		line := max(integerAttribute(element, "r"), row.line+1) // A row may omit its position.
		if line > excelize.TotalRows {
			w.err = fmt.Errorf("it exceeds the %d rows that a sheet can have", excelize.TotalRows)
			return
		}
		for omitted := row.line + 1; omitted < line; omitted++ {
			if !yield(sheetRow{line: omitted}) {
				return
			}
		}
		row = sheetRow{line: line, isHidden: isHidden(element), cells: s.readCells(w, row.cells[:0])}
		if w.err == nil {
			w.err = s.book.setDisplayedValues(s.name, row.cells)
		}
		if w.err != nil || !yield(row) {
			return
		}
	}
}

// readCells consumes a row, and appends its cells that have a value or a formula.
func (s *sheetReader) readCells(w *xmlWalker, cells []sheetCell) []sheetCell {
	s.rowMemory.current = 0
	columnNumber := 0
	for element := range w.descendants {
		if element.Name.Local != "c" {
			continue
		}
		columnNumber++
		if position := attribute(element, "r"); position != "" {
			var err error
			columnNumber, _, err = excelize.CellNameToCoordinates(position)
			w.err = cmp.Or(w.err, err)
		}
		content := readCellContent(w)
		cell := s.book.newCell(element, content)
		if cell.stored == "" && !content.hasFormula {
			continue
		}
		cell.index = min(columnNumber-1, maxColumns)
		cells = append(cells, cell)
		w.err = cmp.Or(w.err, s.rowMemory.add(s.book.memoryOfSheetCell(len(cell.stored))))
	}
	return cells
}

// readCellContent consumes a cell or a shared string.
func readCellContent(w *xmlWalker) (content cellContent) {
	var text strings.Builder
	for element := range w.descendants {
		switch element.Name.Local {
		case "f":
			content.hasFormula = true
		case "v":
			content.value = w.text()
			content.hasValue = true
		case "t":
			text.WriteString(w.text())
			content.hasText = true
		case "rPh": // The pronunciation of Japanese text is not a part of the text.
			w.text()
		case "strike":
			content.isPartlyStruck = content.isPartlyStruck || isStrikethrough(element)
		}
	}
	content.text = unescapeCharacters(text.String())
	return content
}

// unescapeCharacters replaces each escapedCharacter in a text. It removes half of a surrogate pair.
func unescapeCharacters(text string) string {
	if !strings.Contains(text, "_x") {
		return text
	}
	return escapedCharacter.ReplaceAllStringFunc(text, func(escaped string) string {
		character, _ := strconv.Unquote(`"\u` + strings.Trim(escaped, "_x") + `"`)
		return character
	})
}

// newCell returns a cell without its position and its displayed value.
func (b *workbook) newCell(element xml.StartElement, content cellContent) sheetCell {
	cell := sheetCell{style: integerAttribute(element, "s"), valueType: attribute(element, "t"), stored: content.value}
	value := strings.TrimSpace(cmp.Or(content.value, content.text))
	switch {
	case cell.valueType == "inlineStr" && content.hasText:
		cell.stored = content.text
	case cell.valueType == "s" && content.value != "":
		shared := b.sharedString(value)
		cell.stored = shared.text
		content.isPartlyStruck = shared.isPartlyStruck
	}
	if content.isPartlyStruck {
		cell.marks |= markPartlyStruck
	}
	if value != "" && b.struckStyles[cell.style] {
		cell.marks |= markStruck
	}
	if _, decimals, _ := strings.Cut(value, "."); len(decimals) == 3 && cell.isNumeric() {
		cell.marks |= markThreeDecimals
	}
	if cell.isNumeric() && isInexactAsText(value) {
		cell.marks |= markInexactAsText
	}
	isEmptyString := (content.hasValue || content.hasText) && cell.valueType == "str"
	// Some libraries store 0 for every formula, and request a recalculation when the file is opened.
	isPlaceholder := value == "0" && cell.valueType != "s" && b.recalculatesOnLoad
	if content.hasFormula && (isPlaceholder || (value == "" && !isEmptyString)) {
		cell.marks |= markUncalculated
	}
	return cell
}

// sharedString returns the shared string with an index. It is empty if the index is invalid.
func (b *workbook) sharedString(index string) cellContent {
	i, err := strconv.Atoi(index)
	if err != nil || i < 0 || i >= len(b.sharedStrings) {
		return cellContent{}
	}
	return b.sharedStrings[i]
}

// isHidden reports whether a row or a range of columns is hidden.
func isHidden(element xml.StartElement) bool {
	hidden, _ := strconv.ParseBool(cmp.Or(attribute(element, "hidden"), "false"))
	return hidden
}

// addColumns records whether a range of columns is hidden.
func (s *sheetReader) addColumns(columns xml.StartElement) {
	if !isHidden(columns) {
		return
	}
	last := min(integerAttribute(columns, "max"), maxColumns)
	for number := max(integerAttribute(columns, "min"), 1); number <= last; number++ {
		s.hiddenColumns[number-1] = true
	}
}
