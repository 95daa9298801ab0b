package stockfile

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"stockade/router/api"
)

// skipReasonTotal is the skip reason of a row that adds up other rows.
const skipReasonTotal = "a total of other rows"

// maxNamedSubtotals limits the rows that one question names.
const maxNamedSubtotals = 10

// totalWords and averageWords are the normalized words with which people name a summary row.
var (
	totalWords   = strings.Fields("total totals subtotal grandtotal sum summe zwischensumme gesamt gesamtsumme insgesamt somme soustotal totale totaal totalgeneral totalt razem suma celkem toplam итого 合計 合计")
	averageWords = strings.Fields("average durchschnitt mittelwert moyenne promedio")
)

// skipTotalRows skips the rows that are named like a total and whose quantity is the sum of other rows.
//
// A row that meets only one of these conditions is ambiguous. It is rejected unless the sums parameter says how to
// treat it. A row that only resembles the totals may well be a product, so it is never skipped. A file in Stockade's own
// format has no ambiguous rows. For rows with a merged SKU cell, see merged_labels.go. For subtotals that are named like
// their items, see subtotals.go.
func (t *table) skipTotalRows() {
	rows := filter(t.Rows, func(r *Row) bool {
		return r.InitialOrRestockUnits != nil && !r.NotStocked && r.SkipReason != skipReasonTotal
	})
	if t.columnFor("place") != nil {
		markTotalLocations(rows)
	}
	markVariantTotalRows(rows)
	markRunningTotals(rows)
	bottomUp := slices.Clone(rows) // A total may also be above its rows.
	slices.Reverse(bottomUp)
	markRunningTotals(bottomUp)
	if imported := filter(rows, func(r *Row) bool { return r.SkipReason == "" }); len(imported) < len(rows) {
		markRunningTotals(imported) // A total may exclude the rows that are skipped.
	}
	markRowsThatResembleTotals(rows)
	unmarkItemsWithoutSKU(rows)
	for _, r := range rows {
		if r.SkipReason == "" && r.looksLikeTotal && isSummaryName(r.SKU) {
			r.SkipReason = skipReasonTotal
		}
	}
	if t.isStockadeFormat {
		return
	}

	isMergedLabel, mergedCodes := classifyMergedSKUCells(rows)
	isAmbiguous := func(r *Row) bool {
		isLabel := r.SKU != "" && (isSummaryName(r.SKU) || isMergedLabel[r])
		return r.SkipReason == "" && (r.looksLikeTotal || r.resemblesTotals || isLabel)
	}
	subtotals := filter(t.findSubtotalsAboveItems(), func(r *Row) bool {
		return r.SKU != "" && r.SkipReason == "" && r.InitialOrRestockUnits != nil && !isAmbiguous(r)
	})
	// One kind of weak sign only causes a question, unless the sums parameter is set or other rows need it.
	if t.ExplicitParameters["sums"] == "" && !slices.ContainsFunc(rows, isAmbiguous) {
		switch {
		case len(subtotals) == 0:
			t.doubtSubtotals(mergedCodes, signMergedCell)
			return
		case len(mergedCodes) == 0:
			t.doubtSubtotals(subtotals, signSumOfNextRows)
			return
		}
	}
	for _, r := range subtotals {
		r.looksLikeTotal = true
	}
	for _, r := range mergedCodes {
		r.resemblesTotals = true
	}
	t.resolveAmbiguousRows(filter(rows, isAmbiguous))
}

// subtotalSign contains the words with which a question describes a weak sign of subtotals.
type subtotalSign struct {
	description  string
	effectOfSkip string // The verb for the effect of sums=skip.
	remedy       string
}

var (
	signMergedCell = subtotalSign{
		description:  "whose SKU cell is merged over several columns",
		effectOfSkip: "Reject",
		remedy:       "Unmerge the cells of products and delete the subtotals",
	}
	signSumOfNextRows = subtotalSign{
		description:  "whose quantity is the sum of the rows below it",
		effectOfSkip: "Skip",
		remedy:       "Delete the subtotals",
	}
)

// doubtSubtotals raises one doubt about the rows that have a sign, if there are any. The sums parameter settles it.
func (t *table) doubtSubtotals(rows []*Row, sign subtotalSign) {
	if len(rows) == 0 {
		return
	}
	var names []string
	for _, r := range rows[:min(len(rows), maxNamedSubtotals)] {
		names = append(names, abbreviate(r.SKU, maxHeadingBytes))
	}
	example := names[0]
	list := strings.Join(names, ", ")
	if unnamed := len(rows) - len(names); unnamed > 0 {
		list += fmt.Sprintf(" and %d more", unnamed)
	}
	reason := "A row " + sign.description + " could be a subtotal: " + list + "."
	options := []api.ImportOption{
		{Value: "goods", Result: fmt.Sprintf("Import such rows: %s has %d", example, *rows[0].InitialOrRestockUnits)},
		{Value: "skip", Result: sign.effectOfSkip + " such rows: " + example + " is not imported"},
	}
	advice := " " + sign.remedy + ", or choose how to treat such rows."
	warning := newWarning(api.ImportWarningPossiblyNotStock, t.columnFor("sku"), reason+advice)
	warning.Hint = api.NewHint("sums", "goods", "skip")
	t.Doubts = append(t.Doubts, newDoubt("sums", reason, options, warning))
	for _, r := range rows {
		r.NewSKUWarnings = append(r.NewSKUWarnings, warning)
	}
}

// resolveAmbiguousRows applies the sums parameter to the rows that may be either totals or products.
func (t *table) resolveAmbiguousRows(rows []*Row) {
	var options []api.ImportOption
	for _, r := range rows {
		if options == nil { // The first ambiguous row is the example.
			resultOfSkip := " is skipped"
			if r.resemblesTotals {
				resultOfSkip = " is not imported"
			}
			options = []api.ImportOption{
				{Value: "skip", Result: r.SKU + resultOfSkip},
				{Value: "goods", Result: fmt.Sprint(r.SKU, " has ", *r.InitialOrRestockUnits)},
			}
			t.resolveAndRecordParameter("sums", "", "a row may be a total or a count of other rows", options...)
		}
		switch sums := t.ExplicitParameters["sums"]; {
		case sums == "skip" && r.resemblesTotals:
			r.addSKUProblem(&cellProblem{text: "which is named or merged like a total, but may be a product: " +
				"delete the row if it is a total, or import it in a separate file"})
		case sums == "skip":
			r.SkipReason = skipReasonTotal
		case sums == "":
			r.addSKUProblem(&cellProblem{
				text: "which may be a total or a count of other rows: choose to skip such rows or to import them as SKUs",
				hint: api.NewHint("sums", "skip", "goods"),
			})
		}
	}
}

// unmarkItemsWithoutSKU clears looksLikeTotal in the rows that name an item but have no SKU, unless all such rows are
// totals. In a shop that has items without a SKU, some of their quantities equal a sum by chance.
func unmarkItemsWithoutSKU(rows []*Row) {
	items := filter(rows, func(r *Row) bool { return r.namesOwnItem && r.SKU == "" && r.SkipReason == "" })
	if slices.ContainsFunc(items, func(r *Row) bool { return !r.looksLikeTotal }) {
		for _, r := range items {
			r.looksLikeTotal = false
		}
	}
}

// isSummaryName reports whether a SKU cell is empty, contains a word for "total", or is a word for "average".
func isSummaryName(sku string) bool {
	isTotalWord := func(word string) bool { return slices.Contains(totalWords, normalizeForMatching(word)) }
	return sku == "" || slices.Contains(averageWords, normalizeForMatching(sku)) || slices.ContainsFunc(strings.Fields(sku), isTotalWord)
}

// isCaptionLike reports whether a SKU cell could name a group, unlike a code such as MUG-3.
func isCaptionLike(sku string) bool {
	return strings.Contains(sku, " ") || !strings.ContainsAny(sku, "0123456789")
}

// markVariantTotalRows sets looksLikeTotal in each row whose quantity is the sum of two or more variants directly below
// it, such as TEE above TEE-S and TEE-M.
func markVariantTotalRows(rows []*Row) {
	for i, parent := range rows {
		var variants int
		var units int64
		for _, r := range rows[i+1:] {
			if !isVariantOf(r.SKU, parent.SKU) {
				break
			}
			variants++
			units += r.statedUnits
		}
		if variants > 1 && units > 0 && units == parent.statedUnits {
			parent.looksLikeTotal = true
		}
	}
}

// isVariantOf reports whether sku starts with parent and a delimiter.
func isVariantOf(sku, parent string) bool {
	suffix, found := strings.CutPrefix(sku, parent)
	return found && parent != "" && strings.IndexAny(suffix, "-_./ ") == 0
}

// markRunningTotals sets looksLikeTotal in each row whose quantity is the sum of all earlier rows, or of the rows since
// the last total. It also marks a last row whose quantity is the number of rows. In reversed rows, that is the first
// row of the file, which must look like a phrase such as "All items".
//
// Quantities can add up by chance, so a row must also be named like a total or look different from the product rows.
func markRunningTotals(rows []*Row) {
	var (
		groupUnits  int64  // The units since the last total.
		groupRows   int    // The rows since the last total whose quantity is not zero.
		totalUnits  int64  // The units of all product rows so far.
		productRows int64  // The number of product rows so far.
		seenShapes  uint64 // The union of their shapes (see characterClassShapeBit).
		fewestCells int    // Their smallest number of filled cells.
	)
	for i, r := range rows {
		units := r.statedUnits
		hasTotalName := isSummaryName(r.SKU)
		shape := characterClassShapeBit(r.SKU)
		hasSpace := strings.Contains(r.SKU, " ")

		equalsSum := (groupRows > 0 && units == groupUnits) || (productRows > 0 && units == totalUnits)

		mayBeCaption := units > 0 && isCaptionLike(r.SKU)
		hasNewShape := mayBeCaption && seenShapes&shape == 0
		hasFewerCells := mayBeCaption && r.filledCellCount < min(fewestCells, 4)
		looksDifferent := hasNewShape || hasFewerCells
		isTrailer := i == len(rows)-1 && isRowCount(units, productRows) && looksDifferent
		if r.LineNumbers[0] < rows[0].LineNumbers[0] {
			isTrailer = isTrailer && units == productRows && hasSpace && hasNewShape
		}
		if groupRows == 1 { // Having the same quantity as one other row is weak evidence, so both signs are required.
			looksDifferent = hasNewShape && hasFewerCells
		}

		switch {
		case r.looksLikeTotal, equalsSum && (hasTotalName || looksDifferent), isTrailer:
			r.looksLikeTotal = true
			groupUnits = 0
			groupRows = 0
		case !hasTotalName:
			groupUnits += units
			if units != 0 {
				groupRows++
			}
			totalUnits += units
			productRows++
			seenShapes |= shape
			if fewestCells == 0 || r.filledCellCount < fewestCells {
				fewestCells = r.filledCellCount
			}
		}
	}
}

// markRowsThatResembleTotals sets resemblesTotals in the other rows whose names have the same shape as several group rows
// that are totals. A report may omit some rows of a group, so that its group row is not the sum of the remaining ones.
//
// The shape must be that of a phrase, most rows of the file must have another shape, and at least a quarter of the rows
// with the shape must be totals.
func markRowsThatResembleTotals(rows []*Row) {
	rowsByShape := make(map[uint64][]*Row)
	for _, r := range rows {
		if strings.Contains(r.SKU, " ") && !isSummaryName(r.SKU) {
			shape := characterClassShapeBit(r.SKU)
			rowsByShape[shape] = append(rowsByShape[shape], r)
		}
	}
	for _, similar := range rowsByShape {
		totals := len(filter(similar, func(r *Row) bool { return r.looksLikeTotal }))
		if totals < 2 || 4*totals < len(similar) || 2*len(similar) >= len(rows) {
			continue
		}
		for _, r := range similar {
			r.resemblesTotals = !r.looksLikeTotal
		}
	}
}

// minRowsForInexactCount is the number of rows from which a trailer's count may include the heading row and the trailer
// itself. Smaller numbers are too common as quantities.
const minRowsForInexactCount = 10

// isRowCount reports whether the quantity of the last row could be a count of the rows in the file.
func isRowCount(units, productRows int64) bool {
	if productRows < minRowsForInexactCount {
		return productRows > 1 && units == productRows
	}
	return units >= productRows && units <= productRows+2
}

// characterClassShapeBit returns a single bit that identifies the shape of a SKU name, which is the combination of
// character classes that the name contains. A set of shapes therefore fits into one uint64.
func characterClassShapeBit(name string) uint64 {
	isBeyondLatin1 := func(r rune) bool { return r > unicode.MaxLatin1 }
	classes := []func(rune) bool{unicode.IsDigit, unicode.IsLower, unicode.IsUpper, unicode.IsSpace, isBeyondLatin1}
	shape := 0
	for i, isInClass := range classes {
		if strings.ContainsFunc(name, isInClass) {
			shape |= 1 << i
		}
	}
	return 1 << shape
}

// markTotalLocations sets looksLikeTotal in the rows of a location that, for each of its SKUs, has as many units as all
// other locations together. At least one of those SKUs must have units, and two or more other rows.
func markTotalLocations(rows []*Row) {
	unitsBySKU := make(map[string]int64)
	rowsBySKU := make(map[string]int)
	for _, r := range rows {
		unitsBySKU[r.SKU] += r.statedUnits
		rowsBySKU[r.SKU]++
	}
	isCandidate := make(map[string]bool)
	isRuledOut := make(map[string]bool)
	for _, r := range rows {
		if rowsBySKU[r.SKU] > 2 && r.statedUnits > 0 {
			isCandidate[r.location] = true
		}
		if unitsElsewhere := unitsBySKU[r.SKU] - r.statedUnits; r.statedUnits != unitsElsewhere {
			isRuledOut[r.location] = true
		}
	}
	for _, r := range rows {
		r.looksLikeTotal = isCandidate[r.location] && !isRuledOut[r.location]
	}
}
