package stockfile

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
)

// column is one that means something.
type column struct {
	field, heading string
	at             int // its cells' place in a row
	rank           int // see meaning
	typed          bool
}

// rankChosen is that of a column that a parameter names.
const rankChosen = 9

func (c column) units() bool {
	return slices.Contains([]string{fieldAvailable, fieldOnHand, fieldStock, fieldCounted, fieldWas}, c.field)
}

// apiName is the field of the API that a column is for.
func (c column) apiName() string {
	if c.units() || c.field == fieldReserved || c.field == fieldUnsellable {
		return fieldOnHand
	}
	return c.field
}

// fault says what is wrong with a cell.
func (c column) fault(detail string) api.FieldError {
	e := api.FieldAt("/"+c.apiName(), detail)
	if !c.typed {
		e.Column = c.heading
	}
	return e
}

// Columns reads FIELD=HEADING,… as pairs; nil: it can't. A heading may have commas, be #3 for the third, or be empty for none.
func Columns(text string) (all [][2]string) {
	for item := range strings.SplitSeq(text, ",") {
		if field, heading, ok := strings.Cut(item, "="); ok && kinds[field] != 0 {
			all = append(all, [2]string{field, heading})
		} else if all == nil {
			return nil
		} else {
			all[len(all)-1][1] += "," + item
		}
	}
	return all
}

// means is meaning for the heading at a place, with what was chosen. All units of a delivery are one field: what came in.
func (t *table) means(heading string, at int) (field string, rank int) {
	if field, rank = meaning(heading); t.Delivery && delivered.MatchString(plain(heading)) {
		field, rank = fieldStock, 3
	}
	counts := func(field string) bool {
		return field == fieldOnHand || field == fieldStock || t.Delivery && column{field: field}.units()
	}
	for _, chosen := range Columns(t.Chosen["columns"]) {
		if chosen[1] == "#"+strconv.Itoa(at+1) || plain(heading) != "" && plain(chosen[1]) == plain(heading) && !isFigure(heading) {
			field, rank = chosen[0], rankChosen
			break
		}
		if at >= 0 && (chosen[0] == field || counts(chosen[0]) && counts(field) && chosen[1] != "") {
			field = ""
		}
	}
	return either(t.Delivery && counts(field), fieldStock, either(t.Delivery && field == fieldReserved, "", field)), rank
}

// headingIn finds the line of the headings: that with SKUs and most other meanings, or else with most words and no number.
func (t *table) headingIn(head [][]string) (line, score int) {
	for i, cells := range head {
		meant, filled, sku, number := 0, 0, false, false
		for _, cell := range cells {
			if len(cell) > 100 || plain(cell) == "" {
				continue
			}
			field, _ := t.means(cell, -2) // a place says nothing of a row
			filled, sku, number = filled+1, sku || field == fieldSKU, number || isFigure(cell)
			if field != "" {
				meant++
			}
		}
		if sku && filled > 1 {
			filled += 1000 * meant
		} else if number {
			filled = min(filled, 2) - 1
		}
		if filled > score {
			line, score = i+1, filled
		}
	}
	if score == 1 { // there are only rows with numbers
		line = 0
	}
	return line, score
}

// begin finds the headings in the first rows, and what they mean.
func (t *table) begin(head [][]string) error {
	line, _ := t.headingIn(head)
	if t.heading = 1; !t.typed {
		t.heading, _ = strconv.Atoi(t.settle(api.ImportPart{Parameter: "heading", Value: strconv.Itoa(line), Reason: "no other line looks more like headings"}).Value)
	}
	if t.heading > len(head) || len(head) == 0 {
		return errorf("has no rows")
	}
	if t.headings = make([]string, len(head[0])); t.heading > 0 {
		t.headings = slices.Clone(head[t.heading-1])
	}
	t.width = len(t.headings)
	t.findColumns(nil)
	if sku := t.column(fieldSKU); t.heading > 0 && t.heading < len(head) && sku >= 0 && !t.typed { // a second row, such as places below "Stock"
		below := append(slices.Clone(head[t.heading]), make([]string, t.width)...)
		words := slices.DeleteFunc(slices.Clone(below), func(cell string) bool { return plain(cell) == "" })
		if c := t.columns[sku]; (below[c.at] == "" || below[c.at] == c.heading) && !slices.ContainsFunc(words, isFigure) && (len(words) > 1 || t.units >= 0 && plain(below[t.units]) != "") {
			t.heading, t.width = t.heading+1, max(t.width, len(head[t.heading]))
			t.headings = append(t.headings, make([]string, t.width-len(t.headings))...)
			t.findColumns(below)
		}
	}
	t.numeric = make([]bool, t.width)
	for at, heading := range t.headings {
		c := api.ImportColumn{Heading: heading}
		for _, cells := range head[t.heading:] {
			if at < len(cells) {
				c.Example = cmp.Or(c.Example, short(cells[at], 40))
			}
		}
		t.Reading.Columns = append(t.Reading.Columns, c)
	}
	if t.keep(func(int) bool { return true }); len(t.columns) > mostMeant {
		return errorf("has more than %d columns that mean something: leave some out", mostMeant)
	}
	for _, chosen := range Columns(t.Chosen["columns"]) {
		if n := len(slices.DeleteFunc(slices.Clone(t.headings), func(h string) bool { return plain(h) != plain(chosen[1]) })); n > 1 && plain(chosen[1]) != "" {
			return t.askColumns("has the column "+quoted(chosen[1])+" twice", chosen[0]+"=#NUMBER")
		} else if n == 0 && chosen[1] != "" && !slices.ContainsFunc(t.columns, func(c column) bool { return chosen[1] == "#"+strconv.Itoa(c.at+1) }) {
			return t.askColumns("has no column "+quoted(chosen[1])+", only "+short(strings.Join(t.headings, ", "), 300), chosen[0]+"=HEADING")
		}
	}
	if t.column(fieldSKU) < 0 && !t.typed {
		return t.askColumns("has no column that is known to have SKUs, only "+quoted(strings.Join(head[max(t.heading, 1)-1], ", ")), "sku=HEADING,on_hand=HEADING")
	}
	return nil
}

// findColumns takes the best column for each field. Headings stand for all cells below them, up to the next one.
func (t *table) findColumns(below []string) {
	t.columns, t.units = nil, -1
	best, above := make(map[string]int), ""
	for at, heading := range t.headings {
		above = cmp.Or(heading, above)
		names := []string{heading}
		if below != nil && below[at] != "" && below[at] != above {
			t.headings[at] = above + " " + below[at]
			names = []string{t.headings[at], below[at], above}
		}
		t.headings[at] = short(t.headings[at], 100)
		for _, name := range names {
			if field, rank := t.means(name, at); field != "" {
				t.columns = append(t.columns, column{field: field, heading: cmp.Or(t.headings[at], "#"+strconv.Itoa(at+1)), at: at, rank: rank, typed: t.typed})
				best[field] = max(best[field], rank)
				break
			}
		}
	}
	t.columns = slices.DeleteFunc(t.columns, func(c column) bool { return c.rank < best[c.field] && !c.several() })
	for i, c := range t.columns { // the German word for a stock and for a warehouse
		if plain(c.heading) == "lager" && c.rank != rankChosen && slices.ContainsFunc(t.columns, func(o column) bool { return o.at != c.at && o.units() }) {
			t.columns[i].field = fieldPlace
		}
	}
	if i := slices.IndexFunc(t.columns, column.units); i >= 0 {
		t.units = t.columns[i].at
	}
}

// several reports whether other columns for the same field are no doubt.
func (c column) several() bool {
	return slices.Contains([]string{fieldPlace, fieldCondition, fieldReserved, fieldUnsellable}, c.field) || c.units() && c.rank == rankChosen
}

// column gives the first for a field; -1: there is none.
func (t *table) column(field string) int {
	return slices.IndexFunc(t.columns, func(c column) bool { return c.field == field })
}

// some reports whether a column has such a cell.
func (t *table) some(column int, is func(cell string) bool) bool {
	return slices.ContainsFunc(t.records, func(r record) bool { return r.cells[column] != "" && is(r.cells[column]) })
}

// keep leaves the other columns out, as those that mean nothing.
func (t *table) keep(which func(column int) bool) {
	for i := len(t.columns) - 1; i >= 0; i-- {
		c := &t.Reading.Columns[t.columns[i].at]
		if c.Field = t.columns[i].field; t.columns[i].rank != rankChosen && !which(i) {
			c.Field, t.columns = "", slices.Delete(t.columns, i, i+1)
			for j := range t.records {
				t.records[j].cells = slices.Delete(t.records[j].cells, i, i+1)
			}
		}
	}
}

// settleColumns leaves out the columns that only seemed to mean something, and asks where two may mean the same.
func (t *table) settleColumns() error {
	tick := func(cell string) bool { _, wrong := flag(cell); return wrong == "" }
	ticks := func(i int) bool { // such as "available" beside "stock"
		return t.columns[i].units() && t.some(i, tick) && !t.some(i, func(cell string) bool { return !tick(cell) })
	}
	t.keep(func(i int) bool { return !ticks(i) || t.columns[i].rank > 2 })
	available, other := t.column(fieldAvailable), max(t.column(fieldOnHand), t.column(fieldStock))
	if available >= 0 && other >= 0 && ticks(available) && !ticks(other) && t.columns[available].rank != rankChosen && !t.own {
		yes := 0 // rows in which 1 stands for more; it is no flag, or no right one, where 0 does
		for _, r := range t.records {
			if n := figure(r.cells[other], "point"); n != "0" && n != "1" && n != "" {
				yes += either(figure(r.cells[available], "point") == "1", 1, -len(t.records))
			}
		}
		if c := t.columns[available]; yes > 1 && t.column(fieldReserved) < 0 || !t.some(available, isFigure) {
			t.keep(func(i int) bool { return i != available })
		} else if t.column(fieldReserved) < 0 {
			return t.askColumns("has only 0 and 1 in the column "+quoted(c.heading)+", which may be units or yes and no", "available="+c.heading, "available=")
		}
	}
	available = t.column(fieldAvailable)
	t.keep(func(i int) bool {
		switch c := t.columns[i]; c.field {
		case fieldCondition:
			return t.some(i, func(cell string) bool { return unsellable(cell) || !isFigure(cell) && cell != t.records[0].cells[i] }) || t.Chosen["skip"] != ""
		case "sale_starts_at":
			return c.rank > 1 || t.some(i, func(cell string) bool { return strings.Contains(cell, ":") })
		case fieldReserved, fieldUnsellable:
			return other >= 0 && (available < 0 || c.field == fieldUnsellable) && t.some(i, isFigure)
		}
		return t.columns[i].field != fieldName || t.column(fieldName) == i
	})
	for _, c := range t.columns {
		var same []string
		for _, o := range t.columns {
			if !o.several() && (o.field == c.field || available < 0 && c.field == fieldOnHand && o.field == fieldStock) {
				same = append(same, t.choice(o))
			}
		}
		if len(same) > 1 && c.units() {
			same = append(same, strings.Join(same, ","))
		}
		if len(same) > 1 {
			return t.askColumns("has several columns that may be "+c.apiName(), same...)
		}
	}
	t.settle(api.ImportPart{Parameter: "columns", Reason: "their headings say so"})
	return nil
}

// choice is how the parameter names a column.
func (t *table) choice(c column) string {
	if slices.ContainsFunc(t.columns, func(o column) bool { return o.at != c.at && plain(o.heading) == plain(c.heading) }) {
		c.heading = "#" + strconv.Itoa(c.at+1)
	}
	return strings.Replace(c.field, fieldStock, fieldOnHand, 1) + "=" + c.heading
}

// askColumns ends the reading with a question. Each answer comes with the first cells that it would take.
func (t *table) askColumns(reason string, answers ...string) error {
	p := api.ImportPart{Parameter: "columns", Reason: "the file " + reason, Asked: true}
	for _, answer := range answers {
		var cells []string
		for _, c := range t.columns {
			if strings.Contains(answer+",", t.choice(c)+",") {
				cells = append(cells, t.Reading.Columns[c.at].Example)
			}
		}
		if len(answers) > 1 {
			p.Options = append(p.Options, option(answer, strings.Join(cells, " + ")))
		}
	}
	t.Reading.Parts = append(t.Reading.Parts, p)
	return errorf("%s: choose with columns=%s", reason, strings.Join(answers, " or columns="))
}
