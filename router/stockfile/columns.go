package stockfile

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
)

// column is one of the file. Without a field it means nothing, and its cells are not kept.
type column struct {
	field, heading string
	at             int // its cells' place in a row
	rank           int // see meaning
	typed          bool
	numeric        bool // it means nothing, and has numbers
	example        string
	cells          []string // by record
}

// rankChosen is that of a column that a parameter names.
const rankChosen = 9

func (c *column) units() bool { return isUnits(c.field) }

func isUnits(field string) bool {
	return slices.Contains([]string{fieldAvailable, fieldOnHand, fieldStock, fieldCounted, fieldWas}, field)
}

// name is the heading, or else the place.
func (c *column) name() string { return cmp.Or(c.heading, place(c.at)) }

// apiName is the field of the API that a column is for.
func (c *column) apiName() string {
	if c.units() || c.field == fieldReserved || c.field == fieldUnsellable {
		return fieldOnHand
	}
	return c.field
}

// fault says what is wrong with a cell.
func (c *column) fault(detail string) api.FieldError {
	e := api.FieldAt("/"+c.apiName(), detail)
	if !c.typed {
		e.Column = c.name()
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
		return field == fieldOnHand || field == fieldStock || t.Delivery && isUnits(field)
	}
	for _, chosen := range Columns(t.Chosen["columns"]) {
		if chosen[1] == place(at) || plain(heading) != "" && plain(chosen[1]) == plain(heading) && !isFigure(heading) {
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

// findHeadings finds them in the first rows, and what they mean.
func (t *table) findHeadings(head [][]string) error {
	line, _ := t.headingIn(head)
	t.heading, _ = strconv.Atoi(t.settle(api.ImportPart{Parameter: "heading", Value: strconv.Itoa(line), Reason: "no other line looks more like headings"}).Value)
	if t.heading > len(head) || len(head) == 0 {
		return errorf("has no rows")
	}
	headings := make([]string, len(head[0]))
	if t.heading > 0 {
		headings = head[t.heading-1]
	}
	t.findColumns(headings, nil)
	if t.heading > 0 && t.heading < len(head) && t.continues(head[t.heading]) {
		t.findColumns(headings, head[t.heading])
		t.heading++
	}
	return t.begin(head[t.heading:])
}

// continues reports whether a row is a second one of headings, such as places below "Stock".
func (t *table) continues(row []string) bool {
	sku, units := t.column(fieldSKU), t.unitsAt()
	words := slices.DeleteFunc(slices.Clone(row), func(cell string) bool { return plain(cell) == "" })
	return sku != nil && (cellAt(row, sku.at) == "" || cellAt(row, sku.at) == sku.heading) &&
		!slices.ContainsFunc(words, isFigure) && (len(words) > 1 || plain(cellAt(row, units)) != "")
}

// findColumns takes the best column for each field. Headings stand for all cells below them, up to the next one.
func (t *table) findColumns(headings, below []string) {
	t.all = make([]*column, max(len(headings), len(below)))
	best, above := make(map[string]int), ""
	for at := range t.all {
		above = cmp.Or(cellAt(headings, at), above)
		names := []string{cellAt(headings, at)}
		if second := cellAt(below, at); second != "" && second != above {
			names = []string{above + " " + second, second, above}
		}
		c := &column{heading: short(names[0], 100), at: at, typed: t.typed}
		for i := 0; i < len(names) && c.field == ""; i++ {
			c.field, c.rank = t.means(names[i], at)
		}
		t.all[at], best[c.field] = c, max(best[c.field], c.rank)
	}
	t.columns = slices.Clone(t.all)
	t.drop(func(c *column) bool { return c.rank < best[c.field] && !c.several() })
	for _, c := range t.columns { // the German word for a stock and for a warehouse
		if plain(c.heading) == "lager" && c.rank != rankChosen && slices.ContainsFunc(t.columns, func(o *column) bool { return o != c && o.units() }) {
			c.field = fieldPlace
		}
	}
}

// begin takes examples from the first rows below the headings, and asks for the columns without which no row can be read.
func (t *table) begin(first [][]string) error {
	var names []string
	for _, c := range t.all {
		for _, cells := range first {
			c.example = cmp.Or(c.example, short(cellAt(cells, c.at), 40))
		}
		names = append(names, cmp.Or(c.heading, c.example))
	}
	if len(t.columns) > mostMeant {
		return errorf("has more than %d columns that mean something: leave some out", mostMeant)
	}
	for _, chosen := range Columns(t.Chosen["columns"]) {
		field, heading := chosen[0], chosen[1]
		switch n := t.named(heading); {
		case n > 1 && plain(heading) != "":
			return t.askColumns("has the column "+quoted(heading)+" twice", field+"=#NUMBER")
		case n == 0 && heading != "" && !slices.ContainsFunc(t.columns, func(c *column) bool { return heading == place(c.at) }):
			return t.askColumns("has no column "+quoted(heading)+", only "+short(strings.Join(names, ", "), 300), field+"=HEADING")
		}
	}
	if t.column(fieldSKU) == nil {
		return t.askColumns("has no column that is known to have SKUs, only "+quoted(strings.Join(names, ", ")), "sku=HEADING,on_hand=HEADING")
	}
	return nil
}

// named counts the columns that have a heading.
func (t *table) named(heading string) int {
	return len(slices.DeleteFunc(slices.Clone(t.all), func(c *column) bool { return plain(c.heading) != plain(heading) }))
}

// place names a column whatever its heading is.
func place(at int) string { return "#" + strconv.Itoa(at+1) }

// cellAt gives a cell of a row that may be too short for it.
func cellAt(cells []string, at int) string {
	if at < 0 || at >= len(cells) {
		return ""
	}
	return cells[at]
}

// several reports whether other columns for the same field are no doubt.
func (c *column) several() bool {
	return slices.Contains([]string{fieldPlace, fieldCondition, fieldReserved, fieldUnsellable}, c.field) || c.units() && c.rank == rankChosen
}

// column gives the first for a field; nil: there is none.
func (t *table) column(field string) *column {
	if i := slices.IndexFunc(t.columns, func(c *column) bool { return c.field == field }); i >= 0 {
		return t.columns[i]
	}
	return nil
}

// unitsAt is the place of the first column with units; -1: there is none.
func (t *table) unitsAt() int { return slices.IndexFunc(t.all, (*column).units) }

// some reports whether the column has such a cell that is not empty.
func (c *column) some(is func(cell string) bool) bool {
	return slices.ContainsFunc(c.cells, func(cell string) bool { return cell != "" && is(cell) })
}

// drop leaves columns out, as those that mean nothing, unless they were chosen.
func (t *table) drop(which func(*column) bool) {
	for _, c := range t.columns {
		if c.rank != rankChosen && which(c) {
			c.field = ""
		}
	}
	t.columns = slices.DeleteFunc(t.columns, func(c *column) bool { return c.field == "" })
}

// ticks reports whether a column of units has nothing but yes and no.
func (c *column) ticks() bool {
	tick := func(cell string) bool { _, wrong := flag(cell); return wrong == "" }
	return c.units() && c.some(tick) && !c.some(func(cell string) bool { return !tick(cell) })
}

// settleColumns leaves out the columns that only seemed to mean something, and asks where two may mean the same.
func (t *table) settleColumns() error {
	t.drop(func(c *column) bool { return c.rank <= 2 && c.ticks() }) // such as "In stock?"
	available, other := t.column(fieldAvailable), cmp.Or(t.column(fieldOnHand), t.column(fieldStock))
	if available != nil && other != nil && available.ticks() && !other.ticks() && available.rank != rankChosen && !t.own {
		yes := 0 // rows in which 1 stands for more; it is no flag, or no right one, where 0 does
		for i, cell := range other.cells {
			if n := figure(cell, "point"); n != "0" && n != "1" && n != "" {
				yes += either(figure(available.cells[i], "point") == "1", 1, -len(t.records))
			}
		}
		if yes > 1 && t.column(fieldReserved) == nil || !available.some(isFigure) {
			t.drop(func(c *column) bool { return c == available })
		} else if t.column(fieldReserved) == nil {
			return t.askColumns("has only 0 and 1 in the column "+quoted(available.heading)+", which may be units or yes and no", "available="+available.heading, "available=")
		}
	}
	available = t.column(fieldAvailable)
	gross := other != nil && meanings[plain(other.heading)] != fieldAvailable // else it lacks such units already, whatever it was chosen for
	t.drop(func(c *column) bool {
		switch c.field {
		case fieldCondition:
			return !c.some(func(cell string) bool { return unsellable(cell) || !isFigure(cell) && cell != c.cells[0] }) && t.Chosen["skip"] == ""
		case "sale_starts_at":
			return c.rank == 1 && !c.some(func(cell string) bool { return strings.Contains(cell, ":") })
		case fieldReserved, fieldUnsellable:
			return !gross || available != nil && c.field == fieldReserved || !c.some(isFigure)
		}
		return c.field == fieldName && c != t.column(fieldName)
	})
	for _, c := range t.columns {
		var same []string
		for _, o := range t.columns {
			if !o.several() && (o.field == c.field || available == nil && c.field == fieldOnHand && o.field == fieldStock) {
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
func (t *table) choice(c *column) string {
	return strings.Replace(c.field, fieldStock, fieldOnHand, 1) + "=" + either(t.named(c.heading) > 1, place(c.at), c.name())
}

// askColumns ends the reading with a question. Each answer comes with the first cells that it would take.
func (t *table) askColumns(reason string, answers ...string) error {
	p := api.ImportPart{Parameter: "columns", Reason: "the file " + reason, Asked: true}
	for _, answer := range answers {
		var cells []string
		for _, c := range t.columns {
			if strings.Contains(answer+",", t.choice(c)+",") {
				cells = append(cells, c.example)
			}
		}
		if len(answers) > 1 {
			p.Options = append(p.Options, option(answer, strings.Join(cells, " + ")))
		}
	}
	t.Reading.Parts = append(t.Reading.Parts, p)
	return errorf("%s: choose with columns=%s", reason, strings.Join(answers, " or columns="))
}
