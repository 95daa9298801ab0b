package stockfile

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// This file reads the properties of a sheet that excelize offers only after it has loaded the whole sheet into memory,
// or not at all. It streams the XML and ignores namespace prefixes, which some libraries write.

const (
	// maxMergedRanges limits the merged ranges of a sheet that span several rows.
	maxMergedRanges = 1 << 20
	// maxXMLDepth limits how deeply elements are nested. The deepest elements of a real sheet are at about level 10.
	maxXMLDepth = 100
)

// sheetLayout describes how a sheet presents its cells. It is smaller than the XML of the sheet.
type sheetLayout struct {
	hiddenColumns [maxColumns]bool
	mergedRanges  []mergedRange // They are sorted by their first line.
	markedCells   []markedCell  // They are sorted by line.
}

// mergedRange is a merged cell that spans several rows. Its value is in the column with the given index.
type mergedRange struct {
	firstLine, lastLine, index int
	spansColumns               bool
}

// markedCell is a cell whose value does not say everything about it.
type markedCell struct {
	line  int32
	index int16 // The position in the row, from 0.
	marks cellMarks
}

// cellMarks is a set of properties of a cell.
type cellMarks uint8

const (
	markUncalculated  cellMarks = 1 << iota // The cell has a formula without a calculated value.
	markStruck                              // The font of the cell is struck through.
	markPartlyStruck                        // A part of the cell's text is struck through.
	markThreeDecimals                       // The cell stores a number such as 1.234, which would be ambiguous as text.
	markInexactAsText                       // The cell stores a number for which isInexactAsText is true.
	markSpansColumns                        // The cell is merged with the cell to its right.
)

// xmlWalker iterates over the elements of one XML part of a workbook.
type xmlWalker struct {
	decoder *xml.Decoder
	depth   int
	err     error // The first error. It ends the iteration at all levels.
}

// partContent returns a part of the workbook, or nil if it is missing.
func (b *workbook) partContent(name string) []byte {
	content, _ := b.Pkg.Load(name)
	data, _ := content.([]byte)
	return data
}

// walkPart returns a walker for a part of the workbook. A missing part has no elements.
func (b *workbook) walkPart(name string) *xmlWalker {
	decoder := xml.NewDecoder(bytes.NewReader(b.partContent(name)))
	decoder.CharsetReader = b.CharsetReader
	return &xmlWalker{decoder: decoder}
}

// nextToken returns the next token inside the element at the given depth, or nil at the end of that element.
func (w *xmlWalker) nextToken(depth int) xml.Token {
	if w.err != nil || w.depth < depth {
		return nil
	}
	token, err := w.decoder.Token()
	if err != nil && !errors.Is(err, io.EOF) {
		w.err = err
	}
	switch token.(type) {
	case xml.StartElement:
		w.depth++
	case xml.EndElement:
		w.depth--
	}
	if w.depth > maxXMLDepth {
		w.err = errors.New("its XML is nested too deeply")
	}
	return token
}

// descendants yields the remaining elements inside the current element, at any depth.
func (w *xmlWalker) descendants(yield func(xml.StartElement) bool) {
	depth := w.depth
	for token := w.nextToken(depth); token != nil; token = w.nextToken(depth) {
		if element, isStart := token.(xml.StartElement); isStart && !yield(element) {
			return
		}
	}
}

// text consumes the current element and returns its text without surrounding spaces.
func (w *xmlWalker) text() string {
	var text []byte
	depth := w.depth
	for token := w.nextToken(depth); token != nil; token = w.nextToken(depth) {
		if data, isText := token.(xml.CharData); isText {
			text = append(text, data...)
		}
	}
	return string(bytes.TrimSpace(text))
}

// attribute returns the value of an attribute, or an empty string if the element does not have it.
func attribute(element xml.StartElement, name string) string {
	for _, a := range element.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

// integerAttribute returns the value of an attribute, or 0 if it is missing or invalid.
func integerAttribute(element xml.StartElement, name string) int {
	value, _ := strconv.Atoi(attribute(element, name))
	return value
}

// isStrikethrough reports whether an element turns strikethrough on.
func isStrikethrough(element xml.StartElement) bool {
	value := attribute(element, "val")
	return element.Name.Local == "strike" && value != "0" && value != "false"
}

// relatedParts returns the names of the parts that a part refers to, both by ID and by the last word of their type. The
// empty name stands for the package itself.
func (b *workbook) relatedParts(name string) map[string]string {
	directory, file := path.Split(name)
	parts := make(map[string]string)
	for element := range b.walkPart(directory + "_rels/" + file + ".rels").descendants {
		target := strings.ReplaceAll(attribute(element, "Target"), `\`, "/")
		if !strings.HasPrefix(target, "/") {
			target = directory + target
		}
		target = strings.TrimPrefix(path.Clean(target), "/")
		parts[attribute(element, "Id")] = target
		parts[path.Base(attribute(element, "Type"))] = target
	}
	return parts
}

// findSheetParts returns the name of the XML part of each sheet.
func (b *workbook) findSheetParts() map[string]string {
	workbookPart := b.relatedParts("")["officeDocument"]
	related := b.relatedParts(workbookPart)
	parts := make(map[string]string)
	for _, sheet := range b.WorkBook.Sheets.Sheet {
		parts[sheet.Name] = related[sheet.ID]
	}
	return parts
}

// findStruckStyles returns the indexes of the cell styles whose font is struck through.
func (b *workbook) findStruckStyles() map[int]bool {
	struckFonts := make(map[int]bool)
	struckStyles := make(map[int]bool)
	w := b.walkPart("xl/styles.xml") // excelize has already reported any error in this part.
	for list := range w.descendants {
		if list.Name.Local != "fonts" && list.Name.Local != "cellXfs" {
			continue
		}
		index := -1
		for element := range w.descendants {
			switch {
			case element.Name.Local == "font":
				index++
			case isStrikethrough(element):
				struckFonts[index] = true
			case element.Name.Local == "xf":
				index++
				if struckFonts[integerAttribute(element, "fontId")] {
					struckStyles[index] = true
				}
			}
		}
	}
	return struckStyles
}

// readSharedStrings records the size of each shared string, and whether it contains struck-through text.
func (b *workbook) readSharedStrings() {
	b.partlyStruckStrings = make(map[int]bool)
	w := b.walkPart("xl/sharedStrings.xml") // excelize reports any error in this part.
	for item := range w.descendants {
		if item.Name.Local != "si" {
			continue
		}
		start := w.decoder.InputOffset()
		for element := range w.descendants {
			if isStrikethrough(element) {
				b.partlyStruckStrings[len(b.sharedStringBytes)] = true
			}
		}
		b.sharedStringBytes = append(b.sharedStringBytes, int(w.decoder.InputOffset()-start))
	}
}

// readLayout reads the layout of a sheet. It returns an error if the XML is malformed or truncated, which excelize
// would treat as the end of the sheet, or as soon as a row does not fit into memory.
func (b *workbook) readLayout(sheet string, rowMemory *rowMeter) (*sheetLayout, error) {
	layout := new(sheetLayout)
	w := b.walkPart(b.sheetParts[sheet])
	line := 0
	rowCount := 0
	columnNumber := 0
	for element := range w.descendants {
		switch element.Name.Local {
		case "col":
			layout.addColumns(element)
		case "row": // Rows and cells may omit their position.
			line = cmp.Or(integerAttribute(element, "r"), line+1)
			columnNumber = 0
			rowMemory.current = 0
			rowCount++
			if rowCount > excelize.TotalRows {
				return nil, fmt.Errorf("it exceeds the %d rows that a sheet can have", excelize.TotalRows)
			}
		case "c":
			columnNumber++
			if number, _, err := excelize.CellNameToCoordinates(attribute(element, "r")); err == nil {
				columnNumber = number
			}
			if marks := b.readCellMarks(w, element, rowMemory); marks != 0 && columnNumber <= maxColumns {
				layout.markedCells = append(layout.markedCells, markedCell{int32(line), int16(columnNumber - 1), marks})
			}
		case "mergeCell":
			layout.addMergedRange(attribute(element, "ref"))
			if len(layout.mergedRanges) > maxMergedRanges {
				return nil, errors.New("it has too many merged cells")
			}
		}
	}
	slices.SortFunc(layout.mergedRanges, func(a, b mergedRange) int { return cmp.Compare(a.firstLine, b.firstLine) })
	slices.SortFunc(layout.markedCells, func(a, b markedCell) int { return cmp.Compare(a.line, b.line) })
	return layout, w.err
}

// readCellMarks consumes a cell and returns its marks. It adds the cell to the memory of its row.
func (b *workbook) readCellMarks(w *xmlWalker, cell xml.StartElement, rowMemory *rowMeter) (marks cellMarks) {
	var hasFormula, hasValue bool
	var value string
	start := w.decoder.InputOffset()
	for element := range w.descendants {
		w.err = cmp.Or(w.err, rowMemory.add(memoryPerXMLElement))
		switch {
		case element.Name.Local == "f":
			hasFormula = true
		case element.Name.Local == "v", element.Name.Local == "t":
			hasValue = true
			value = cmp.Or(w.text(), value)
		case isStrikethrough(element):
			marks |= markPartlyStruck
		}
	}
	cellType := attribute(cell, "t")
	textBytes := int(w.decoder.InputOffset() - start)
	index, _ := strconv.Atoi(value) // excelize also reads an invalid index as 0.
	if cellType == "s" && value != "" && index >= 0 && index < len(b.sharedStringBytes) {
		textBytes = b.sharedStringBytes[index]
		if b.partlyStruckStrings[index] {
			marks |= markPartlyStruck
		}
	}
	w.err = cmp.Or(w.err, rowMemory.add(b.memoryOfSheetCell(textBytes)))
	if value != "" && b.struckStyles[integerAttribute(cell, "s")] {
		marks |= markStruck
	}
	isNumeric := cellType == "" || cellType == "n"
	if _, decimals, _ := strings.Cut(value, "."); len(decimals) == 3 && isNumeric {
		marks |= markThreeDecimals
	}
	if isNumeric && isInexactAsText(value) {
		marks |= markInexactAsText
	}
	isEmptyString := hasValue && cellType == "str"
	// Some libraries store 0 for every formula, and request a recalculation when the file is opened.
	isPlaceholder := value == "0" && cellType != "s" && b.recalculatesOnLoad
	if hasFormula && (isPlaceholder || (value == "" && !isEmptyString)) {
		marks |= markUncalculated
	}
	return marks
}

// addColumns records whether a range of columns is hidden.
func (l *sheetLayout) addColumns(columns xml.StartElement) {
	if isHidden, _ := strconv.ParseBool(attribute(columns, "hidden")); !isHidden {
		return
	}
	last := min(integerAttribute(columns, "max"), maxColumns)
	for number := max(integerAttribute(columns, "min"), 1); number <= last; number++ {
		l.hiddenColumns[number-1] = true
	}
}

// addMergedRange records a range such as A2:A3 or A2:C2, if it is valid.
func (l *sheetLayout) addMergedRange(reference string) {
	start, end, _ := strings.Cut(reference, ":")
	columnNumber, firstLine, startErr := excelize.CellNameToCoordinates(start)
	lastColumnNumber, lastLine, endErr := excelize.CellNameToCoordinates(end)
	if startErr != nil || endErr != nil {
		return
	}
	spansColumns := lastColumnNumber > columnNumber
	if lastLine > firstLine {
		l.mergedRanges = append(l.mergedRanges, mergedRange{firstLine, lastLine, columnNumber - 1, spansColumns})
	} else if spansColumns && columnNumber < maxColumns {
		l.markedCells = append(l.markedCells, markedCell{int32(firstLine), int16(columnNumber - 1), markSpansColumns})
	}
}
