package stockfile

import (
	"maps"
	"slices"
	"strings"
)

// findMergedLabels returns the rows whose SKU cell may be the label of a subtotal, because it is merged over several
// columns. If at least half of the rows are merged, that is only the layout.
//
// A merged row is a product if its SKU resembles the other SKUs, and its quantity is not the sum of the rows directly
// above or below it.
func findMergedLabels(rows []*Row) map[*Row]bool {
	merged := filter(rows, func(r *Row) bool { return r.skuCoversNextColumn })
	if 2*len(merged) >= len(rows) || len(merged) == 0 {
		return nil
	}
	var productShapes uint64
	isProduct := make(map[string]bool)
	for _, r := range rows {
		if !r.skuCoversNextColumn && !r.looksLikeTotal {
			productShapes |= characterClassShapeBit(r.SKU)
			isProduct[r.SKU] = true
		}
	}
	isLabel := make(map[*Row]bool)
	for _, r := range merged {
		isCode := strings.ContainsAny(r.SKU, "0123456789") && !strings.Contains(r.SKU, " ")
		isLabel[r] = !isCode || productShapes&characterClassShapeBit(r.SKU) == 0 || isProduct[r.SKU]
	}

	bottomUp := slices.Clone(rows)
	slices.Reverse(bottomUp)
	sumsOfRowsAbove := findMergedSums(rows, isLabel)
	sumsOfRowsBelow := findMergedSums(bottomUp, isLabel)
	maps.Copy(isLabel, sumsOfRowsAbove)
	maps.Copy(isLabel, sumsOfRowsBelow)
	return isLabel
}

// findMergedSums returns the merged rows whose quantity is the sum of one or more products directly before them.
func findMergedSums(rows []*Row, isLabel map[*Row]bool) map[*Row]bool {
	isSum := make(map[*Row]bool)
	var runningTotal int64
	earlierTotals := map[int64]bool{0: true}
	for _, r := range rows {
		units := *r.InitialOrRestockUnits
		switch {
		case r.looksLikeTotal || isLabel[r]:
		case r.skuCoversNextColumn && units != 0 && earlierTotals[runningTotal-units]:
			isSum[r] = true
		default:
			runningTotal += units
			earlierTotals[runningTotal] = true
		}
	}
	return isSum
}
