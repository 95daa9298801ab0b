// Package stockfile reads lists of stock as people have them: exports of shops, what spreadsheets save, JSON of other
// programs. It is pure: bytes become rows, and what can't be read becomes a sentence.
//
// How a file is read is a value, api.ImportReading. Each part of it is proposed with a reason, and a parameter chooses another.
// Where two readings are possible the part is a question, and the rows that depend on it are refused until it is answered.
package stockfile

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
)

// Limits of a file in one request: what is imported in a minute, with 160 bytes for a row.
const (
	MaxBytes = 32 << 20
	MaxRows  = 200_000
)

// Parameters choose the parts of a reading.
var Parameters = []string{"encoding", "separator", "sheet", "heading", "columns", "decimal", "dates", "time_zone", "rows", "locations", "skip", "sums"}

// Options say what a file does not tell by itself.
type Options struct {
	Chosen   map[string]string     // by parameter
	Charset  string                // that the sender names
	Language string                // of the sender, such as pl-PL
	Exists   func(sku string) bool // nil: nobody knows
	Delivery bool                  // its units have come in
	Large    bool                  // it may have more than MaxRows
}

// File is what was read.
type File struct {
	Reading api.ImportReading
	Rows    []Row
	Sheets  []string // those of a workbook that were not read
}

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
	Skipped   string // what the row is instead of a SKU in stock, such as "the sum of the others"; "": it is one

	from     *record
	metadata string
	was      *int64 // in the house before the count
	withheld int64  // of Units, as safety stock
	columns  []*column
}

// Error says why nothing of a file can be read. It goes on after the words "the file".
type Error string

// Error implements error.
func (e Error) Error() string { return string(e) }

func errorf(format string, args ...any) error { return Error(fmt.Sprintf(format, args...)) }

// Read reads a file of whatever kind. With an error, which is an Error or one of r, the File has as much of the reading as is known.
func Read(r io.Reader, o Options) (*File, error) {
	t, in := &table{Options: o}, bufio.NewReader(r)
	var err error
	if begin, _ := in.Peek(4); string(begin) == "PK\x03\x04" { // an error comes again
		err = t.readWorkbook(in)
	} else {
		err = t.readText(in)
	}
	if err == nil {
		err = t.makeRows()
	}
	for _, c := range t.all {
		t.Reading.Columns = append(t.Reading.Columns, api.ImportColumn{Heading: c.heading, Field: c.field, Example: c.example})
	}
	return &t.File, err
}

// settle adds a part to the reading, and gives it: what is proposed, unless something was chosen.
func (t *table) settle(p api.ImportPart) api.ImportPart {
	if chosen := t.Chosen[p.Parameter]; chosen != "" {
		p.Value, p.Reason, p.Asked = chosen, "it was chosen", false
	}
	t.Reading.Parts = append(slices.DeleteFunc(t.Reading.Parts, func(o api.ImportPart) bool { return o.Parameter == p.Parameter }), p)
	return p
}

// either is the first value if a condition holds, else the second.
func either[T any](holds bool, first, second T) T {
	if holds {
		return first
	}
	return second
}

func option(value, result string) api.ImportOption {
	return api.ImportOption{Value: value, Result: result}
}

// Named adds to errors the headings of the columns that they are about.
func (r *Row) Named(errs []api.FieldError) []api.FieldError {
	for i := range errs {
		field, _, _ := strings.Cut(strings.TrimPrefix(*errs[i].Pointer, "/"), "/")
		if j := slices.IndexFunc(r.columns, func(c *column) bool { return c.apiName() == field }); j >= 0 {
			errs[i].Column = r.columns[j].fault("").Column
		}
	}
	return errs
}

// Patch is the row as api.PatchSKURequest.
func (r *Row) Patch() []byte { return []byte("{" + strings.TrimPrefix(r.Fields, ",") + "}") }

// Finished appends the row as a line of JSON, of which Read makes the same row whatever stands beside it. Without counts it has
// only what a SKU is created with.
func (r *Row) Finished(b []byte, counts bool) []byte {
	b = append(b, `{"sku":`+quote(r.SKU)+r.Fields...)
	number := func(field string, n *int64) {
		if b = append(b, `,"`+field+`":`...); n == nil {
			b = append(b, "null"...)
		} else {
			b = strconv.AppendInt(b, *n, 10)
		}
	}
	if !counts {
		number(fieldOnHand, r.Units)
		return append(b, "}\n"...)
	}
	number(fieldAvailable, either(r.Units == nil, nil, sum(r.Units, new(-r.withheld))))
	if number(fieldBooked, r.Booked); r.Exported && r.Uncounted() == nil {
		number(fieldOnHand, r.Counted)
	} else if r.Uncounted() == nil {
		number(fieldCounted, r.Counted)
	}
	if r.Time != 0 {
		b = append(b, `,"counted_at":`+quote(r.Time.String())...)
	}
	return append(b, "}\n"...)
}

// WithoutUnits says that there can be no new SKU, and no delivery.
func (r *Row) WithoutUnits() api.FieldError {
	if i := slices.IndexFunc(r.columns, (*column).units); i >= 0 {
		return r.columns[i].fault("has no number, but needs one")
	}
	return r.Lacks(fieldOnHand, "is missing: if a column has the units, choose with columns=on_hand=HEADING")
}

// Lacks says something of a field for which the file has no column.
func (r *Row) Lacks(field, detail string) api.FieldError {
	return (&column{field: field, heading: field, typed: r.columns[0].typed}).fault(detail)
}

// Uncounted says why the numbers of a row are no count; nil: they are one, or it has none.
func (r *Row) Uncounted() *api.FieldError {
	i := slices.IndexFunc(r.columns, (*column).units)
	if i < 0 || slices.ContainsFunc(r.columns, func(c *column) bool { return c.field == fieldOnHand || c.field == fieldCounted }) {
		return nil
	}
	return new(r.columns[i].fault("may be what is for sale, and not all that is in the house: if it is a count, choose with columns=on_hand=" + r.columns[i].name()))
}
