package stockfile

import (
	"regexp"
	"slices"
	"strings"
)

// Shop systems write the status and the tracking of a product only once, and leave them empty for its variants. This
// file fills in those cells. A variant never inherits a quantity.

// These patterns match the normalized headings of the columns that connect a variant with its product.
var (
	// handleHeading matches a column in which all rows of a product have the same value. The first one has its details.
	handleHeading = regexp.MustCompile(`^(url|product)?handle$`)
	// parentHeading matches a column with the SKU or the ID of the row that describes a variant's product. A parent with
	// stock cancels a variant's mark as not tracked, so the pattern covers the languages of trackedHeading.
	parentHeading = matchAnyOf(
		`(post|product)?parent(sku|id|productid)?`,
		`ubergeordnet(esprodukt)?`,
		`produitparent`,
		`(producto)?(padre|superior)`,
	)
	idHeading = regexp.MustCompile(`^(post|product)?id$`)
)

// variantColumns contains the columns that connect a variant with its product. A column that the file lacks is nil.
type variantColumns struct {
	handle, parent, id *column
}

// findVariantColumns finds the columns that connect variants with products, and has their cells stored.
func (t *table) findVariantColumns() {
	find := func(heading *regexp.Regexp) *column {
		for _, c := range t.columns {
			if heading.MatchString(normalizeForMatching(c.Heading)) {
				c.givesContext = true
				return c
			}
		}
		return nil
	}
	t.variantColumns = variantColumns{handle: find(handleHeading), parent: find(parentHeading)}
	if t.variantColumns.parent != nil {
		t.variantColumns.id = find(idHeading)
	}
}

// isInherited reports whether an empty cell of the column stands for the product's cell. It does not in a column that
// names a tracker or marks untracked items, where an empty cell has its own meaning.
func (t *table) isInherited(c *column) bool {
	if c.Field == "tracked" {
		return t.hasTrackingMarks(c) && !trackerHeading.MatchString(c.Heading)
	}
	return c.mayWithdrawItem && isProductStatusHeading(c.Heading)
}

// inheritProductCells fills the empty status and tracking cells of each variant from the row of its product.
func (t *table) inheritProductCells() {
	inherited := filter(t.columns, t.isInherited)
	skus := t.columnFor("sku").cells
	for variant, product := range t.findProductRows() {
		if product < 0 || skus[variant] == "" {
			continue
		}
		r := t.Rows[variant]
		for _, c := range inherited {
			if r.parent != nil && c.mayWithdrawItem {
				r.parent.setStatusCell(c, c.cells[product])
			}
			if c.cells[variant] != "" || (c.Field == "tracked" && t.Rows[product].untrackedMarkIsCanceled) {
				continue
			}
			c.cells[variant] = c.cells[product]
			r.inheritsTracking = r.inheritsTracking || (c.Field == "tracked" && c.cells[product] != "")
		}
	}
}

// setStatusCell records a status cell of a parent.
func (r *Row) setStatusCell(c *column, cell string) {
	if r.statusCells == nil {
		r.statusCells = make(map[*column]string)
	}
	r.statusCells[c] = cell
}

// findProductRows returns the index of each row's product, or -1 for a row that is not a variant. It also sets the
// parent of the rows that name one.
func (t *table) findProductRows() []int {
	columns := t.variantColumns
	if columns.handle == nil && columns.parent == nil {
		return nil
	}
	byHandle := firstRowByCell(columns.handle)
	byID := firstRowByCell(columns.id)
	bySKU := firstRowByCell(t.columnFor("sku"))
	products := slices.Repeat([]int{-1}, len(t.Rows))
	for i, r := range t.Rows {
		if first, found := byHandle[columns.handle.cellOrEmpty(i)]; found && first != i {
			products[i] = first
		}
		reference := columns.parent.cellOrEmpty(i)
		parent, found := bySKU[reference]
		if !found {
			parent, found = byID[strings.TrimPrefix(reference, "id:")] // WooCommerce writes this prefix.
		}
		if found && parent != i {
			products[i] = parent
			r.parent = t.Rows[parent]
		}
	}
	return products
}

// firstRowByCell returns the index of the first row with each value of a column, which may be nil. It omits empty cells.
func firstRowByCell(c *column) map[string]int {
	if c == nil {
		return nil
	}
	first := make(map[string]int)
	for i, cell := range slices.Backward(c.cells) {
		first[cell] = i
	}
	delete(first, "")
	return first
}

// jsonProduct is a JSON object that contains its variants. It does not become a row.
type jsonProduct struct {
	members []jsonMember // The members that its variants may inherit.
	row     *Row         // The parent of the variants' rows. It has only tracking marks and status cells.
}

// newJSONProduct reads the status and the tracking of an object that has variants.
func (t *table) newJSONProduct(object string) *jsonProduct {
	product := &jsonProduct{row: new(Row)}
	for name, value := range jsonChildren(object) {
		field, _ := t.fieldForColumn(name, "")
		cell := jsonToCell(value, fieldKinds[field])
		if cell == "" || strings.ContainsAny(value[:1], "{[") {
			continue
		}
		// "tracked" may be the field of the API, which applies only to the object that has it.
		isTracking := field == "tracked" && name != "tracked" && !trackerHeading.MatchString(name)
		if (isTracking || isProductStatusHeading(name)) && len(product.members) < maxStatusColumns {
			product.members = append(product.members, jsonMember{name, value})
		}
		hasUnits := fieldKinds[field] == kindQuantity && isNumber(cell) && !strings.ContainsAny(cell[:1], "0-")
		if hasUnits || (field == "tracked" && !meansNotTracked(cell)) {
			product.row.trackingMarks |= markedLimited
		}
	}
	return product
}

// passOn fills the empty cells of a variant from the members of the product. columnIndexes maps each member name, in
// lower case, to its column.
func (p *jsonProduct) passOn(t *table, variant *Row, cells []string, columnIndexes map[string]int) {
	variant.parent = p.row
	for _, member := range p.members {
		i, hasColumn := columnIndexes[strings.ToLower(member.name)]
		if !hasColumn {
			continue
		}
		cell := jsonToCell(member.value, kindBoolean)
		if cells[i] != "" {
			p.row.setStatusCell(t.columns[i], cell)
		} else {
			cells[i] = cell
			variant.inheritsTracking = variant.inheritsTracking || t.columns[i].Field == "tracked"
		}
	}
}
