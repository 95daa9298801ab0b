package stockfile

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"strconv"

	"github.com/xuri/excelize/v2"

	"stockade/router/api"
)

// maxUnzippedBytes limits the uncompressed size of a workbook in a request. It is a few times the size of the largest
// table that is allowed.
const maxUnzippedBytes = 256 << 20

// uncalculatedFormulaMarker is the placeholder in a cell whose formula has no stored value.
const uncalculatedFormulaMarker = "#UNCALCULATED"

var (
	// formulaCellXML matches a formula cell whose value is missing, empty or 0. It captures the start of the tag with
	// the cell reference, the other attributes, and the value element.
	formulaCellXML  = regexp.MustCompile(`(<c(?: r="\w+")?)([^>]*[^>/])?>\s*<f(?:\s[^>]*)?(?:/>|>[^<]*</f>)\s*(<v\s*/>|<v>0?</v>)?\s*</c>`)
	hiddenColumnXML = regexp.MustCompile(`<col [^>]*hidden="(1|true)"`)
	// helpSheetName matches the name of a sheet that contains instructions or sample data.
	helpSheetName = regexp.MustCompile(`(?i)instruction|how ?to|guide|example|sample|read ?me|help|anleitung|beispiel`)
)

// workbook is an open .xlsx file.
type workbook struct {
	*excelize.File
	uses1904Epoch bool  // Dates are stored as days since 1904 instead of 1900.
	err           error // The errors from reading rows.

	// To find hidden columns and merged cells, excelize loads a whole sheet into memory. These flags avoid that cost
	// for a workbook that has none.
	hasHiddenColumns, hasMergedCells bool
}

// readWorkbook loads one sheet of a workbook into the table.
func (t *table) readWorkbook(in io.Reader) error {
	limit := int64(maxUnzippedBytes)
	if t.NoRowLimit {
		limit *= 64
	}
	file, err := excelize.OpenReader(in, excelize.Options{UnzipSizeLimit: limit, UnzipXMLSizeLimit: limit})
	if err != nil || len(file.GetSheetList()) == 0 {
		return errorf("cannot be read as a workbook: extract it if it is an archive, " +
			"or save it from a spreadsheet application as .xlsx or .csv")
	}
	defer func() { _ = file.Close() }() // With these limits, excelize creates no temporary files.
	return t.loadBestSheet(newWorkbook(file))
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
		bestErr     error
		isAmbiguous bool
	)
	requested := t.ExplicitParameters["sheet"]
	for _, name := range names {
		isVisible, _ := book.GetSheetVisible(name) // It fails only for an unknown sheet.
		isHelp := helpSheetName.MatchString(name)
		isCandidate := requested == "" && isVisible && (!isHelp || len(bestSKUs) == 0)
		if name != requested && !isCandidate {
			option := api.ImportOption{Value: name}
			if !isVisible {
				option.Result = "hidden"
			}
			options = append(options, option)
			continue
		}
		sheet := &table{Options: t.Options}
		err := sheet.readHeadingsAndStoreRows(book.sheetRows(name, sheet), book.sheetRows(name, sheet))
		skus := sheet.skusWithQuantity()
		options = append(options, api.ImportOption{Value: name, Result: "SKUs with a quantity: " + strconv.Itoa(len(skus))})

		rivalsBest := len(bestSKUs) > 0 && len(skus) >= len(bestSKUs)
		mayBeSampleData := isHelp && len(skus) > 0 && len(t.columns) > 0
		if rivalsBest || mayBeSampleData || haveCommonSKU(skus, bestSKUs) {
			isAmbiguous = true
		}
		if bestName == "" || len(skus) > len(bestSKUs) || (len(bestSKUs) == 0 && len(sheet.Rows) > len(t.Rows)) {
			*t = *sheet
			bestName = name
			bestSKUs = skus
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
	case book.err != nil:
		return errorf("cannot be read: %v", book.err)
	case isAmbiguous:
		return errorf("has more than one sheet with stock data: %s", formatParameterAdvice("sheet", options))
	case bestName == "":
		return errorf("has no visible sheet, or no sheet with the given name: %s", formatParameterAdvice("sheet", options))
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
		if cell := t.columns[quantityIndex].cells[i]; isNumber(cell) || cell == uncalculatedFormulaMarker {
			skus[skuColumn.cells[i]] = true
		}
	}
	return skus
}

// newWorkbook inspects the XML of an open file, and marks the formulas that have no calculated value.
func newWorkbook(file *excelize.File) *workbook {
	properties, _ := file.GetWorkbookProps() // If properties are missing, the defaults apply.
	calculation, _ := file.GetCalcProps()
	book := &workbook{File: file, uses1904Epoch: properties.Date1904 != nil && *properties.Date1904}
	recalculatesOnLoad := calculation.FullCalcOnLoad != nil && *calculation.FullCalcOnLoad
	for path, content := range file.Pkg.Range {
		xml, _ := content.([]byte)
		book.hasMergedCells = book.hasMergedCells || bytes.Contains(xml, []byte("<mergeCell "))
		book.hasHiddenColumns = book.hasHiddenColumns || hiddenColumnXML.Match(xml)
		if bytes.Contains(xml, []byte("</f>")) {
			file.Pkg.Store(path, markUncalculatedFormulas(xml, recalculatesOnLoad))
		}
	}
	return book
}

// markUncalculatedFormulas replaces each formula that has no calculated value with uncalculatedFormulaMarker.
// Otherwise, excelize would return an empty cell, or the 0 that some programs store when they request a recalculation
// on load.
func markUncalculatedFormulas(xml []byte, recalculatesOnLoad bool) []byte {
	return formulaCellXML.ReplaceAllFunc(xml, func(cell []byte) []byte {
		match := formulaCellXML.FindSubmatch(cell)
		tagStart := match[1]
		attributes := match[2]
		valueElement := match[3]
		isZero := bytes.Contains(valueElement, []byte("0"))
		isEmptyString := !isZero && valueElement != nil && bytes.Contains(attributes, []byte(`t="str"`))
		if (isZero && !recalculatesOnLoad) || isEmptyString {
			return cell
		}
		return []byte(string(tagStart) + ` t="e"><v>` + uncalculatedFormulaMarker + `</v></c>`)
	})
}
