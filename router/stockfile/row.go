package stockfile

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"stockade/router/api"
)

// Row contains the data that a file has for one SKU. A number is nil if the file does not provide it.
type Row struct {
	LineNumbers           []int // The line numbers in the file, from 1. A merged row has several.
	SKU, Name             string
	InitialOrRestockUnits *int64   // The initial stock of a new SKU, including its safety stock, or the units of a restock.
	Counted               *int64   // The units on hand according to an inventory count.
	Reserved              int64    // The part of Counted that the file sets aside, for example for orders.
	Booked                *int64   // The book inventory of an export. It reveals unedited rows if ExportedOnHand is nil.
	CountedAt             api.Time // The time of the count, or zero if the row has none.
	HappenedAt            api.Time // The time at which the units of a restock arrived, or zero if the row has none.

	// ArrivalDay is HappenedAt in the file's time zone if the row has only a date. Otherwise, it is zero. Many systems
	// write a date as midnight, so that time counts as none.
	ArrivalDay time.Time

	// CountedFromOnHandColumn reports that Counted comes from the on_hand column. In an export without
	// exported_on_hand, that column still has the old value in rows that were not edited.
	CountedFromOnHandColumn bool

	// Policy contains the row's policy fields, components and tracked, by JSON name. A value is an int64, a bool, a
	// string or a jsontext.Value.
	Policy map[string]any
	Errors []api.FieldError

	// NameError is set if the name has invalid bytes. It applies only if the import stores the name.
	NameError *api.FieldError

	// SkipReason says why the row is not imported, such as "a total of other rows". It is empty for other rows.
	SkipReason string

	// NotStocked reports that no location of the file carries the item. The row has 0 units, and must not create a SKU.
	NotStocked bool

	// ExportedAt is the cell exported_at, which marks the row as part of an export. It is empty for other rows.
	ExportedAt string

	// Exported describes the edits of the policy and the name. It is nil unless the row has the cell exported_policy.
	Exported *ExportedPolicy

	// ExportedOnHand is the stock on hand at the time of the export, or nil if it is unknown.
	ExportedOnHand *int64

	// RestockIsUnedited reports that the row restocks nothing, because its quantity is the stock level of an export.
	RestockIsUnedited bool

	// Untracked reports that the file marks the item as one that never sells out. Unlike the policy field tracked, the
	// mark applies only where it can: a SKU that is already tracked stays so, and uses the row's quantities.
	Untracked bool

	// AvailableWasEdited reports that the row is from an export, and that someone has changed its column "available".
	AvailableWasEdited bool

	// NewSKUWarnings contains the warnings that apply if the row creates a SKU. Rows share them.
	NewSKUWarnings []*api.ImportWarning

	// AddedUnitsWarnings contains the warnings that apply if the row creates a SKU, adds to its stock or counts some units.
	// Rows share them.
	AddedUnitsWarnings []*api.ImportWarning

	// MergeWarning is set if the row combines rows that differ in a column such as the size, or adds up rows that
	// all have the same quantity.
	MergeWarning *api.ImportWarning

	table                 *table
	cellCount             int
	cellHashes            []uint16 // See hashCells.
	filledCellCount       int      // The number of cells that are not empty.
	hasCellBeyondHeadings bool     // A cell to the right of the last heading is not empty.
	skuIsMarkedAsText     bool     // The SKU cell is marked as text, or the file has Stockade's own format.
	skuIsExportedText     bool     // The SKU cell is text from an export, which no spreadsheet has converted.
	skuCoversNextColumn   bool     // The SKU cell is merged over a column that has its own heading.
	looksLikeTotal        bool     // The quantity appears to be a total of other rows.
	resemblesTotals       bool     // The row is named or merged like a total, but may be a product.
	labels                []string // The locations, conditions and section title, and hiddenLabel for a hidden row.
	skipLabel             string   // The label to which skipReasonLabel refers.
	location              string
	metadata              string // The metadata as JSON.
	previousOnHand        *int64 // The units on hand before the count.
	statedUnits           int64  // The quantity as the file has it, without deductions. Totals add up these numbers.
	addedSafetyStock      int64  // The part of InitialOrRestockUnits that was added to the available units.
	excessReserved        int64  // The reserved units beyond the row's stock. Other rows of the SKU must cover them.

	arrivalHasOffset   bool           // The cell of ArrivalDay has its own UTC offset.
	hasInvalidQuantity bool           // A quantity cell is neither empty nor a valid number.
	mayContinueSKU     bool           // The row has no SKU, and does not name another item than the row above.
	namesOwnItem       bool           // The row has no SKU, but a name or barcode of its own, and no word for "total".
	hasOwnDetails      bool           // The row has no SKU, but text that differs from the SKU's row, such as a lot.
	mergedQuantities   []*mergedRange // The quantity cells that the row shares with other rows.

	withdrawals []withdrawal // The cells that say that the item is not for sale.
	parent      *Row         // The product of which the row is a variant, if that product is an item of its own in the file.

	statusCells map[*column]string // The status cells of a parent, which also apply to its variants.

	stillTrackedWarning *api.ImportWarning // The reason why the mark of the row as not tracked is not followed.

	inheritsTracking        bool // A tracking cell was filled in from the row's product.
	trackingMarks           trackingMarks
	trackingColumn          *column // The column that marks the row as not tracked.
	untrackedMarkIsCanceled bool    // Another cell overrides the tracking column.
	isService               bool    // The type of the item says that it has no stock.
}

// mayHaveUnits reports whether the row has a quantity other than 0, an invalid one, or excess reserved units.
func (r *Row) mayHaveUnits() bool {
	isNonZero := func(units *int64) bool { return units != nil && *units != 0 }
	hasUnits := r.InitialOrRestockUnits != nil && *r.InitialOrRestockUnits != r.addedSafetyStock
	return hasUnits || r.hasInvalidQuantity || r.excessReserved != 0 ||
		isNonZero(r.Counted) || isNonZero(r.previousOnHand)
}

// typicalMemberBytes is the room that is reserved for the JSON of a policy field.
const typicalMemberBytes = 32

// AppendPatchMembers appends the row's policy and metadata as members of a JSON object, each after a comma. The
// result does not depend on the order of the file's columns.
func (r *Row) AppendPatchMembers(b []byte) []byte {
	names := make([]string, 0, 32) // With a constant capacity, the names need no allocation.
	for name := range r.Policy {
		names = append(names, name)
	}
	slices.Sort(names)
	b = slices.Grow(b, typicalMemberBytes*len(names)+len(r.metadata))
	for _, name := range names {
		b = appendPolicyMember(b, name, r.Policy[name])
	}
	if r.metadata != "" {
		b = append(b, `,"metadata":`...)
		b = append(b, r.metadata...)
	}
	return b
}

// appendPolicyMember appends a comma and a value of Row.Policy, which may be nil, as a member of a JSON object.
func appendPolicyMember(b []byte, name string, value any) []byte {
	b = append(b, `,"`+name+`":`...)
	switch value := value.(type) {
	case nil:
		return append(b, "null"...)
	case string:
		b, _ = jsontext.AppendQuote(b, value) // Invalid UTF-8 is replaced.
		return b
	case int64:
		return strconv.AppendInt(b, value, 10)
	case bool:
		return strconv.AppendBool(b, value)
	}
	return fmt.Append(b, value)
}

// PatchJSON returns the row's policy and metadata as an encoded api.PatchSKURequest.
func (r *Row) PatchJSON() []byte { return objectOf(r.AppendPatchMembers(nil)) }

// objectOf turns members, each of which follows a comma, into a JSON object.
func objectOf(members []byte) []byte {
	if len(members) == 0 {
		return []byte("{}")
	}
	members[0] = '{' // It replaces the first comma.
	return append(members, '}')
}

// SetsTracked reports whether the row sets the field tracked to the given value.
func (r *Row) SetsTracked(value bool) bool { return r.Policy["tracked"] == value }

// safetyStock returns the row's safety stock, or 0 if it has none.
func (r *Row) safetyStock() int64 {
	units, _ := r.Policy["safety_stock"].(int64)
	return units
}

// AppendJSON appends the row as a line of JSON. Read parses that line to the same row regardless of the other lines, so
// a large file can be sent in parts. Without withCounts, the line has only the fields that are needed to create or
// restock the SKU.
func (r *Row) AppendJSON(b []byte, withCounts bool) []byte {
	b = r.AppendPatchMembers(append(b, `{"sku":`+quoteJSON(r.SKU)...))
	if r.Untracked {
		b = appendMember(b, "untracked", true)
	}
	if r.ExportedAt != "" {
		b = appendMember(b, "exported_at", r.ExportedAt)
	}
	if r.Exported != nil {
		b = r.Exported.appendMembers(b)
	}
	if withCounts {
		return append(r.appendCountMembers(b), "}\n"...)
	}
	b = appendMember(b, "on_hand", r.quantityForJSON(r.InitialOrRestockUnits))
	if r.CountedAt != 0 {
		b = appendMember(b, "counted_at", r.CountedAt)
	}
	switch {
	case r.arrivalHasOffset:
		b = appendMember(b, "happened_at", r.ArrivalDay.Format(time.RFC3339))
	case !r.ArrivalDay.IsZero(): // The request must have the file's time zone.
		b = appendMember(b, "happened_at", r.ArrivalDay.Format(time.DateOnly))
	case r.HappenedAt != 0:
		b = appendMember(b, "happened_at", r.HappenedAt)
	}
	return append(b, "}\n"...)
}

// appendCountMembers appends the members with which the row counts an existing SKU, or creates a new one.
func (r *Row) appendCountMembers(b []byte) []byte {
	var available, booked, countedAsOnHand, counted *int64
	if r.InitialOrRestockUnits != nil {
		available = new(*r.InitialOrRestockUnits - r.safetyStock())
	}
	if r.ExportedOnHand == nil {
		booked = r.Booked
	}
	b = appendMember(b, "available", r.quantityForJSON(available))
	b = appendMember(b, "booked", booked) // Even null marks the line as Stockade's own format.
	if r.CountedAt != 0 {
		b = appendMember(b, "counted_at", r.CountedAt)
	}
	if r.CheckUsableAsCount() != nil {
		return b
	}
	if r.CountedFromOnHandColumn {
		countedAsOnHand = r.Counted
	} else {
		counted = r.Counted
	}
	if r.Reserved != 0 {
		b = appendMember(b, "reserved", r.Reserved)
	}
	b = appendMember(b, "on_hand", r.quantityForJSON(countedAsOnHand))
	if r.table.allowsUncountedRows() || r.table.quantityColumnIndex() < 0 {
		return appendMember(b, "on_hand_new", r.quantityForJSON(counted))
	}
	return appendMember(b, "counted", r.quantityForJSON(counted))
}

// appendMember appends a comma and a member of a JSON object.
func appendMember(b []byte, name string, value any) []byte {
	encoded, _ := json.Marshal(value) // The value is a number, a boolean, a text, a time or nil.
	return fmt.Appendf(b, ",%q:%s", name, encoded)
}

// AddColumnNames sets the Column of each error to the file's column for the invalid field. It returns errs.
func (r *Row) AddColumnNames(errs []api.FieldError) []api.FieldError {
	for i := range errs {
		field, _, _ := strings.Cut(strings.TrimPrefix(*errs[i].Pointer, "/"), "/")
		for _, c := range r.table.columns {
			if c.isMapped() && c.apiField() == field {
				errs[i].Column = r.table.cellError(c, "").Column
				break
			}
		}
	}
	return errs
}

// addSKUProblem adds an error that quotes the row's SKU and describes its problem.
func (r *Row) addSKUProblem(problem *cellProblem) {
	r.table.addError(r, r.table.problemError(r.table.columnFor("sku"), r.SKU, problem))
}

// SkipError returns the error that explains the SkipReason of a row. Without one, it explains why a row that is not stocked
// creates no SKU.
func (r *Row) SkipError() api.FieldError {
	cause := cmp.Or(r.SkipReason, notStockedText)
	reason := cause
	if reason == skipReasonLabel {
		reason += " as " + quoteCell(r.skipLabel)
	}
	err := r.table.cellError(r.table.columnFor("sku"), fmt.Sprintf("is %q, which was skipped because the row is %s", r.SKU, reason))
	err.Cause = cause
	return err
}

// CellError returns an error about the row's cell for a field, which must have a column.
func (r *Row) CellError(field, detail string) api.FieldError {
	return r.table.cellError(r.table.columnFor(field), detail)
}

// MissingColumnError returns an error about a field for which the file has no column.
func (r *Row) MissingColumnError(field, detail string) api.FieldError {
	return r.table.cellError(&column{ImportColumn: api.ImportColumn{Field: field, Heading: field}}, detail)
}

// MissingQuantityError returns the error for a row that has no quantity, which a new SKU and a restock both need.
func (r *Row) MissingQuantityError() api.FieldError {
	if i := r.table.quantityColumnIndex(); i >= 0 {
		err := r.table.cellError(r.table.columns[i], "must contain a quantity")
		if warning := r.stillTrackedWarning; warning != nil {
			err.Detail += ", because the SKU is tracked. " + warning.Detail + " To import the SKU as tracked, enter a quantity"
			err.Hint = warning.Hint
		}
		return err
	}
	err := r.MissingColumnError("on_hand", "is missing: choose the column that contains the quantity")
	err.Hint = api.NewHint("columns", "on_hand=HEADING")
	if options := r.table.quantityOptions; options != nil {
		err.Hint = r.table.columnsHint(options)
	} else if c := r.table.possibleCountColumn; c != nil {
		err.Hint = r.table.countColumnHint(c)
	}
	return err
}

// LacksQuantityColumn reports whether the row is from a table without a quantity column, or from JSON in which no
// object has a quantity.
func (r *Row) LacksQuantityColumn() bool { return r.table.quantityColumnIndex() < 0 }

// CheckUsableAsCount returns an error if the row's quantity cannot be used as an inventory count, because its column
// may contain only the available units. It returns nil if the quantity can be used, or if the file has no quantity
// column.
func (r *Row) CheckUsableAsCount() *api.FieldError {
	t := r.table
	i := t.quantityColumnIndex()
	if i < 0 || t.countColumn() != nil {
		return nil
	}
	c := cmp.Or(t.possibleCountColumn, t.columns[i])
	err := t.cellError(c, "may be the available quantity rather than all units on hand. "+
		"If it includes the reserved and sold units in the warehouse, map the column to the on-hand quantity")
	err.Hint = t.countColumnHint(c)
	return &err
}

// HasEmptyCount reports whether the row lacks the count that its file should have. Some systems write no number for an
// item that has run out, so such a row can mean either 0 or "not counted".
func (r *Row) HasEmptyCount() bool {
	t := r.table
	return r.Counted == nil && t.countColumn() != nil && !t.allowsUncountedRows()
}

// CountError returns an error about the cell for the row's count, which must have a column.
func (r *Row) CountError(detail string) api.FieldError {
	return r.table.cellError(r.table.countColumn(), detail)
}

// countColumn returns the column from which a count takes its quantity, or nil if there is none.
func (t *table) countColumn() *column { return cmp.Or(t.columnFor("counted"), t.columnFor("on_hand")) }

// allowsUncountedRows reports whether an empty count means "not counted", as in an export and in Shopify's "On hand (new)".
func (t *table) allowsUncountedRows() bool {
	counted := t.columnFor("counted")
	isExport := t.columnFor("exported_at") != nil || t.columnFor("exported_on_hand") != nil
	return isExport || counted != nil && normalizeForMatching(counted.Heading) == "onhandnew"
}

// AddZeroCount adds a row that counts no units of a SKU that the file omits. The row has the line number 0.
func (f *File) AddZeroCount(sku string) (*Row, error) {
	row := &Row{LineNumbers: []int{0}, SKU: sku, Counted: new(int64(0)), table: f.Rows[0].table}
	f.Rows = append(f.Rows, row)
	return row, f.UseMemory(memoryPerRow + memoryOfCell(sku))
}

// IsAdded reports whether the row comes from AddZeroCount.
func (r *Row) IsAdded() bool { return r.LineNumbers[0] == 0 }
