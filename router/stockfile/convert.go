package stockfile

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

// longestName is how many bytes of the name of a product are kept.
const longestName = 200

// makeRows settles the rest of the reading, and reads the cells.
func (t *table) makeRows() error {
	if len(t.Rows) == 0 {
		return errorf("has no rows below the heading row")
	}
	sku := t.column("sku")
	asked := t.guess != "" && t.settleGuess(sku.cells)
	t.own, t.ways = t.own || t.column("booked") != nil, make(map[string]string)
	for _, c := range t.columns {
		for i, cell := range c.cells {
			cell = trim(decode(t.guess, cell))
			if c.cells[i] = either(t.typed, cell, clean(cell)); c == sku {
				t.Rows[i].literal = t.own || c.cells[i] != cell
			}
		}
	}
	t.checkShape()
	if err := t.settleColumns(); err != nil {
		return err
	}
	t.settleNotation(decimals, t.where(func(c *column) bool { return c.meant() && kinds[c.Field] <= isNumber }))
	t.settleNotation(dates, t.where(func(c *column) bool { return kinds[c.Field] == isTime }))
	meant := t.where((*column).meant)
	for i, r := range t.Rows {
		t.convert(r, i, meant)
		if asked && !ascii(r.SKU) {
			r.Errors = []api.FieldError{t.fault(sku, "is "+quoted(r.SKU)+", but would read differently in another encoding: specify encoding=NAME")}
		}
	}
	t.skip()
	if !t.typed && len(t.Rows) > 1 {
		t.findSums()
	}
	err := t.merge()
	for _, r := range t.Rows {
		r.describe()
		if r.SKU == "" && r.Skipped == "" && len(r.Errors) == 0 {
			r.refuse(either(t.typed, "is missing", "is empty: enter the SKU in every row, including rows with merged cells"))
		}
	}
	return err
}

// convert reads the cells of a row. What is wrong with its shape stands for all that follows from it.
func (t *table) convert(r *Row, i int, columns []*column) {
	numbers, shape := make(map[string]*int64, 4), r.Errors
	var fields []string
	for _, c := range columns {
		text := c.cells[i]
		value, wrong := t.value(c.Field, text)
		switch n, _ := strconv.ParseInt(value, 10, 64); {
		case text == "":
		case c.Field == "sku":
			r.SKU, wrong = norm.NFC.String(visible(text)), cmp.Or(wrong, t.doubt(text, r.literal))
		case wrong != "":
		case kinds[c.Field] == isLabel:
			r.labels, r.place = append(r.labels, text), cmp.Or(r.place, either(c.Field == "place", text, ""))
		case c.Field == "name":
			r.Name = short(visible(text), longestName)
		case c.Field == "metadata":
			r.metadata = value
		case c.Field == "counted_at":
			_ = r.Time.UnmarshalText([]byte(strings.Trim(value, `"`))) // it was written as a time
			if !fractionalSeconds.MatchString(text) {
				r.Time += lastMillisecond
			}
		case c.Field == "exported_at":
			// A time that a spreadsheet has reformatted is ignored, because the booked column can replace it.
			_ = r.ExportedAt.UnmarshalText([]byte(text))
		case c.apiName() == "on_hand" || c.Field == "booked":
			numbers[c.Field] = sum(numbers[c.Field], &n)
		default:
			fields, r.withheld = append(fields, `,"`+c.Field+`":`+value), either(c.Field == "safety_stock", n, r.withheld)
		}
		if c.units() && wrong != "" && plain(text) == "notstocked" { // as Shopify writes it
			r.Skipped = "not stocked"
		} else if wrong != "" && shape == nil {
			r.Errors = append(r.Errors, t.fault(c, "is "+either(text == uncalculated, "", quoted(text)+", ")+wrong))
		}
	}
	if shape != nil {
		r.Skipped = either(r.width == 1 && !t.typed && r.SKU != "", "a line of text without a quantity", "")
	}
	slices.Sort(fields) // whatever the order of the columns
	r.of, r.Fields = t, strings.Join(fields, "")
	r.count(numbers)
}

// value gives a cell as JSON, or says what is wrong with it.
func (t *table) value(field, text string) (value, wrong string) {
	switch kind := kinds[field]; {
	case text == "":
		return "", ""
	case text == uncalculated:
		return "", "a formula without a calculated value: open the file in a spreadsheet application and save it again"
	case kind <= isNumber:
		value, wrong = t.number(text)
		return value, either(len(value) > 15, "which is too large", wrong)
	case kind == isFlag:
		return strconv.FormatBool(yes.MatchString(text)), either(isTick(text), "", "but must be true or false")
	case kind == isTime:
		text, wrong = t.moment(text, field)
	case kind == isObject:
		return object(text), ""
	}
	return quote(either(field == "late_confirm", strings.ToLower(text), text)), wrong
}

// count takes the numbers of a row by what they mean.
func (r *Row) count(numbers map[string]*int64) {
	less := func(n *int64, field string) *int64 {
		if n == nil || numbers[field] == nil || *n < 0 {
			return n
		}
		return new(max(0, *n-max(*numbers[field], -*numbers[field])))
	}
	inHouse := func(field string) *int64 { return less(numbers[field], "unsellable") }
	r.Units = less(cmp.Or(inHouse("on_hand"), inHouse("stock"), inHouse("counted"), inHouse("was")), "reserved")
	if n := numbers["available"]; n != nil { // what is withheld comes on top
		r.Units = new(*n + r.withheld)
	}
	r.was, r.Booked = cmp.Or(inHouse("was"), inHouse("on_hand")), numbers["booked"]
	if r.Counted = inHouse("counted"); r.Counted == nil && numbers["was"] == nil {
		r.Counted, r.Exported = inHouse("on_hand"), true
	}
}

// sum adds numbers, of which there may be none.
func sum(a, b *int64) *int64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return new(*a + *b)
}

// describe adds the metadata to the fields. The name of a product is a part of them.
func (r *Row) describe() {
	var members map[string]json.RawMessage
	if r.Name != "" && r.Name != short(visible(api.NameIn([]byte(r.metadata))), longestName) && json.Unmarshal([]byte(cmp.Or(r.metadata, "{}")), &members) == nil && members != nil {
		members["name"] = json.RawMessage(quote(r.Name))
		text, _ := json.Marshal(members) // what was read can be written
		r.metadata = object(string(text))
	}
	r.Fields += either(r.metadata == "", "", `,"metadata":`+r.metadata)
}

// object gives a cell as a JSON object in canonical form; anything else becomes a text, which the API refuses.
func object(text string) string {
	value := jsontext.Value(text)
	if value.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false)) != nil {
		return quote(text)
	}
	return string(value)
}

// quote is a text as JSON.
func quote(text string) string {
	encoded, _ := jsontext.AppendQuote(nil, text) // what is not UTF-8 is replaced
	return string(encoded)
}
