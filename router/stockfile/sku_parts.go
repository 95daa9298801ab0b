package stockfile

import (
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

// The columns parameter can map several columns to the SKU, as in sku=Store,sku=Item. One of them is the item column, which
// columnFor returns. The others are qualifiers. The rules for totals, variants and subheadings read only the item's
// cell, so Row.SKU has only that cell until joinSKUParts runs.

// skuPartSeparator joins the parts of a SKU.
const skuPartSeparator = ":"

// findSKUParts sets skuParts, if the caller has mapped several columns to the SKU. The item column is the last of them
// that is not a location.
func (t *table) findSKUParts() {
	var parts []*column
	for _, mapping := range ParseColumns(t.ExplicitParameters["columns"]) {
		for _, c := range t.columnsNamed(mapping[1]) {
			if c.Field == "sku" && !slices.Contains(parts, c) {
				parts = append(parts, c)
			}
		}
	}
	t.skuParts = nil
	if len(parts) < 2 {
		return
	}
	t.skuParts = parts
	item := parts[len(parts)-1]
	for _, c := range parts {
		fieldOfHeading, _ := matchHeading(c.Heading)
		c.isSKULocation = fieldOfHeading == "place"
		if !c.isSKULocation {
			item = c
		}
	}
	for _, c := range parts {
		c.qualifiesSKU = c != item
		c.identifiesItem = c.identifiesItem || c.qualifiesSKU
	}
}

// readSKUQualifier describes why the cell of a qualifier cannot be a part of a SKU, or returns nil if it can. A location
// also labels the row, so that damaged units and totals are skipped as in any other file.
func (t *table) readSKUQualifier(r *Row, c *column, rowIndex int) *cellProblem {
	cell := c.cells[rowIndex]
	if c.isSKULocation {
		r.labels = append(r.labels, cell)
	}
	isMarkedAsText := t.isStockadeFormat || c.hasTextMarker[rowIndex]
	if !isMarkedAsText && omittedSKU.MatchString(cell) {
		return &cellProblem{text: "which looks like a ditto mark: fill in the column in every row"}
	}
	return t.checkSKUCell(cell, isMarkedAsText)
}

// joinSKUParts gives each row that has an item its whole SKU. A row with an empty qualifier is rejected, and names no SKU.
func (t *table) joinSKUParts() {
	if t.skuParts == nil {
		return
	}
	parts := make([]string, len(t.skuParts))
	for i, r := range t.Rows {
		if r.SKU == "" {
			continue
		}
		for n, c := range t.skuParts {
			parts[n] = norm.NFC.String(removeInvisible(c.cells[i]))
		}
		empty := slices.Index(parts, "")
		if empty < 0 {
			r.SKU = strings.Join(parts, skuPartSeparator)
			r.warnIfEscaped()
			continue
		}
		r.SKU = ""
		t.addError(r, t.cellError(t.skuParts[empty], "is empty, but is a part of the SKU: fill in the column in every row"))
	}
}

// skuPerLocationHint returns the hint that puts a location column before the SKU.
func (t *table) skuPerLocationHint(location *column) *api.Hint {
	parts := t.skuParts
	if parts == nil {
		parts = []*column{t.columnFor("sku")}
	}
	var mappings [][2]string
	for _, c := range slices.Concat([]*column{location}, parts) {
		mappings = append(mappings, [2]string{"sku", t.uniqueName(c)})
	}
	for _, mapping := range ParseColumns(t.ExplicitParameters["columns"]) {
		if mapping[0] != "sku" && !refersToColumn(mapping[1], location.Heading, location.positionLabel()) {
			mappings = append(mappings, mapping)
		}
	}
	return api.NewHint("columns", formatColumns(mappings))
}
