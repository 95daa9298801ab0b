package stockfile

import (
	"cmp"
	"hash/crc32"
	"slices"
	"strings"
)

// The rows of one SKU may be lots of one item, or variants that each need their own SKU. Only the user knows which, so the
// import names the columns in which such rows differ. The table does not store the cells of unknown columns, so each
// row keeps their hashes instead.

const (
	// maxComparedColumns limits the cells of a row that have a hash.
	maxComparedColumns = 64
	// memoryPerCellHash is the size of an element of Row.cellHashes.
	memoryPerCellHash = 2
	// maxNamedColumns limits the columns that a message names.
	maxNamedColumns = 8
)

// variantAdvice follows the names of the columns in which the rows of a SKU differ.
const variantAdvice = "Each variant, such as a size or a color, needs its own SKU: choose a column that has one, " +
	"or enter the SKUs in the file"

// combineAdvice follows variantAdvice, unless the rows have the same quantity.
const combineAdvice = "Combine only the rows of one variant, such as its lots or locations"

// hashCells returns a hash of each cell of a row, which is 0 for an empty cell.
func hashCells(cells []string) []uint16 {
	hashes := make([]uint16, min(len(cells), maxComparedColumns))
	for i := range hashes {
		if cell := trimSpace(cells[i]); cell != "" {
			hashes[i] = max(1, uint16(crc32.ChecksumIEEE([]byte(cell))))
		}
	}
	return hashes
}

// descriptiveColumns returns the columns that could describe a variant. That excludes the SKU, the location, and all
// quantities, even those that the import does not use.
func (t *table) descriptiveColumns() []*column {
	return filter(t.columns[:min(len(t.columns), maxComparedColumns)], func(c *column) bool {
		fieldOfHeading, _ := matchHeading(c.Heading)
		kind := fieldKinds[cmp.Or(c.Field, fieldOfHeading)]
		return kind != kindQuantity && kind != kindDeduction && c.Field != "sku" && c.Field != "place"
	})
}

// differingColumns returns those of the columns in which rows have different values. An empty cell is not a value.
func differingColumns(columns []*column, rows []*Row) []*column {
	return filter(columns, func(c *column) bool {
		var hashes []uint16
		for _, r := range rows {
			if c.index < len(r.cellHashes) && r.cellHashes[c.index] != 0 {
				hashes = append(hashes, r.cellHashes[c.index])
			}
		}
		return len(slices.Compact(hashes)) > 1
	})
}

// describeDifference returns the words for columns in which rows differ, followed by variantAdvice.
func describeDifference(columns []*column) string {
	var names []string
	for _, c := range columns[:min(len(columns), maxNamedColumns)] {
		names = append(names, quoteCell(c.displayName()))
	}
	if len(columns) > maxNamedColumns {
		names = append(names, "other columns")
	}
	last := len(names) - 1
	list := names[last]
	if last > 0 {
		list = strings.Join(names[:last], ", ") + " and " + list
	}
	return "differ in " + list + ". " + variantAdvice
}
