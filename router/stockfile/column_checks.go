package stockfile

import (
	"cmp"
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
	stock := cmp.Or(t.columnFor("on_hand"), t.columnFor("stock"))
	available := t.columnFor("available")
	if err := t.unmapAvailableIfBoolean(available, stock); err != nil {
		return err
	}
	hasAvailable := available != nil && available.isMapped()
	t.unmapUnneededColumns(stock, hasAvailable)
	if err := t.checkDuplicateColumns(hasAvailable); err != nil {
		return err
	}
	reason := "detected from the headings"
	if t.ExplicitParameters["columns"] != "" {
		reason = "set explicitly"
	}
	t.Reading.Parts = append(t.Reading.Parts, api.ImportPart{Parameter: "columns", Value: t.ExplicitParameters["columns"], Reason: reason})
	return nil
}

// unmapAvailableIfBoolean unmaps an "available" column that contains yes/no flags rather than quantities. It decides by
// comparing it with the stock column. Either column may be nil. It returns an error if the cells allow both
// interpretations.
func (t *table) unmapAvailableIfBoolean(available, stock *column) error {
	if available == nil || stock == nil || available.headingMatchRank == rankUserMapped || t.isStockadeFormat {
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
		return t.reportColumnsError(reason, t.columnsOption(available), api.ImportOption{Value: "available=", Result: stock.Example})
	}
	return nil
}

// unmapUnneededColumns unmaps the optional columns that add no information, or that only seemed to match their field.
// The stock column may be nil.
func (t *table) unmapUnneededColumns(stock *column, hasAvailable bool) {
	// A column with a heading such as "Available" already excludes the deductions, even if it is mapped to on_hand.
	needsDeductions := stock != nil && fieldsByHeading[normalizeForMatching(stock.Heading)] != "available"
	t.unmapColumns(func(c *column) bool {
		switch c.Field {
		case "condition":
			distinguishesRows := c.anyCell(func(cell string) bool {
				return isUnsellable(cell) || (!isNumber(cell) && cell != c.cells[0])
			})
			return !distinguishesRows && t.ExplicitParameters["skip"] == ""
		case "sale_starts_at": // The heading "Start" counts only if a cell has a time of day.
			return c.headingMatchRank == rankPattern && !c.anyCell(func(cell string) bool { return strings.Contains(cell, ":") })
		case "tracked": // A wrong match would create SKUs that never sell out, so the heading must be exact.
			return c.headingMatchRank < rankKnownHeading || !c.anyCell(isBoolean)
		case "reserved":
			return !needsDeductions || hasAvailable || !c.anyCell(isNumber)
		case "unsellable":
			return !needsDeductions || !c.anyCell(isNumber)
		case "name":
			return c != t.columnFor("name")
		}
		return false
	})
}

// checkDuplicateColumns returns an error if several columns could supply the same field. Without an "available"
// column, the fields on_hand and stock count as the same field.
func (t *table) checkDuplicateColumns(hasAvailable bool) error {
	for _, c := range t.mappedColumns() {
		candidates := filter(t.columns, func(other *column) bool {
			competesForOnHand := !hasAvailable && c.Field == "on_hand" && other.Field == "stock"
			return !other.mayShareField() && (other.Field == c.Field || competesForOnHand)
		})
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
		return t.reportColumnsError("has more than one column that could be "+c.apiField(), options...)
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
		name := c.displayName()
		if len(t.columnsNamed(c.Heading)) > 1 {
			name = c.positionLabel()
		}
		mappings = append(mappings, field+"="+name)
		examples = append(examples, c.Example)
	}
	return api.ImportOption{Value: strings.Join(mappings, ","), Result: strings.Join(examples, " + ")}
}

// reportColumnsError marks the columns parameter as ambiguous, and returns an error that asks the user to set it. A
// single option only shows the syntax, so it appears in the error but not in File.Reading.
func (t *table) reportColumnsError(reason string, options ...api.ImportOption) error {
	part := api.ImportPart{Parameter: "columns", Reason: "the file " + reason, Asked: true}
	if len(options) > 1 {
		part.Options = options
	}
	t.Reading.Parts = append(t.Reading.Parts, part)
	return errorf("%s: %s", reason, formatParameterAdvice("columns", options))
}
