package stockfile

import "strings"

// This file handles the rows whose SKU cell is merged over several columns. Reports merge the label of a subtotal in
// this way, but people also merge the SKU of a product with its empty name.

// classifyMergedSKUCells sorts the rows with a merged SKU cell into codes and labels. A code, such as "MUG-3", looks like
// the other SKUs. Any other text, such as "Kitchen", is a label. If at least half of the rows have a merged SKU cell,
// the merging is only the file's layout, and both results are empty.
func classifyMergedSKUCells(rows []*Row) (isLabel map[*Row]bool, codes []*Row) {
	merged := filter(rows, func(r *Row) bool { return r.skuCoversNextColumn })
	if len(merged) == 0 || 2*len(merged) >= len(rows) {
		return nil, nil
	}
	var productShapes uint64
	isProduct := make(map[string]bool)
	for _, r := range rows {
		if !r.skuCoversNextColumn && !r.looksLikeTotal {
			productShapes |= characterClassShapeBit(r.SKU)
			isProduct[r.SKU] = true
		}
	}
	isLabel = make(map[*Row]bool)
	for _, r := range merged {
		isCode := strings.ContainsAny(r.SKU, "0123456789") && !strings.Contains(r.SKU, " ")
		hasProductShape := productShapes&characterClassShapeBit(r.SKU) != 0
		switch {
		case !isCode || !hasProductShape || isProduct[r.SKU]:
			isLabel[r] = true
		case r.SkipReason == "" && !r.looksLikeTotal:
			codes = append(codes, r)
		}
	}
	return isLabel, codes
}
