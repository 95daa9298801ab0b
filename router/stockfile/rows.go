package stockfile

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

// longestName is how many bytes of the name of a product are kept.
const longestName = 200

// noSKU has what can stand in the column of SKUs without being one, and why.
var noSKU = []struct {
	*regexp.Regexp
	why string
}{
	{regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`), "a long number that a spreadsheet has shortened: format the column as a number without decimals there, and save it again"},
	{regexp.MustCompile(`^(#[A-ZÜ/0]+[!?]|#?N/[AD]|#NV|NULL|null|[Nn]a[Nn]|None|-|\\N)$`), "which programs write for an error, or for nothing"},
	{regexp.MustCompile(`^\d{3,}\.0$`), "a number to which a program has added a decimal"},
	{regexp.MustCompile(`^\x00|^\d{1,2}(-|\. )(Jan|Feb|Mar|Mrz|Apr|Ma[iy]|Ju[nl]|Aug|Sep|O[ck]t|Nov|De[cz])$`), "which a spreadsheet has made a date: format the column as text, and write the SKU again"},
	{regexp.MustCompile(`^[^\s,]*[\pL\d],\s?\pL[^\s,]*[-_\d][^\s,]*(,\s?[^\s,]+)*$|\n`), "which looks like several SKUs: give each a row with its own units"},
	{regexp.MustCompile(`^"[^"]*$`), "with a quote that is not closed: close it, or delete it"},
}

// makeRows settles the rest of the reading, and makes rows of the records.
func (t *table) makeRows() error {
	if len(t.records) == 0 {
		return errorf("has no rows below its headings")
	}
	garbled := t.settleEncoding(t.column(fieldSKU))
	t.own = t.own || t.column(fieldBooked) != nil
	for _, c := range t.columns {
		for i, cell := range c.cells {
			if c.cells[i] = either(t.typed, trim, clean)(cell); c.field == fieldSKU {
				t.records[i].literal = t.own || c.cells[i] != trim(cell)
			}
		}
	}
	t.misfits()
	if err := t.settleColumns(); err != nil {
		return err
	}
	t.settleDecimal()
	t.settleDates()
	rows := make([]Row, len(t.records))
	for i := range rows {
		if rows[i] = t.convert(i); garbled && !ascii(rows[i].SKU) {
			rows[i].Errors = []api.FieldError{rows[i].fault("is " + quoted(rows[i].SKU) + ", or something else in another encoding: choose with encoding=NAME")}
		}
	}
	t.skip(rows)
	t.findSums(rows)
	for i := range rows {
		if r := &rows[i]; r.SKU == "" && r.Skipped == "" && len(r.Errors) == 0 {
			r.refuse(either(t.typed, "is missing", "is empty: write the SKU into each row, also where cells are merged"))
		}
	}
	var err error
	t.Rows, err = t.merge(rows)
	for i := range t.Rows {
		t.Rows[i].describe()
	}
	return err
}

// fault says what is wrong with the SKU of a row.
func (r *Row) fault(wrong string) api.FieldError {
	return r.Named([]api.FieldError{api.FieldAt("/"+fieldSKU, wrong)})[0]
}

func (r *Row) refuse(wrong string) { r.Errors = append(r.Errors, r.fault(wrong)) }

// convert reads the cells of a record.
func (t *table) convert(i int) Row {
	r := &t.records[i]
	row := Row{Lines: []int{r.line}, from: r, columns: t.columns}
	units := make(map[string]*int64, 4)
	var fields []string
	for _, c := range t.columns {
		text := c.cells[i]
		value, wrong := t.value(c, text)
		switch {
		case c.field == fieldSKU && text != "":
			row.SKU = norm.NFC.String(visible(strings.TrimPrefix(text, stored)))
			wrong = cmp.Or(wrong, either(t.typed, "", doubt(text, r.literal)))
		case text == "" || wrong != "":
		case c.field == fieldPlace || c.field == fieldCondition:
			r.labels = append(r.labels, text)
		case c.field == fieldName:
			row.Name = short(visible(text), longestName)
		case c.field == "metadata":
			row.metadata = value
		case c.field == fieldCountedAt:
			_ = row.Time.UnmarshalText([]byte(strings.Trim(value, `"`))) // it was written as a time
		case c.apiName() == fieldOnHand || c.field == fieldBooked || c.field == fieldSafety:
			n, err := strconv.ParseInt(value, 10, 53)
			if units[c.field] = sum(units[c.field], &n); err != nil {
				wrong = "which is too large"
			} else if c.field == fieldSafety {
				row.withheld, fields = n, append(fields, `,"`+c.field+`":`+value)
			}
		default:
			fields = append(fields, `,"`+c.field+`":`+value)
		}
		if c.units() && wrong != "" && plain(text) == "notstocked" { // as Shopify writes it
			row.Skipped = "not stocked"
		} else if wrong != "" {
			row.Errors = append(row.Errors, c.fault("is "+either(text == uncalculated, "", quoted(text)+", ")+wrong))
		}
	}
	if r.wrong != nil {
		row.Errors, row.Skipped = r.wrong, either(r.width == 1 && !t.typed && row.SKU != "", "a line without units", "")
	}
	slices.Sort(fields) // whatever the order of the columns
	row.Fields = strings.Join(fields, "")
	row.count(units)
	return row
}

// value gives a cell as JSON, or says what is wrong with it.
func (t *table) value(c *column, text string) (value, wrong string) {
	switch kind := kinds[c.field]; {
	case text == "":
	case text == uncalculated:
		return "", "a formula without a stored value: open the file in a spreadsheet, and save it"
	case kind == isNumber:
		return t.number(text)
	case kind == isFlag:
		return flag(text)
	case kind == isTime:
		value, wrong = t.moment(text, c.field)
		return quote(value), wrong
	case kind == isObject:
		return object(text), ""
	case kind == isWord:
		text = strings.ToLower(text)
	}
	return quote(text), ""
}

// doubt says why a cell is no SKU, unless it is marked as a text; "": it is one.
func doubt(text string, literal bool) string {
	if strings.Contains(text, "\uFFFD") {
		return "which has a byte that is no character: choose with encoding=NAME"
	}
	for i, no := range noSKU {
		if (!literal || i == 0) && no.MatchString(text) {
			return no.why + either(i < 2, "", ". If it is a SKU, write ' before it")
		}
	}
	return ""
}

// count takes the numbers of a row by what they mean.
func (r *Row) count(units map[string]*int64) {
	less := func(n *int64, field string) *int64 {
		if n == nil || units[field] == nil || *n < 0 {
			return n
		}
		return new(max(0, *n-max(*units[field], -*units[field])))
	}
	inHouse := func(field string) *int64 { return less(units[field], fieldUnsellable) }
	r.Units = less(cmp.Or(inHouse(fieldOnHand), inHouse(fieldStock), inHouse(fieldCounted), inHouse(fieldWas)), fieldReserved)
	if n := units[fieldAvailable]; n != nil { // what is withheld comes on top
		r.Units = new(*n + r.withheld)
	}
	r.was, r.Booked = cmp.Or(inHouse(fieldWas), inHouse(fieldOnHand)), units[fieldBooked]
	if r.Counted = inHouse(fieldCounted); r.Counted == nil && units[fieldWas] == nil {
		r.Counted, r.Exported = inHouse(fieldOnHand), true
	}
}

// describe adds the metadata to the fields. The name of a product is a part of them.
func (r *Row) describe() {
	var members map[string]json.RawMessage
	if r.Name != "" && r.Name != short(visible(api.NameIn([]byte(r.metadata))), longestName) && json.Unmarshal([]byte(cmp.Or(r.metadata, "{}")), &members) == nil && members != nil {
		members[fieldName] = json.RawMessage(quote(r.Name))
		text, _ := json.Marshal(members) // what was read can be written
		r.metadata = object(string(text))
	}
	if r.from = nil; r.metadata != "" {
		r.Fields += `,"metadata":` + r.metadata
	}
}

// sum adds numbers, of which there may be none.
func sum(a, b *int64) *int64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return new(*a + *b)
}
