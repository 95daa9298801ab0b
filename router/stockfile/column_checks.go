package stockfile

import (
	"cmp"
	"slices"
	"strings"

	"stockade/router/api"
)

// checkMappingAndSetExamples returns an error if the file has no SKU column, has too many mapped columns, or does not
// match the columns parameter. It also sets the example of each column from the first rows.
func (t *table) checkMappingAndSetExamples(firstRows [][]string) error {
	var names []string
	for _, c := range t.columns {
		for _, cells := range firstRows {
			c.Example = cmp.Or(c.Example, abbreviate(cellAt(cells, c.index), 40))
		}
		names = append(names, cmp.Or(c.Heading, c.Example))
	}
	found := " (found: " + abbreviate(strings.Join(names, ", "), 300) + ")"
	for _, mapping := range ParseColumns(t.ExplicitParameters["columns"]) {
		field, name := mapping[0], mapping[1]
		matches := len(t.columnsNamed(name))
		if matches > 1 {
			return t.reportColumnsError("has more than one column named "+quoteCell(name), api.ImportOption{Value: field + "=#NUMBER"})
		}
		if matches == 0 && name != "" {
			return t.reportColumnsError("has no column "+quoteCell(name)+found, api.ImportOption{Value: field + "=HEADING"})
		}
	}
	if t.columnFor("sku") == nil {
		return t.reportColumnsError("has no recognized SKU column"+found, api.ImportOption{Value: "sku=HEADING,on_hand=HEADING"})
	}
	if len(t.mappedColumns()) > maxMappedColumns {
		return errorf("has more than %d recognized columns: remove some of them", maxMappedColumns)
	}
	return nil
}

// checkMappingAgainstCells unmaps the columns whose cells do not fit their field, and adds the columns parameter to
// File.Reading. It returns an error if the mapping is ambiguous.
func (t *table) checkMappingAgainstCells() error {
	// A heading such as "In stock?" looks like a quantity, but its cells are flags.
	t.unmapColumns(func(c *column) bool {
		return c.headingMatchRank <= rankWithoutFillers && c.isQuantityWithOnlyBooleans()
	})
	if err := t.unmapAvailableFlags(); err != nil {
		return err
	}
	hasAvailable := t.columnFor("available") != nil
	t.clearUnusedReservedCells()
	t.unmapUnneededColumns()
	t.unmapRedundantColumns(hasAvailable)
	if err := t.checkDuplicateColumns(hasAvailable); err != nil {
		return err
	}
	reason := "detected from the headings"
	if t.ExplicitParameters["columns"] != "" {
		reason = "set explicitly"
	}
	part := api.ImportPart{Parameter: "columns", Value: t.ExplicitParameters["columns"], Reason: reason}
	t.offerQualifiedQuantities(&part)
	t.Reading.Parts = append(t.Reading.Parts, part)
	return nil
}

// unmapAvailableFlags unmaps the "available" columns that contain yes/no flags. It compares them with the stock column
// or, if there is none, with an "available" column that contains quantities.
func (t *table) unmapAvailableFlags() error {
	available := filter(t.columns, func(c *column) bool { return c.Field == "available" })
	reference := t.stockColumn()
	for _, c := range available {
		if reference == nil && c.anyCell(isNumber) && !c.isQuantityWithOnlyBooleans() {
			reference = c
		}
	}
	for _, c := range available {
		if err := t.unmapAvailableIfBoolean(c, reference); err != nil {
			return err
		}
	}
	return nil
}

// stockColumn returns the column with all units in stock, or nil if there is none.
func (t *table) stockColumn() *column { return cmp.Or(t.columnFor("on_hand"), t.columnFor("stock")) }

// stockIncludesDeductions reports whether the file has a stock column that may include reserved and unsellable units. A
// column with a heading such as "Available" does not, even if it is mapped to on_hand.
func (t *table) stockIncludesDeductions() bool {
	stock := t.stockColumn()
	return stock != nil && fieldsByHeading[normalizeForMatching(stock.Heading)] != "available"
}

// unmapAvailableIfBoolean unmaps an "available" column that contains yes/no flags rather than quantities. It decides by
// comparing it with the stock column, which may be nil. It returns an error if the cells allow both interpretations.
func (t *table) unmapAvailableIfBoolean(available, stock *column) error {
	if stock == nil || available.headingMatchRank == rankUserMapped || t.isStockadeFormat {
		return nil
	}
	if !available.isQuantityWithOnlyBooleans() || stock.isQuantityWithOnlyBooleans() {
		return nil
	}
	// A flag is 1 in every row that has more than one unit. One row that contradicts this outweighs all others.
	evidence := 0
	for i, cell := range stock.cells {
		if units := canonicalizeDecimal(cell, "point"); units == "0" || units == "1" || units == "" {
			continue
		}
		if canonicalizeDecimal(available.cells[i], "point") == "1" {
			evidence++
		} else {
			evidence -= len(t.Rows)
		}
	}
	// Reserved units would explain why only 0 or 1 units of a larger stock are available.
	hasReserved := t.columnFor("reserved") != nil
	switch {
	case evidence > 1 && !hasReserved, !available.anyCell(isNumber):
		available.Field = ""
	case !hasReserved:
		reason := "has only 0 and 1 in the column " + quoteCell(available.Heading) + ", which could be quantities or yes/no flags"
		asFlags := api.ImportOption{Value: "available=", Result: stock.Example}
		if stock.Field == "available" {
			asFlags = t.columnsOption(stock)
		}
		return t.reportColumnsError(reason, t.columnsOption(available), asFlags)
	}
	return nil
}

// clearUnusedReservedCells empties the reserved cells of the rows that state their available units. The other rows take
// their quantity from the stock, so their reserved units must still be subtracted, as must those of a count. It also
// empties placeholders such as "n/a", which must not reject a row.
func (t *table) clearUnusedReservedCells() {
	available := t.columnFor("available")
	if available == nil {
		return
	}
	isDetectedReserved := func(c *column) bool { return c.Field == "reserved" && c.headingMatchRank != rankUserMapped }
	for _, c := range filter(t.columns, isDetectedReserved) {
		for i, cell := range available.cells {
			isPlaceholder := !strings.ContainsAny(c.cells[i], "0123456789#") // The error of a formula starts with #.
			if cell != "" && !t.IsCount || isPlaceholder {
				c.cells[i] = ""
			}
		}
	}
}

// unmapUnneededColumns unmaps the optional columns that add no information, or that only seemed to match their field.
func (t *table) unmapUnneededColumns() {
	needsDeductions := t.stockIncludesDeductions()
	t.unmapColumns(func(c *column) bool {
		switch c.Field {
		case "condition":
			distinguishesRows := c.anyCell(func(cell string) bool {
				return isUnsellable(cell) || (!isNumber(cell) && cell != c.cells[0])
			})
			return !distinguishesRows && t.ExplicitParameters["skip"] == ""
		case "sale_starts_at": // The heading "Start" counts only if a cell has a time of day.
			return c.headingMatchRank == rankPattern && !c.anyCell(func(cell string) bool { return strings.Contains(cell, ":") })
		case "tracked", "untracked": // A wrong match would create SKUs that never sell out, so the heading must be exact.
			return c.headingMatchRank < rankKnownHeading || (strings.EqualFold(c.Heading, c.Field) && !c.anyCell(isBoolean))
		case "reserved", "unsellable":
			reducesCount := t.IsCount && c.Field == "reserved" && t.columnFor("counted") != nil
			return !needsDeductions && !reducesCount || !c.anyCell(isNumber)
		case "name":
			return c != t.columnFor("name")
		}
		return false
	})
}

// unmapRedundantColumns unmaps the columns that compete with another column, if the choice between them cannot change
// the result.
func (t *table) unmapRedundantColumns(hasAvailable bool) {
	for _, c := range t.mappedColumns() {
		for _, other := range t.candidatesFor(c, hasAvailable) {
			if other == c || !c.isMapped() || !other.isMapped() || other.headingMatchRank == rankUserMapped {
				continue
			}
			isFilled := func(cell string) bool { return cell != "" }
			// In a restock, an empty column beside the ordered quantity can mean that nothing was delivered.
			isEmptyAlternative := c.anyCell(isFilled) && !other.anyCell(isFilled) && (!t.IsRestock || !c.isQuantity())
			isUnused := hasAvailable && other.Field == "stock" && t.agreeWhereAvailableIsEmpty(c, other)
			// Equal quantities below one heading may be those of two locations, which could also be added up.
			mayBeLocations := c.isQuantity() && (t.hasSubheadings || c.Heading == other.Heading) && c.Field != "available"
			isCopy := slices.Equal(c.cells, other.cells) && !mayBeLocations
			if isEmptyAlternative || isUnused || isCopy {
				other.Field = ""
			}
		}
	}
}

// agreeWhereAvailableIsEmpty reports whether two stock columns are equal in the rows that take their quantity from the
// stock. The file must have an "available" column.
func (t *table) agreeWhereAvailableIsEmpty(a, b *column) bool {
	for i, cell := range t.columnFor("available").cells {
		if cell == "" && a.cells[i] != b.cells[i] {
			return false
		}
	}
	return true
}

// candidatesFor returns the columns that could supply the field of a column. Without an "available" column, the fields
// on_hand and stock count as the same field.
func (t *table) candidatesFor(c *column, hasAvailable bool) []*column {
	return filter(t.mappedColumns(), func(other *column) bool {
		competesForOnHand := !hasAvailable && c.Field == "on_hand" && other.Field == "stock"
		return !other.mayShareField() && (other.Field == c.Field || competesForOnHand)
	})
}

// checkDuplicateColumns returns an error if several columns could supply the same field.
func (t *table) checkDuplicateColumns(hasAvailable bool) error {
	for _, c := range t.mappedColumns() {
		candidates := t.candidatesFor(c, hasAvailable)
		if len(candidates) <= 1 {
			continue
		}
		var options []api.ImportOption
		for _, candidate := range candidates {
			options = append(options, t.columnsOption(candidate))
		}
		if c.isQuantity() { // Quantities can also be added up.
			options = append(options, t.columnsOption(candidates...))
		}
		meaning := c.apiField()
		if meaning == "on_hand" {
			meaning = "the quantity"
		}
		reason := "has more than one column that could be " + meaning
		if c.isQuantity() && t.hasSubheadings {
			reason += " (if they are variants, such as sizes, each needs its own row and SKU)"
		}
		return t.reportColumnsError(reason, options...)
	}
	return nil
}

// columnsOption returns the value of the columns parameter that selects the given columns, with their example cells.
func (t *table) columnsOption(columns ...*column) api.ImportOption {
	var mappings, examples []string
	for _, c := range columns {
		field := c.Field
		if field == "stock" {
			field = "on_hand"
		}
		mappings = append(mappings, field+"="+t.uniqueName(c))
		example := c.Example
		if c.caption != "" {
			example += " (" + c.caption + ")"
		}
		examples = append(examples, example)
	}
	return api.ImportOption{Value: strings.Join(mappings, ","), Result: strings.Join(examples, " + ")}
}

// columnsHint returns a hint that suggests adding one of the options to the columns parameter.
func (t *table) columnsHint(options []api.ImportOption) *api.Hint {
	var values []string
	for _, option := range options {
		mappings := ParseColumns(t.ExplicitParameters["columns"])
		for _, mapping := range ParseColumns(option.Value) {
			if !slices.Contains(mappings, mapping) {
				mappings = append(mappings, mapping)
			}
		}
		values = append(values, formatColumns(mappings))
	}
	return api.NewHint("columns", values...)
}

// reportColumnsError marks the columns parameter as ambiguous, and returns an error that asks the user to set it. A
// single option only shows the syntax, so it appears in the hint but not in File.Reading.
func (t *table) reportColumnsError(reason string, options ...api.ImportOption) error {
	part := api.ImportPart{Parameter: "columns", Reason: "the file " + reason, Asked: true}
	err := Error{Detail: reason + ": choose the columns to use"}
	if len(options) > 1 {
		part.Options = options
	} else {
		err.Hint = api.NewHint("columns", options[0].Value)
	}
	t.Reading.Parts = append(t.Reading.Parts, part)
	return err
}
