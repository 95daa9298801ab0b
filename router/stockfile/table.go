package stockfile

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"stockade/router/api"
)

// table gathers the rows of a file. Of each it keeps the cells that mean something, so that its memory does not depend
// on how wide the file is.
type table struct {
	Options
	File
	bytes     evidence
	separator string // "": it is no text, so that each cell has its place
	typed     bool   // it comes from JSON, where nobody adds totals
	own       bool   // Stockade has written it, or there it has the names of the API

	heading int       // the last line of the headings; 0: there is none
	all     []*column // by place; nil until the headings are known
	columns []*column // those that mean something, with their cells
	records []record

	decimal, dates api.ImportPart
	zone           *time.Location
}

// record is what is known of a row of the file, beside its cells.
type record struct {
	line          int
	width, filled int      // of all its cells; width is negative if it has more than there are headings, and they are not empty
	labels        []string // its places and conditions, and whether a workbook hides it
	literal       bool     // its SKU is marked as a text
	wrong         []api.FieldError
}

// source gives the rows of a text, of a sheet or of JSON, each with all its cells.
type source = iter.Seq2[record, []string]

// headingWithin is how many rows may be above the one with the headings: titles, dates, notes.
const headingWithin = 50

// A table has so many columns at most, of which so many mean something.
const mostColumns, mostMeant = 2000, 64

// head gives the first rows, to find the headings in.
func (t *table) head(rows source) (head [][]string) {
	name, _, _ := t.encoding()
	t.bytes.first = ""
	chosen, _ := strconv.Atoi(t.Chosen["heading"])
	for _, cells := range rows {
		cells = cells[:min(len(cells), mostColumns)]
		for i := range cells {
			t.bytes.first = cmp.Or(t.bytes.first, either(ascii(cells[i]), "", cells[i]))
			cells[i] = clean(decode(name, shown(cells[i])))
		}
		if head = append(head, cells); len(head) > max(headingWithin, chosen)+1 {
			break
		}
	}
	return head
}

// addAll adds the rows below the headings.
func (t *table) addAll(rows source) error {
	for r, cells := range rows {
		if r.line <= t.heading {
			continue
		}
		if err := t.add(r, cells); err != nil {
			return err
		}
	}
	return nil
}

var errTooLong = errorf("has more than %d rows: stockade sku import sends such a file in parts", MaxRows)

// add keeps a row, unless it has nothing, or the headings once more as on each page of a report.
func (t *table) add(r record, cells []string) error {
	r.width = len(cells)
	for at, cell := range cells {
		if strings.TrimSpace(cell) == "" {
			continue
		}
		if r.filled++; at >= len(t.all) {
			r.width = -len(cells)
		} else if c := t.all[at]; c.field == "" {
			c.numeric = c.numeric || len(cell) < 20 && isFigure(cell)
		}
	}
	written := func(c *column) bool { return strings.Trim(c.pick(cells), "-=+_ ") != "" } // and no ruler
	noHeading := func(c *column) bool { return c.heading == "" || strings.TrimSpace(c.pick(cells)) != c.heading }
	switch {
	case t.typed:
	case !slices.ContainsFunc(t.columns, written) || !slices.ContainsFunc(t.columns, noHeading):
		return nil
	case !noHeading(t.column(fieldSKU)) && !slices.ContainsFunc(cells, isFigure):
		return errorf("has a second table from line %d on, with other headings: save each as a file of its own", r.line)
	}
	if len(t.records) == MaxRows && !t.Large {
		return errTooLong
	}
	t.records = append(t.records, r)
	for _, c := range t.columns {
		c.cells = append(c.cells, strings.Clone(c.pick(cells)))
	}
	return nil
}

// misfits refuses the rows of a text that have more or fewer cells than there are headings. Only empty cells at the end may be
// too many or left out, and only if no other number can have slipped into the place of the units.
func (t *table) misfits() {
	alike := !slices.ContainsFunc(t.records, func(r record) bool { return r.width != t.records[0].width })
	width, units := len(t.all), t.unitsAt()
	numbers := func(from, to int) bool {
		return slices.ContainsFunc(t.all[min(max(from, 0), width):min(max(to, 0), width)], func(c *column) bool { return c.numeric })
	}
	for i := range t.records {
		r := &t.records[i]
		more := r.width - width
		before, after := t.separator == "comma" && numbers(units-1, units), numbers(units+1, units+1+max(more, -more))
		switch {
		case t.separator == "" || more == 0:
		case more > 0 && (!before && !after || alike && before != after):
		case more < 0 && r.width > max(units, 0) && !after:
		default:
			r.wrong = []api.FieldError{api.FieldAt("", "has "+strconv.Itoa(max(r.width, -r.width))+either(r.width == 1, " cell", " cells")+", but there are "+strconv.Itoa(width)+
				" headings: put a text that has the separator into quotes, and leave no cell out")}
		}
	}
}

// A cell of a workbook, or of JSON, that is a number has two texts, with a zero between them: as it is shown and as it is stored.
const stored = "\x00"

func shown(cell string) string { text, _, _ := strings.Cut(cell, stored); return text }

// pick gives the column's cell of a row, by the text that counts there. What is stored begins with the zero.
func (c *column) pick(cells []string) string {
	text, value, both := strings.Cut(cellAt(cells, c.at), stored)
	if both && (kinds[c.field] != isText || c.field == fieldSKU && !c.typed && !isFigure(value)) {
		return stored + value
	}
	return text
}

// clean is the text of a cell without spaces at its ends, visible or not, and without what only keeps spreadsheets from reading it
// as something else, as '00417 and ="00417" do.
func clean(cell string) string {
	cell = trim(cell)
	if inner, ok := strings.CutPrefix(cell, `="`); ok && strings.HasSuffix(inner, `"`) {
		return trim(strings.ReplaceAll(inner[:len(inner)-1], `""`, `"`))
	}
	return trim(strings.TrimPrefix(cell, "'"))
}

func trim(s string) string {
	return strings.Trim(s, " \t\n\u00A0\u202F\u2007\u3000\uFEFF\u200B\u200E\u200F")
}

// visible is a text in one line, without what nobody sees in it. Text from web pages has such spaces and marks.
func visible(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Zs, r):
			return ' '
		case strings.ContainsRune("\u00AD\uFEFF\u200B\u200E\u200F", r):
			return -1
		}
		return r
	}, name)
}

// short is a text in one line of at most so many bytes.
func short(s string, most int) string {
	if len(s) > most {
		s = strings.ToValidUTF8(s[:most], "") + "…"
	}
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return r == ' ' || unicode.IsControl(r) }), " ")
}

// quoted is a text of the file as a part of a sentence.
func quoted(s string) string { return `"` + short(s, 60) + `"` }
