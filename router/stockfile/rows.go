package stockfile

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

// shortened is how spreadsheets show, and save, numbers of more than eleven digits, such as EAN.
var shortened = regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`)

// notStocked is what Shopify writes where a place does not have a SKU.
const notStocked = "notstocked"

// totals are names of the row below a table that adds it up.
var totals = []string{"total", "totals", "grandtotal", "sum", "summe", "gesamt", "gesamtsumme", "insgesamt", "somme", "totale", "totaal", "totalgeneral"}

// file makes rows of the records.
func (t *table) file() (*File, error) {
	if t.columns == nil {
		return nil, errorf("has no rows")
	}
	if len(t.records) == 0 {
		return nil, errorf("has headings, but no rows below them")
	}
	if t.places() && !t.options.AllPlaces {
		return nil, errorf("has a row for each place (column %q): if it has all places of its SKUs, import it with locations=all, which adds them up", t.column(fieldPlace).heading)
	}
	for i := range t.columns {
		if c := &t.columns[i]; kinds[c.field] == isNumber {
			for j := range t.records {
				c.writes.learn(t.records[j].cell(i))
			}
		}
	}
	rows := make([]Row, len(t.records))
	for i := range t.records {
		rows[i] = t.convert(&t.records[i])
	}
	t.findTotals(rows)
	for i := range rows {
		if r := &rows[i]; r.SKU == "" && r.Skipped == "" && len(r.Errors) == 0 {
			r.Errors = []api.FieldError{t.nameless()}
		}
	}
	rows = t.merge(rows)
	return &File{Rows: rows, Ignored: t.ignored, Sheets: t.sheets, Similar: alike(rows)}, nil
}

// nameless says that a row has no SKU.
func (t *table) nameless() api.FieldError {
	if c := t.column(fieldSKU); c != nil && !t.typed {
		return c.fault("is empty: write the SKU into each row, also where cells are merged")
	}
	return api.FieldAt("/sku", "is missing")
}

// cell gives a cell; "": it is empty.
func (r *record) cell(column int) string {
	if column < len(r.cells) {
		return r.cells[column]
	}
	return ""
}

// column gives that of a field; nil: there is none.
func (t *table) column(field string) *column {
	if i := slices.IndexFunc(t.columns, func(c column) bool { return c.field == field }); i >= 0 {
		return &t.columns[i]
	}
	return nil
}

// places reports whether rows name places.
func (t *table) places() bool {
	i := slices.IndexFunc(t.columns, func(c column) bool { return c.field == fieldPlace })
	return i >= 0 && slices.ContainsFunc(t.records, func(r record) bool { return r.cell(i) != "" })
}

// refuse notes what is wrong with a cell of the row.
func (r *Row) refuse(c *column, wrong string) { r.Errors = append(r.Errors, c.fault(wrong)) }

// convert reads the cells of a record.
func (t *table) convert(r *record) Row {
	row := Row{Lines: []int{r.line}, Errors: r.wrong, columns: t.columns}
	units := make(map[string]*int64, 4)
	var fields []string
	for i := range t.columns {
		c, text := &t.columns[i], r.cell(i)
		switch {
		case text == "":
		case c.field == fieldSKU:
			if row.SKU = norm.NFC.String(visible(text)); !t.typed && shortened.MatchString(text) {
				row.refuse(c, "is "+quoted(text)+", a long number that a spreadsheet has shortened: format the column as a number without decimals there, and save it again")
			}
		case c.field == fieldPlace:
			row.place = text
		case c.units() && plain(text) == notStocked:
			row.Skipped = "not stocked"
		default:
			value, wrong := c.value(text)
			if wrong == "" && (c.units() || c.field == fieldBooked || c.field == fieldSafety) {
				n, err := strconv.ParseInt(value, 10, 64)
				if units[c.field] = &n; err != nil {
					wrong = "is " + quoted(text) + ", which is too large"
				}
			}
			if wrong != "" {
				row.refuse(c, wrong)
			} else if c.field == fieldCountedAt {
				_ = row.Time.UnmarshalText([]byte(strings.Trim(value, `"`))) // it was written as a time
			} else if !c.units() && c.field != fieldBooked {
				fields = append(fields, `,"`+c.field+`":`+value)
			}
		}
	}
	slices.Sort(fields) // whatever the order of the columns
	row.Fields = strings.Join(fields, "")
	row.count(units)
	return row
}

// value gives a cell as JSON, or says what is wrong with it.
func (c *column) value(text string) (value, wrong string) {
	switch kinds[c.field] {
	case isNumber:
		return c.writes.number(text)
	case isFlag:
		return flag(text)
	case isTime:
		if value, wrong = moment(text); wrong == "" {
			value = quote(value)
		}
		return value, wrong
	case isObject:
		return object(text), ""
	case isWord:
		text = strings.ToLower(text)
	}
	return quote(text), ""
}

// count takes the numbers of a row by what they mean.
func (r *Row) count(units map[string]*int64) {
	if r.Units = units[fieldAvailable]; r.Units != nil { // what is withheld comes on top
		r.Units = sum(r.Units, units[fieldSafety])
	}
	for _, field := range []string{fieldOnHand, fieldStock, fieldCounted, fieldWas} {
		r.Units = cmp.Or(r.Units, units[field])
	}
	r.was = cmp.Or(units[fieldWas], units[fieldOnHand])
	if r.Counted = units[fieldCounted]; r.Counted == nil && units[fieldWas] == nil {
		r.Counted, r.Exported = units[fieldOnHand], true
	}
	r.Booked = units[fieldBooked]
}

// findTotals finds rows that add up the others, wherever they are.
func (t *table) findTotals(rows []Row) {
	if t.typed || len(rows) < 2 {
		return
	}
	all := int64(0)
	for i := range rows {
		if r := &rows[i]; !r.total() && r.Units != nil {
			all += *r.Units
		}
	}
	for i := range rows {
		r := &rows[i]
		first, _, _ := strings.Cut(r.SKU, " ")
		switch {
		case r.Units == nil:
		case r.total() && *r.Units == all, slices.Contains(totals, plain(first)) && *r.Units == all-*r.Units: // such as "Total units"
			r.Skipped = "the sum of the others"
		case r.total() && r.SKU != "":
			r.refuse(t.column(fieldSKU), "looks like a total, but is not the sum of the other rows: if it is a SKU, import it in a file of its own")
		}
	}
}

// total reports whether a row can only be a total, by its name.
func (r *Row) total() bool { return r.SKU == "" || slices.Contains(totals, plain(r.SKU)) }

// merge makes one row of those that a SKU has for its places, and refuses all of a SKU that is there twice otherwise.
func (t *table) merge(rows []Row) []Row {
	same := make(map[string][]int, len(rows))
	for i := range rows {
		if sku := rows[i].SKU; sku != "" {
			same[sku] = append(same[sku], i)
		}
	}
	for _, all := range same {
		if len(all) == 1 {
			continue
		}
		if wrong := twice(rows, all); wrong != "" {
			for _, i := range all {
				rows[i].refuse(t.column(fieldSKU), wrong)
			}
			continue
		}
		for _, i := range all[1:] {
			rows[all[0]].join(&rows[i])
			rows[i].Lines = nil
		}
	}
	return slices.DeleteFunc(rows, func(r Row) bool { return r.Lines == nil })
}

// twice says why some rows of a SKU can't be added up; "": they can.
func twice(rows []Row, all []int) string {
	places := make(map[string]bool)
	var lines []string
	for _, i := range all {
		lines = append(lines, strconv.Itoa(rows[i].Lines[0]))
		places[rows[i].place] = true
	}
	if len(places) == len(all) && !places[""] {
		return ""
	}
	const most = 10
	if len(lines) > most {
		lines = append(lines[:most], "…")
	}
	return "is " + quoted(rows[all[0]].SKU) + " in several rows (" + strings.Join(lines, ", ") + "), with nothing that tells them apart: keep one of them"
}

// join adds the row of another place.
func (r *Row) join(other *Row) {
	r.Lines = append(r.Lines, other.Lines...)
	r.Errors = append(r.Errors, other.Errors...)
	if r.Skipped == "" && other.Skipped != "" { // this place does not have it
		return
	}
	r.Skipped = other.Skipped
	if r.Counted != nil || other.Counted != nil { // where nobody counted, there is what there was
		r.Counted = sum(cmp.Or(r.Counted, r.was), cmp.Or(other.Counted, other.was))
	}
	r.Units, r.Booked, r.was = sum(r.Units, other.Units), sum(r.Booked, other.Booked), sum(r.was, other.was)
	r.Exported = r.Exported && other.Exported
	if r.Time = cmp.Or(r.Time, other.Time); other.Time != 0 && r.Time != other.Time {
		r.Errors = append(r.Errors, r.Lacks(fieldSKU, "is "+quoted(r.SKU)+", which was counted at another time in one place than in another: give all its rows the same time"))
	}
	if r.Fields == "" {
		r.Fields = other.Fields
	} else if other.Fields != "" && other.Fields != r.Fields {
		r.Errors = append(r.Errors, r.Lacks(fieldSKU, "is "+quoted(r.SKU)+", which has other settings in one place than in another: make them the same"))
	}
}

// sum adds numbers, of which there may be none.
func sum(a, b *int64) *int64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	n := *a + *b
	return &n
}

// alike finds SKUs that only look the same, and names some.
func alike(rows []Row) (pairs []string) {
	const most = 50
	seen := make(map[string]string, len(rows))
	for i := range rows {
		sku := rows[i].SKU
		folded := strings.ToLower(norm.NFKC.String(sku))
		if other := seen[folded]; other != "" && other != sku && len(pairs) < most {
			pairs = append(pairs, other+" and "+sku)
		}
		seen[folded] = sku
	}
	return pairs
}
