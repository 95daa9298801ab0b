package stockfile

import (
	"slices"
	"strconv"
	"strings"
)

const (
	// maxRowsAboveHeadings is how many rows of titles, dates and notes may precede the heading row.
	maxRowsAboveHeadings = 50
	// maxHeadingBytes is the length of the longest cell that is considered as a heading.
	maxHeadingBytes = 100
	// recognizedHeadingScore is what each recognized heading adds to the score of a row that has a SKU heading.
	recognizedHeadingScore = 1000
)

// firstRowCount returns the number of rows that may contain the headings and the first example of the data.
func (t *table) firstRowCount() int {
	explicitLine, _ := strconv.Atoi(t.ExplicitParameters["heading"])
	return max(maxRowsAboveHeadings, explicitLine) + 2
}

// readFirstRows returns the cleaned cells of the rows that may contain the headings. It stops early if memory runs out.
func (t *table) readFirstRows(rows rowSource) (first [][]string) {
	count := t.firstRowCount()
	for _, cells := range rows {
		bytes := memoryPerCell * len(cells)
		for i := range cells {
			cells[i] = trimSpaceAndTextMarker(cells[i])
			bytes += len(cells[i])
		}
		first = append(first, cells[:min(len(cells), maxColumns)])
		if t.UseMemory(bytes) != nil || len(first) == count {
			break
		}
	}
	return first
}

// findHeadingRow returns the line number and the score of the first row with the highest headingScore. The line number
// is 0 if no row looks like headings.
func (t *table) findHeadingRow(rows [][]string) (line, bestScore int) {
	for i, cells := range rows {
		score := t.headingScore(cells)
		if score <= bestScore {
			continue
		}
		bestScore = score
		if score > 1 {
			line = i + 1
		}
	}
	return line, bestScore
}

// headingScore rates how much a row looks like a heading row. A row with a SKU heading scores highest, by the number of
// its recognized headings. Any other row scores one point per cell, but at most one point if it contains a number.
func (t *table) headingScore(cells []string) int {
	cells = filter(cells, func(cell string) bool { return len(cell) <= maxHeadingBytes && normalizeForMatching(cell) != "" })
	recognized := 0
	hasSKU := false
	for _, cell := range cells {
		field, _ := t.fieldForColumn(cell, "")
		if field != "" && cell != "#REF!" { // This spreadsheet error would match the heading "Ref.".
			recognized++
			hasSKU = hasSKU || field == "sku"
		}
	}
	switch {
	case hasSKU && len(cells) > 1:
		return len(cells) + recognizedHeadingScore*recognized
	case slices.ContainsFunc(cells, isNumber):
		return min(len(cells), 2) - 1
	}
	return len(cells)
}

// readHeadings finds one or two heading rows among the first rows of a file, and maps the columns.
func (t *table) readHeadings(first [][]string) error {
	detected, _ := t.findHeadingRow(first)
	resolved := t.resolveAndRecordParameter("heading", strconv.Itoa(detected), "this line looks most like a heading row")
	line, _ := strconv.Atoi(resolved)
	t.lastHeadingLine = line
	if line > len(first) || len(first) == 0 {
		return errorf("has no rows")
	}
	if line <= 0 {
		firstFilled := max(0, slices.IndexFunc(first, func(cells []string) bool { return strings.Join(cells, "") != "" }))
		t.mapColumns(make([]string, len(first[firstFilled])), nil)
		return nil
	}
	headings := first[line-1]
	t.mapColumns(headings, nil)
	if line < len(first) && t.isSubheadingRow(first[line]) {
		t.mapColumns(headings, first[line])
		t.lastHeadingLine++
		t.hasSubheadings = true
		t.findCaptionsInHeadings()
	}
	if line > 1 {
		t.findCaptions(first[line-2])
	}
	return nil
}

// isSubheadingRow reports whether the row below the headings is a second heading row, such as a row of locations below
// "Stock". Such a row has no SKU and no numbers.
func (t *table) isSubheadingRow(cells []string) bool {
	skuColumn := t.columnFor("sku")
	if skuColumn == nil {
		return false
	}
	if sku := cellAt(cells, skuColumn.index); sku != "" && sku != skuColumn.Heading {
		return false
	}
	filled := filter(cells, func(cell string) bool { return normalizeForMatching(cell) != "" })
	hasQuantitySubheading := normalizeForMatching(cellAt(cells, t.quantityColumnIndex())) != ""
	return !slices.ContainsFunc(filled, isNumber) && (len(filled) > 1 || hasQuantitySubheading)
}
