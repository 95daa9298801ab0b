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
	api.ImportColumn
	at     int      // its cells' place in a row
	rank   int      // see meaning
	number string   // if it means nothing: one of its numbers, rather one with a mark
	cells  []string // by row
}

// rankChosen is that of a column that a parameter names.
const rankChosen = 9

func (c *column) meant() bool   { return c.Field != "" }
func (c *column) units() bool   { return kinds[c.Field] == isUnits }
func (c *column) place() string { return "#" + strconv.Itoa(c.at+1) }
func (c *column) name() string  { return cmp.Or(c.Heading, c.place()) }

// apiName is the field of the API that a column is for.
func (c *column) apiName() string {
	return either(c.units() || kinds[c.Field] == isLess, "on_hand", c.Field)
}

// several reports whether other columns for the same field are no doubt.
func (c *column) several() bool {
	return kinds[c.Field] == isLabel || kinds[c.Field] == isLess || c.units() && c.rank == rankChosen
}

// some reports whether the column has such a cell that is not empty.
func (c *column) some(is func(cell string) bool) bool {
	return slices.ContainsFunc(c.cells, func(cell string) bool { return cell != "" && is(cell) })
}

// ticks reports whether a column of units has nothing but yes and no.
func (c *column) ticks() bool {
	return c.units() && slices.ContainsFunc(c.cells, isTick) && !c.some(func(cell string) bool { return !isTick(cell) })
}

// fault says what is wrong with a cell of a column.
func (t *table) fault(c *column, detail string) api.FieldError {
	return api.FieldError{Pointer: new("/" + c.apiName()), Column: either(t.typed, "", c.name()), Detail: detail}
}

// where gives the columns of which something is true.
func (t *table) where(is func(*column) bool) []*column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool { return !is(c) })
}

// column gives the first for a field; nil: there is none.
func (t *table) column(field string) *column {
	if at := slices.IndexFunc(t.columns, func(c *column) bool { return c.Field == field }); at >= 0 {
		return t.columns[at]
	}
	return nil
}

// named gives those that have a heading, or a place such as #3.
func (t *table) named(name string) []*column {
	return t.where(func(c *column) bool { return isNamed(name, c.Heading, c.place()) })
}

func isNamed(name, heading, place string) bool {
	if strings.HasPrefix(name, "#") && isFigure(name[1:]) {
		return name == place
	}
	return plain(name) != "" && plain(name) == plain(heading)
}

// unitsAt is the place of the first column with units; -1: there is none.
func (t *table) unitsAt() int { return slices.IndexFunc(t.columns, (*column).units) }

// drop takes the meaning from columns, unless they were chosen.
func (t *table) drop(which func(*column) bool) {
	for _, c := range t.where(which) {
		c.Field = either(c.rank == rankChosen, c.Field, "")
	}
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

// means is meaning with what was chosen, for a heading at a place or ("") anywhere. All units of a delivery are one field: what came in.
func (t *table) means(heading, place string) (field string, rank int) {
	if field, rank = meaning(heading); t.Delivery && delivered.MatchString(plain(heading)) {
		field, rank = "stock", 3
	}
	counts := func(field string) bool {
		return field == "on_hand" || field == "stock" || t.Delivery && kinds[field] == isUnits
	}
	for _, chosen := range Columns(t.Chosen["columns"]) {
		if isNamed(chosen[1], heading, place) {
			field, rank = chosen[0], rankChosen
			break
		} else if place != "" && (chosen[0] == field || counts(chosen[0]) && counts(field) && chosen[1] != "") {
			field = ""
		}
	}
	return either(t.Delivery && counts(field), "stock", either(t.Delivery && field == "reserved", "", field)), rank
}

// findColumns takes the best column for each field. Of two rows of headings the first stands for all cells below it, up to the next one.
func (t *table) findColumns(headings, below []string) {
	t.columns = make([]*column, max(len(headings), len(below)))
	best, above := make(map[string]int), ""
	for at := range t.columns {
		above = cmp.Or(cellAt(headings, at), above)
		names := []string{cellAt(headings, at)}
		if second := cellAt(below, at); second != "" && second != above {
			names = []string{above + " " + second, second, above}
		}
		c := &column{ImportColumn: api.ImportColumn{Heading: short(names[0], 100)}, at: at}
		for i := 0; i < len(names) && !c.meant(); i++ {
			c.Field, c.rank = t.means(names[i], c.place())
		}
		t.columns[at], best[c.Field] = c, max(best[c.Field], c.rank)
	}
	t.drop(func(c *column) bool { return c.rank < best[c.Field] && !c.several() })
	for _, c := range t.named("lager") { // the German word for a stock and for a warehouse
		if c.meant() && c.rank != rankChosen && len(t.where((*column).units)) > 1 {
			c.Field = "place"
		}
	}
}

// checkColumns takes examples from the first rows, and asks for the columns without which no row can be read.
func (t *table) checkColumns(first [][]string) error {
	var names []string
	for _, c := range t.columns {
		for _, cells := range first {
			c.Example = cmp.Or(c.Example, short(cellAt(cells, c.at), 40))
		}
		names = append(names, cmp.Or(c.Heading, c.Example))
	}
	all := short(strings.Join(names, ", "), 300)
	for _, chosen := range Columns(t.Chosen["columns"]) {
		if n := len(t.named(chosen[1])); n > 1 {
			return t.askColumns("has more than one column named "+quoted(chosen[1]), option{Value: chosen[0] + "=#NUMBER"})
		} else if n == 0 && chosen[1] != "" {
			return t.askColumns("has no column "+quoted(chosen[1])+" (found: "+all+")", option{Value: chosen[0] + "=HEADING"})
		}
	}
	if t.column("sku") == nil {
		return t.askColumns("has no recognized SKU column (found: "+all+")", option{Value: "sku=HEADING,on_hand=HEADING"})
	}
	return either(len(t.where((*column).meant)) > mostMeant, errorf("has more than %d recognized columns: remove some of them", mostMeant), nil)
}

// settleColumns leaves out the columns that only seemed to mean something, and asks where two may mean the same.
func (t *table) settleColumns() error {
	t.drop(func(c *column) bool { return c.rank <= 2 && c.ticks() }) // such as "In stock?"
	available, other := t.column("available"), cmp.Or(t.column("on_hand"), t.column("stock"))
	if available != nil && other != nil && available.ticks() && !other.ticks() && available.rank != rankChosen && !t.own {
		yes := 0 // rows in which 1 stands for more; it is no flag, or no right one, where 0 does
		for i, cell := range other.cells {
			if n := figure(cell, "point"); n != "0" && n != "1" && n != "" {
				yes += either(figure(available.cells[i], "point") == "1", 1, -len(t.Rows))
			}
		}
		if yes > 1 && t.column("reserved") == nil || !available.some(isFigure) {
			available.Field, available = "", nil
		} else if t.column("reserved") == nil {
			return t.askColumns("has only 0 and 1 in the column "+quoted(available.Heading)+", which could be quantities or yes/no flags", t.answer(available), option{Value: "available=", Result: other.Example})
		}
	}
	gross := other != nil && meanings[plain(other.Heading)] != "available" // else it lacks such units already, whatever it was chosen for
	t.drop(func(c *column) bool {
		switch c.Field {
		case "condition":
			return !c.some(func(cell string) bool { return unsellable(cell) || !isFigure(cell) && cell != c.cells[0] }) && t.Chosen["skip"] == ""
		case "sale_starts_at":
			return c.rank == 1 && !c.some(func(cell string) bool { return strings.Contains(cell, ":") })
		case "reserved", "unsellable":
			return !gross || available != nil && c.Field == "reserved" || !c.some(isFigure)
		}
		return c.Field == "name" && c != t.column("name")
	})
	for _, c := range t.where((*column).meant) {
		var answers []option
		same := t.where(func(o *column) bool {
			return !o.several() && (o.Field == c.Field || available == nil && c.Field == "on_hand" && o.Field == "stock")
		})
		for _, o := range same {
			answers = append(answers, t.answer(o))
		}
		if len(same) > 1 {
			return t.askColumns("has more than one column that could be "+c.apiName(), either(c.units(), append(answers, t.answer(same...)), answers)...)
		}
	}
	t.Reading.Parts = append(t.Reading.Parts, part{Parameter: "columns", Value: t.Chosen["columns"], Reason: either(t.Chosen["columns"] == "", "detected from the headings", "set explicitly")})
	return nil
}

// answer is how the parameter names columns, with the first cells that it would take.
func (t *table) answer(columns ...*column) option {
	var names, cells []string
	for _, c := range columns {
		names = append(names, either(c.Field == "stock", "on_hand", c.Field)+"="+either(len(t.named(c.Heading)) > 1, c.place(), c.name()))
		cells = append(cells, c.Example)
	}
	return option{Value: strings.Join(names, ","), Result: strings.Join(cells, " + ")}
}

// askColumns ends the reading with a question. A single answer is only the form of one.
func (t *table) askColumns(reason string, answers ...option) error {
	t.Reading.Parts = append(t.Reading.Parts, part{Parameter: "columns", Reason: "the file " + reason, Asked: true, Options: either(len(answers) > 1, answers, nil)})
	return errorf("%s: %s", reason, choose("columns", answers))
}
