package stockfile

import (
	"iter"
	"slices"
	"strings"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
)

const (
	// maxColumns limits the cells that are read from one row.
	maxColumns = 2000
	// maxMappedColumns limits the columns whose cells are stored.
	maxMappedColumns = 64
	// rulerCharacters contains the characters of a cell that only draws a line.
	rulerCharacters = "-=+_ "
)

var errTooManyRows = errorf("has more than %d rows: split it into smaller files that each have all rows of their SKUs, "+
	"or use stockade sku import, which sends large files in parts", MaxRows)

// table holds the state of one call to Read. It stores only the cells that it needs, so its memory does not depend
// on the width of the file.
type table struct {
	Options
	File

	// legacyEncoding is the encoding that the caller has named, unless that is UTF-8.
	legacyEncoding string
	// separator is the value of the separator parameter. It is empty for workbooks and JSON, whose cells cannot shift
	// into the wrong column.
	separator string
	// isJSON disables the heuristics for files that people edit, such as the detection of total rows.
	isJSON bool
	// isStockadeFormat is set for a file that Stockade has exported, and for JSON that uses the field names of the API.
	isStockadeFormat bool

	lastHeadingLine   int  // The line number of the last heading row, or 0 if the file has no headings.
	hasSubheadings    bool // The file has two rows of headings.
	columns           []*column
	formatByParameter map[string]string // The format of each notation by parameter. It is empty if undecided.
	timeZone          *time.Location    // It is loaded when the first cell needs it.

	// quantityOptions contains the columns that could supply the quantity of a file that has no recognized one.
	quantityOptions []api.ImportOption

	// possibleCountColumn is the column that a count would use if the user confirmed it, or nil.
	possibleCountColumn *column

	lastSKURowCells    []string // All cells of the last stored row that has a SKU.
	watchedColumnCount int      // The number of watched columns that have values.
	itemTypeColumn     *column  // The column that can mark an item as a service, or nil.
	variantColumns     variantColumns
	skuParts           []*column // The columns that form the SKU, in their order in it. It is nil if there is only one.

	reader *sheetReader // It is set only while a sheet of a workbook is read.
}

// rowSource iterates over the rows of a text file, a sheet or a JSON file. It yields each row with all its cells. It may
// omit the empty rows below table.firstRowCount.
type rowSource = iter.Seq2[*Row, []string]

// readHeadingsAndStoreRows finds the headings in the sample, and stores the rows below them. Both sources start at the
// top of the file.
func (t *table) readHeadingsAndStoreRows(sample, all rowSource) error {
	first := t.readFirstRows(sample)
	if err := t.readHeadings(first); err != nil {
		return err
	}
	firstHeadingRow := max(0, t.lastHeadingLine-1)
	if t.hasSubheadings {
		firstHeadingRow--
	}
	if err := t.checkHeadingBytes(slices.Concat(first[firstHeadingRow:t.lastHeadingLine]...)...); err != nil {
		return err
	}
	return t.storeRows(first[t.lastHeadingLine:], all)
}

// storeRows checks the column mapping and stores the data rows. It omits empty rows, rulers such as "-----", and the
// headings that a printed report repeats on each page. examples contains the first data rows.
func (t *table) storeRows(examples [][]string, rows rowSource) error {
	if err := t.checkMappingAndSetExamples(examples); err != nil {
		return err
	}
	t.watchUnknownColumns()
	t.watchUnitColumns()
	t.findTrackingContext()
	t.findStatusColumns()
	t.findVariantColumns()
	stored := filter(t.columns, (*column).isStored)
	essential := filter(t.mappedColumns(), func(c *column) bool { return !t.hasTrackingMarks(c) })
	skuColumn := t.columnFor("sku")
	for r, cells := range rows {
		if err := t.checkCanceled(); err != nil {
			return err
		}
		if !t.isJSON {
			hasContent := func(c *column) bool { return strings.Trim(cellAt(cells, c.index), rulerCharacters) != "" }
			differsFromHeading := func(c *column) bool {
				return c.Heading == "" || strings.TrimSpace(cellAt(cells, c.index)) != c.Heading
			}
			isData := slices.ContainsFunc(essential, hasContent) && slices.ContainsFunc(essential, differsFromHeading)
			if r.LineNumbers[0] <= t.lastHeadingLine || !isData {
				continue
			}
			if !differsFromHeading(skuColumn) && !slices.ContainsFunc(cells, isNumber) {
				return errorf("has a second table with different headings, starting at line %d: "+
					"save each table as a separate file", r.LineNumbers[0])
			}
			t.compareWithSKURow(r, cells)
		}
		if len(t.Rows) == MaxRows && !t.NoRowLimit {
			return errTooManyRows
		}
		if err := t.storeRow(r, cells, stored); err != nil {
			return err
		}
		if len(t.Rows) == forecastRows && t.reader != nil {
			if err := t.reader.checkForecast(r.LineNumbers[0], stored); err != nil {
				return err
			}
		}
	}
	return nil
}

// storeRow appends a row to the table. It copies the cells that it keeps, so that the read buffer can be freed. It
// returns an error if there is no memory for the row.
func (t *table) storeRow(r *Row, cells []string, stored []*column) error {
	r.cellCount = len(cells)
	r.cellHashes = hashCells(cells)
	for i, cell := range cells {
		if strings.TrimSpace(cell) != "" {
			r.filledCellCount++
			r.hasCellBeyondHeadings = i >= len(t.columns)
		}
		if i >= len(t.columns) {
			continue
		}
		c := t.columns[i]
		t.readTrackingContext(r, c, cell)
		if c.isMapped() {
			continue
		}
		t.watchCell(c, cell)
		if c.units != nil {
			c.units.add(len(t.Rows), cell)
		}
		if len(cell) < 20 && !strings.ContainsAny(c.sampleNumber, ".,") && isNumber(cell) {
			c.sampleNumber = strings.Clone(cell)
		}
	}
	for _, c := range stored {
		c.cells = append(c.cells, strings.Clone(cellAt(cells, c.index)))
	}
	t.Rows = append(t.Rows, r)
	return t.UseMemory(memoryOfRow(cells, stored) + MemoryPerError*len(r.Errors))
}

// checkRowWidths rejects the rows of a text file that have more or fewer cells than there are headings. It tolerates
// additional or omitted empty cells at the end of a row, but only if no other number can have shifted into the quantity
// column.
func (t *table) checkRowWidths() {
	if t.separator == "" {
		return
	}
	width := len(t.columns)
	quantityIndex := t.quantityColumnIndex()
	allRowsAlike := !slices.ContainsFunc(t.Rows, func(r *Row) bool {
		return r.cellCount != t.Rows[0].cellCount || r.hasCellBeyondHeadings
	})
	// An unquoted price such as 19,99 just before the quantity would push its decimals into the quantity column.
	numberBefore := t.separator == "comma" && quantityIndex > 0 && t.columns[quantityIndex-1].hasSampleNumber()
	for _, r := range t.Rows {
		surplus := r.cellCount - width
		if surplus == 0 {
			continue
		}
		// A number in one of the next columns may be the quantity, or a part of it, after a shift by this many cells.
		shift := max(surplus, -surplus)
		next := quantityIndex + 1
		numberAfter := slices.ContainsFunc(t.columns[next:min(width, next+shift)], (*column).hasSampleNumber)

		var isHarmless bool
		if surplus > 0 {
			noNumberNearby := !numberBefore && !numberAfter
			numberOnOneSide := numberBefore != numberAfter
			isHarmless = !r.hasCellBeyondHeadings && (noNumberNearby || (allRowsAlike && numberOnOneSide))
		} else {
			isHarmless = r.cellCount > quantityIndex && !numberAfter
		}
		if !isHarmless {
			r.Errors = nil
			t.addError(r, rowWidthError(r.cellCount, width))
		}
	}
}

func rowWidthError(cells, headings int) api.FieldError {
	return api.FieldAtf("", "has %s, but there %s %s: put quotes around text that contains the separator, "+
		"and do not omit cells",
		wording.Count(cells, "cell"), wording.ByCount(headings, "is", "are"), wording.Count(headings, "heading"))
}
