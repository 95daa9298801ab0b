package stockfile

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
)

// column is a column of the file. A column whose Field is empty is unmapped.
type column struct {
	api.ImportColumn
	index            int      // The position of the column in a row, from 0.
	headingMatchRank int      // How well the heading matches Field. It is one of the rank constants.
	cells            []string // The cell of each row in table.Rows, if the column is stored.

	// sampleNumber is one of the numbers in an unmapped column, preferably one with a point or a comma. It is empty if
	// the column has no numbers.
	sampleNumber string

	caption             string // Text above the heading that suggests that a quantity column does not contain stock.
	captionIsConclusive bool   // The caption leaves no doubt about that.

	givesContext    bool // The cells are stored even if the column is unmapped, because they qualify other cells.
	mayWithdrawItem bool // The cells could say that an item is not for sale.

	qualifiesSKU  bool   // The column is a part of the SKU, other than the item. See sku_parts.go.
	isSKULocation bool   // The column is a part of the SKU, and has the heading of a location.
	hasTextMarker []bool // Whether each cell was marked as text. It is set only if qualifiesSKU is.

	identifiesItem bool          // Rows with different cells in this column describe different items.
	watched        *columnValues // The values of an unknown column, or nil if they cannot matter.
	units          *unitCells    // The units of measure in an unknown column, or nil if they cannot matter.

	// cancelsUntrackedMark reports whether a cell overrides the tracking column. It is nil for most columns.
	cancelsUntrackedMark func(cell string) bool
}

func (c *column) isMapped() bool        { return c.Field != "" }
func (c *column) isStored() bool        { return c.isMapped() || c.givesContext }
func (c *column) isQuantity() bool      { return fieldKinds[c.Field] == kindQuantity }
func (c *column) hasSampleNumber() bool { return c.sampleNumber != "" }

// positionLabel returns the position of the column as the columns parameter writes it, such as "#3".
func (c *column) positionLabel() string { return "#" + strconv.Itoa(c.index+1) }

// displayName returns the heading, or the ordinal if the column has no heading.
func (c *column) displayName() string { return cmp.Or(c.Heading, c.positionLabel()) }

// apiField returns the API field that the column contributes to. All quantities and deductions contribute to on_hand.
func (c *column) apiField() string {
	if c.isQuantity() || fieldKinds[c.Field] == kindDeduction {
		return "on_hand"
	}
	return c.Field
}

// mayShareField reports whether other columns can have the same field without making the file ambiguous. This is true
// of labels, deductions, tracking marks, and the quantities and SKU parts that the caller has mapped explicitly.
func (c *column) mayShareField() bool {
	kind := fieldKinds[c.Field]
	if kind == kindQuantity || c.Field == "sku" {
		return c.headingMatchRank == rankUserMapped
	}
	return kind == kindLocationOrCondition || kind == kindDeduction || (isTrackingField(c.Field) && c.Heading != "tracked")
}

// cellOrEmpty returns the cell of a row in a stored column. It returns an empty string if c is nil.
func (c *column) cellOrEmpty(row int) string {
	if c == nil {
		return ""
	}
	return c.cells[row]
}

// anyCell reports whether match returns true for any cell that is not empty.
func (c *column) anyCell(match func(cell string) bool) bool {
	return slices.ContainsFunc(c.cells, func(cell string) bool { return cell != "" && match(cell) })
}

// isQuantityWithOnlyBooleans reports whether the column is mapped to a quantity, but contains only yes/no values such
// as 0 and 1.
func (c *column) isQuantityWithOnlyBooleans() bool {
	isOther := func(cell string) bool { return !isBoolean(cell) }
	return c.isQuantity() && slices.ContainsFunc(c.cells, isBoolean) && !c.anyCell(isOther)
}

// cellError returns the error for a cell of the column. The error names the column, unless the file is JSON.
func (t *table) cellError(c *column, detail string) api.FieldError {
	err := api.FieldError{Pointer: new("/" + c.apiField()), Detail: detail}
	if !t.isJSON {
		err.Column = c.displayName()
	}
	return err
}

// cellProblem says why a cell is invalid or ambiguous.
type cellProblem struct {
	text  string    // The part of the message that follows the cell's content.
	cause string    // The name of the problem, if text quotes values that differ between rows.
	hint  *api.Hint // The parameters that can resolve the problem, or nil.
}

// problemError returns the error that quotes a cell of the column and describes its problem.
func (t *table) problemError(c *column, cell string, problem *cellProblem) api.FieldError {
	err := t.cellError(c, "is "+quoteCell(cell)+", "+problem.text)
	err.Cause = cmp.Or(problem.cause, problem.text)
	err.Hint = problem.hint
	return err
}

func (t *table) mappedColumns() []*column { return filter(t.columns, (*column).isMapped) }

// columnFor returns the first column that is mapped to the field, or nil if there is none. For a SKU with
// several parts, it returns the item column.
func (t *table) columnFor(field string) *column {
	for _, c := range t.columns {
		if c.Field == field && !c.qualifiesSKU {
			return c
		}
	}
	return nil
}

// columnsNamed returns the columns that a name refers to. The name is a heading, or an ordinal such as "#3".
func (t *table) columnsNamed(name string) []*column {
	return filter(t.columns, func(c *column) bool { return refersToColumn(name, c.Heading, c.positionLabel()) })
}

// unsafeInParameter matches headings that cannot be a part of the columns parameter.
var unsafeInParameter = regexp.MustCompile(`=|…$`)

// uniqueName returns a name that refers to only this column in the columns parameter.
func (t *table) uniqueName(c *column) string {
	if len(t.columnsNamed(c.Heading)) != 1 || unsafeInParameter.MatchString(c.Heading) {
		return c.positionLabel()
	}
	return c.Heading
}

// refersToColumn reports whether a name in the columns parameter matches a column's heading or ordinal.
func refersToColumn(name, heading, ordinal string) bool {
	if strings.HasPrefix(name, "#") && isNumber(name[1:]) {
		return name == ordinal
	}
	return normalizeForMatching(name) != "" && normalizeForMatching(name) == normalizeForMatching(heading)
}

// quantityColumnIndex returns the index of the first quantity column, or -1 if there is none.
func (t *table) quantityColumnIndex() int { return slices.IndexFunc(t.columns, (*column).isQuantity) }

// unmapColumns removes the field from the matching columns, unless the caller has mapped them explicitly. It calls
// match for all columns before it changes any.
func (t *table) unmapColumns(match func(*column) bool) {
	for _, c := range filter(t.columns, match) {
		if c.headingMatchRank != rankUserMapped {
			c.Field = ""
		}
	}
}
