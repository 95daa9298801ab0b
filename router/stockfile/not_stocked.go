package stockfile

import "slices"

// notStockedText is what Shopify writes instead of each quantity of a location that does not carry the item. It means 0 units.
const notStockedText = "not stocked"

func isNotStocked(cell string) bool {
	const normalized = "notstocked"
	return len(cell) >= len(normalized) && normalizeForMatching(cell) == normalized // The length spares most numbers the work.
}

// markIfNotStocked sets NotStocked if all the row's quantity cells that are not empty say so. columns contains the mapped
// columns. Such a row needs no SKU, because it has no units that could be lost.
func (r *Row) markIfNotStocked(rowIndex int, columns []*column) {
	isOtherQuantity := func(c *column) bool {
		return c.isQuantity() && c.cells[rowIndex] != "" && !isNotStocked(c.cells[rowIndex])
	}
	if r.InitialOrRestockUnits == nil || slices.ContainsFunc(columns, isOtherQuantity) {
		return
	}
	r.NotStocked = true
	r.InitialOrRestockUnits = new(int64(0))
	r.addedSafetyStock = 0
	if r.SKU == "" && r.Errors == nil {
		r.SkipReason = notStockedText
	}
}

// mergeUnstockedRows merges each valid row that is not stocked into another row of its SKU, if there is one. Such a row adds no
// units, so it must neither cause a question about repeated SKUs, nor be the row that rows=first uses.
func (t *table) mergeUnstockedRows() {
	if !slices.ContainsFunc(t.Rows, func(r *Row) bool { return r.NotStocked }) {
		return
	}
	rows := filter(t.Rows, func(r *Row) bool { return r.SKU != "" && r.SkipReason == "" })
	targets := make(map[string]*Row)
	for _, r := range rows {
		if target := targets[r.SKU]; target == nil || target.NotStocked && !r.NotStocked {
			targets[r.SKU] = r
		}
	}
	for _, r := range rows {
		if r.NotStocked && r.Errors == nil && r != targets[r.SKU] {
			targets[r.SKU].takeLinesAndName(r)
		}
	}
	t.deleteMergedRows()
}

// quantityForJSON returns the value with which AppendJSON writes one of the row's quantities, which may be nil.
func (r *Row) quantityForJSON(units *int64) any {
	if r.NotStocked && units != nil {
		return notStockedText
	}
	return units
}
