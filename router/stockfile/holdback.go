package stockfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"stockade/router/api"
)

// This file rejects rows that are valid on their own, because the rest of the file shows that their quantity is wrong
// or incomplete. mergeRows then rejects the other rows of their SKUs, so a SKU is imported completely or not at all.

// struckLabel is the label of a row that is struck through in a workbook.
const struckLabel = "struck-through"

var (
	// omittedSKU matches the cells that people write instead of repeating a SKU: nothing, a dash, or a ditto mark.
	omittedSKU = regexp.MustCompile(`^(-?|[- ]*["'〃″„“”]+[- ]*)$`)
	// itemHeading matches the normalized headings of columns that distinguish items, as opposed to the lots or locations
	// of one item.
	itemHeading = regexp.MustCompile(`^((product|item|variant|variation|url)?(id|name|title|descri\w+|handle|barcode)|` +
		`item|article|produ([ck]to?|it)|beschreibung|ean(13)?|upc|gtin|isbn|option\d*value\d*)$`)
)

// holdBackRows rejects the rows whose quantity cannot be taken as it is. It must run while the table still has all rows.
func (t *table) holdBackRows() {
	if t.isJSON {
		return
	}
	t.holdBackCaptionedQuantities()
	t.holdBackIncompleteSKUs()
	t.holdBackSharedQuantities()
	for _, r := range t.Rows {
		if slices.Contains(r.labels, struckLabel) {
			r.addSKUProblem(&cellProblem{
				text: "but the row is struck through. Delete the row, remove the strikethrough, or choose to skip such rows",
				hint: api.NewHint("skip", struckLabel),
			})
		}
	}
}

// compareWithSKURow records how a row without a SKU relates to the last row that has one. It needs the cells of the
// unmapped columns too, so it runs while the row is stored.
func (t *table) compareWithSKURow(r *Row, cells []string) {
	if !omittedSKU.MatchString(trimSpace(cellAt(cells, t.columnFor("sku").index))) {
		t.lastSKURowCells = cells
		return
	}
	r.mayContinueSKU = true
	isLabeledAsTotal := false
	for _, c := range t.columns {
		cell := strings.ToLower(trimSpace(cellAt(cells, c.index)))
		above := strings.ToLower(trimSpace(cellAt(t.lastSKURowCells, c.index)))
		switch {
		case cell == "" || cell == above || omittedSKU.MatchString(cell):
		case isSummaryName(cell):
			r.mayContinueSKU = false
			isLabeledAsTotal = true
		case c.identifiesItem && (above == "" || !strings.HasPrefix(cell, above+" ")):
			r.mayContinueSKU = false
		case above != "" && !isNumber(cell):
			r.hasOwnDetails = true
		}
	}
	r.namesOwnItem = !r.mayContinueSKU && !isLabeledAsTotal
}

// holdBackIncompleteSKUs rejects each SKU that is followed by a row with units but without a SKU, as in a pivot table.
// It does not if that row names another item, is skipped, or is a total.
func (t *table) holdBackIncompleteSKUs() {
	if t.ExplicitParameters["rows"] == "first" { // Further rows of a SKU would not be used.
		return
	}
	// In a file that omits repeated SKUs, a row without a SKU can equal a sum by chance.
	omitsRepeatedSKUs := slices.ContainsFunc(t.Rows, func(r *Row) bool {
		return r.mayContinueSKU && r.SKU == "" && r.SkipReason == "" && r.mayHaveUnits()
	})
	omittedLines := make(map[string]int) // The first line that may belong to each SKU.
	var skuRow *Row
	for i, r := range t.Rows {
		isAccepted := r.SKU != "" && r.Errors == nil
		if !r.mayContinueSKU || (isAccepted && (t.isStockadeFormat || r.SKU == "-")) { // Such a SKU is marked as text.
			skuRow = r
			continue
		}
		if isAccepted {
			r.addSKUProblem(&cellProblem{text: "which looks like a ditto mark: enter the SKU in every row"})
		}
		if skuRow == nil || skuRow.SKU == "" || !r.mayHaveUnits() {
			continue
		}
		repeatsRowAbove := r.hasOwnDetails && equalOptional(r.InitialOrRestockUnits, t.Rows[i-1].InitialOrRestockUnits)
		isLast := i == len(t.Rows)-1
		if r.SkipReason == skipReasonTotal && r.looksLikeTotal && (repeatsRowAbove || (omitsRepeatedSKUs && !isLast)) {
			r.SkipReason = ""
		}
		if r.SkipReason == "" && omittedLines[skuRow.SKU] == 0 {
			omittedLines[skuRow.SKU] = r.LineNumbers[0]
		}
	}
	for _, r := range t.Rows {
		if line := omittedLines[r.SKU]; line != 0 && r.SkipReason == "" && r.hasQuantity() {
			r.addSKUProblem(&cellProblem{cause: "omitted SKU", text: fmt.Sprintf("but line %d has a quantity without a SKU, "+
				"which may belong to it: enter the SKU in every row, or delete that line", line)})
			delete(omittedLines, r.SKU)
		}
	}
}

// holdBackSharedQuantities rejects the rows of different SKUs that share one merged quantity cell.
func (t *table) holdBackSharedQuantities() {
	rowsByRange := make(map[*mergedRange][]*Row)
	for _, r := range t.Rows {
		for _, merged := range r.mergedQuantities {
			rowsByRange[merged] = append(rowsByRange[merged], r)
		}
	}
	isShared := make(map[*mergedRange]bool)
	for merged, rows := range rowsByRange {
		named := filter(rows, func(r *Row) bool { return r.SKU != "" })
		isShared[merged] = slices.ContainsFunc(named, func(r *Row) bool { return r.SKU != named[0].SKU })
	}
	for _, r := range t.Rows {
		for _, merged := range r.mergedQuantities {
			if c := t.columns[merged.index]; isShared[merged] && c.isMapped() {
				err := t.cellError(c, fmt.Sprintf("is one merged cell for the different SKUs in lines %d to %d: "+
					"give each SKU its own quantity", merged.firstLine, merged.lastLine))
				err.Cause = "merged quantity"
				t.addError(r, err)
			}
		}
	}
}

func (r *Row) hasQuantity() bool { return r.InitialOrRestockUnits != nil || r.hasInvalidQuantity }

func equalOptional(a, b *int64) bool { return a != nil && b != nil && *a == *b }
