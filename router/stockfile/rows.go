package stockfile

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"stockade/router/api"
)

// Row is what the file says of one SKU. Numbers that it does not have are nil.
type Row struct {
	Lines     []int // of the file, from 1; several when rows were added up
	SKU, Name string
	Units     *int64   // that can be sold, for a new SKU
	Counted   *int64   // that are in the house; nil: nothing was counted
	Booked    *int64   // see api.SKU
	Time      api.Time // of the count; 0: the row has none
	Exported  bool     // Counted is from the column that an export has, where rows that nobody edited say what there was
	Fields    string   // the other fields, as members of a JSON object: each after a comma
	Errors    []api.FieldError
	Skipped   string // what the row is instead of a SKU in stock, such as "a total of other rows"; "": it is one

	// ExportedAt is the time at which Booked was exported, or zero if it is unknown.
	ExportedAt api.Time

	of              *table
	width, filled   int      // how many cells it has, and how many of them are not empty
	beyond          bool     // such a cell has no heading
	literal         bool     // its SKU is marked as a text
	sum             bool     // its units are those of other rows together
	labels          []string // its places and conditions, and whether a workbook hides it
	place, metadata string
	was             *int64 // in the house before the count
	withheld        int64  // of Units, as safety stock
}

// Patch is the row as api.PatchSKURequest.
func (r *Row) Patch() []byte { return []byte("{" + strings.TrimPrefix(r.Fields, ",") + "}") }

// Finished appends the row as a line of JSON, of which Read makes the same row whatever stands beside it. Without counts it has
// only what a SKU is created with.
func (r *Row) Finished(b []byte, counts bool) []byte {
	b = append(b, `{"sku":`+quote(r.SKU)+r.Fields...)
	add := func(field string, value any, wanted bool) {
		if text, _ := json.Marshal(value); wanted { // a number, a time or null
			b = fmt.Appendf(b, ",%q:%s", field, text)
		}
	}
	add("on_hand", r.Units, !counts)
	add("available", either(r.Units == nil, nil, sum(r.Units, new(-r.withheld))), counts)
	add("booked", r.Booked, counts)
	add(either(r.Exported, "on_hand", "counted"), r.Counted, counts && r.Uncounted() == nil)
	add("counted_at", r.Time, counts && r.Time != 0)
	add("exported_at", r.ExportedAt, counts && r.ExportedAt != 0)
	return append(b, "}\n"...)
}

// Named adds to errors the headings of the columns that they are about.
func (r *Row) Named(errs []api.FieldError) []api.FieldError {
	for i := range errs {
		field, _, _ := strings.Cut(strings.TrimPrefix(*errs[i].Pointer, "/"), "/")
		if j := slices.IndexFunc(r.of.columns, func(c *column) bool { return c.meant() && c.apiName() == field }); j >= 0 {
			errs[i].Column = r.of.fault(r.of.columns[j], "").Column
		}
	}
	return errs
}

// refuse says what is wrong with the SKU of a row.
func (r *Row) refuse(wrong string) {
	r.Errors = append(r.Errors, r.of.fault(r.of.column("sku"), wrong))
}

// Lacks says something of a field for which the file has no column.
func (r *Row) Lacks(field, detail string) api.FieldError {
	return r.of.fault(&column{ImportColumn: api.ImportColumn{Field: field, Heading: field}}, detail)
}

// WithoutUnits says that there can be no new SKU, and no delivery.
func (r *Row) WithoutUnits() api.FieldError {
	if at := r.of.unitsAt(); at >= 0 {
		return r.of.fault(r.of.columns[at], "must contain a quantity")
	}
	return r.Lacks("on_hand", "is missing: to take the quantity from another column, specify columns=on_hand=HEADING")
}

// Uncounted says why the numbers of a row are no count; nil: they are one, or it has none.
func (r *Row) Uncounted() *api.FieldError {
	if t := r.of; t.unitsAt() >= 0 && t.column("on_hand") == nil && t.column("counted") == nil {
		c := t.columns[t.unitsAt()]
		return new(t.fault(c, "may be the available quantity rather than all units on hand. To use it as an inventory count, specify columns=on_hand="+c.name()))
	}
	return nil
}
