package stockfile

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"

	"github.com/xuri/excelize/v2"

	"stockade/router/api"
)

var errNotWorkbook = errorf("cannot be read as a workbook: extract it if it is an archive, " +
	"or save it from a spreadsheet application as .xlsx or .csv")

// uncalculatedFormulaMarker is the placeholder in a cell whose formula has no stored value.
const uncalculatedFormulaMarker = "#UNCALCULATED"

// helpSheetName matches the name of a sheet that contains instructions or sample data.
var helpSheetName = regexp.MustCompile(`(?i)instruction|how ?to|guide|example|sample|read ?me|help|anleitung|beispiel`)

// workbook is an open .xlsx file.
type workbook struct {
	*excelize.File
	uses1904Epoch      bool // Dates are stored as days since 1904 instead of 1900.
	recalculatesOnLoad bool // The writer has requested that all formulas are calculated when the file is opened.
	checkCanceled      func() error

	sheetParts    map[string]string // The name of the XML part of each sheet.
	struckStyles  map[int]bool
	plainStyles   map[int]bool // See findPlainStyles.
	sharedStrings []cellContent
	displayGrowth displayGrowth
}

// readWorkbook loads one sheet of a workbook into the table. data is the start of the input, which is all of it in a
// request.
func (t *table) readWorkbook(data []byte, rest io.Reader) error {
	suffix, err := io.ReadAll(rest)
	if err != nil {
		return err
	}
	data = append(data, suffix...)
	archive, _ := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if archive == nil {
		return errNotWorkbook
	}
	limit := int64(maxUnzippedBytes)
	if t.NoRowLimit {
		limit = maxLocalUnzippedBytes
	}
	if err := checkUnzippedSize(archive, limit); err != nil {
		return err
	}
	if err := t.claimMemoryForParts(archive); err != nil {
		return err
	}
	file, err := excelize.OpenReader(bytes.NewReader(data), excelize.Options{UnzipSizeLimit: limit, UnzipXMLSizeLimit: limit})
	if err != nil || len(file.GetSheetList()) == 0 {
		return errNotWorkbook
	}
	defer func() { _ = file.Close() }() // With these limits, excelize creates no temporary files.
	book := newWorkbook(file, t.checkCanceled)
	if err := book.readSharedStrings(); err != nil {
		return errorf("cannot be read: %v", err)
	}
	return t.loadBestSheet(book)
}

// loadBestSheet loads the sheet that the sheet parameter names, or else the visible sheet with the most SKUs. Sheets
// that look like instructions are considered last, and only if no other sheet has SKUs with quantities.
//
// The choice is ambiguous in these cases:
//   - A later sheet has at least as many SKUs as the best sheet before it, or shares a SKU with that sheet.
//   - Only a sheet with instructions has SKUs, but another sheet has a table that was not recognized.
func (t *table) loadBestSheet(book *workbook) error {
	names := book.GetSheetList()
	slices.SortStableFunc(names, func(a, b string) int {
		return len(helpSheetName.FindString(a)) - len(helpSheetName.FindString(b))
	})
	var (
		options     []api.ImportOption
		bestName    string
		bestSKUs    map[string]bool
		bestCount   int
		bestErr     error
		isAmbiguous bool
	)
	requested := t.ExplicitParameters["sheet"]
	for _, name := range names {
		isVisible, _ := book.GetSheetVisible(name) // It fails only for an unknown sheet.
		isHelp := helpSheetName.MatchString(name)
		isCandidate := requested == "" && isVisible && (!isHelp || bestCount == 0)
		if name != requested && !isCandidate {
			option := api.ImportOption{Value: name}
			if !isVisible {
				option.Result = "hidden"
			}
			options = append(options, option)
			continue
		}
		sheet := &table{Options: t.Options, File: File{memory: t.memory}}
		reader := book.openSheet(name, sheet)
		err := sheet.readHeadingsAndStoreRows(reader.rows, reader.rows)
		sheet.reader = nil // The rows keep their table, but must not keep the XML.
		if reader.err != nil {
			return errorf("cannot be read, because the sheet %s is damaged: %v", quoteCell(name), reader.err)
		}
		skus := sheet.skusWithQuantity()
		skuCount := len(skus)
		if errors.Is(err, errTooManyRows) && sheet.quantityColumnIndex() >= 0 {
			skuCount = MaxRows // A sheet that only exceeds the rows that were read must not be imported instead.
		}
		options = append(options, api.ImportOption{Value: name, Result: "SKUs with a quantity: " + strconv.Itoa(skuCount)})

		rivalsBest := bestCount > 0 && skuCount >= bestCount
		mayBeSampleData := isHelp && skuCount > 0 && len(t.columns) > 0
		if rivalsBest || mayBeSampleData || haveCommonSKU(skus, bestSKUs) {
			isAmbiguous = true
		}
		if bestName == "" || skuCount > bestCount || (bestCount == 0 && len(sheet.Rows) > len(t.Rows)) {
			*t = *sheet
			bestName = name
			bestSKUs = skus
			bestCount = skuCount
			bestErr = err
		}
	}
	t.UnreadSheets = slices.DeleteFunc(names, func(name string) bool { return name == bestName })
	if isAmbiguous {
		t.resolveAndRecordParameter("sheet", "", "more than one sheet contains stock data", options...)
	} else {
		t.resolveAndRecordParameter("sheet", bestName, "this is the visible sheet with the most SKUs", options...)
	}
	switch {
	case isAmbiguous:
		return errorf("has more than one sheet with stock data: choose a sheet")
	case bestName == "":
		return errorf("has no visible sheet, or no sheet with the given name: choose a sheet")
	}
	return bestErr
}

func haveCommonSKU(a, b map[string]bool) bool {
	for sku := range a {
		if b[sku] {
			return true
		}
	}
	return false
}

// skusWithQuantity returns the set of SKUs that have a number or a formula in the first quantity column.
func (t *table) skusWithQuantity() map[string]bool {
	skus := make(map[string]bool)
	quantityIndex := t.quantityColumnIndex()
	if quantityIndex < 0 {
		return skus
	}
	skuColumn := t.columnFor("sku")
	for i := range t.Rows {
		if cell := t.columns[quantityIndex].cells[i]; isNumber(cell) || isNotStocked(cell) || cell == uncalculatedFormulaMarker {
			skus[skuColumn.cells[i]] = true
		}
	}
	return skus
}

// newWorkbook reads the properties that apply to all sheets of an open file.
func newWorkbook(file *excelize.File, checkCanceled func() error) *workbook {
	properties, _ := file.GetWorkbookProps() // If properties are missing, the defaults apply.
	calculation, _ := file.GetCalcProps()
	book := &workbook{
		File:               file,
		checkCanceled:      checkCanceled,
		uses1904Epoch:      properties.Date1904 != nil && *properties.Date1904,
		recalculatesOnLoad: calculation.FullCalcOnLoad != nil && *calculation.FullCalcOnLoad,
	}
	book.sheetParts = book.findSheetParts()
	book.struckStyles = book.findStruckStyles()
	book.displayGrowth = book.findDisplayGrowth()
	book.plainStyles = book.findPlainStyles()
	return book
}
