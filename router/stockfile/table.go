package stockfile

import (
	"cmp"
	"hash/maphash"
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
	hidden    bool   // the row that is being added

	heading, width int // the last line of the headings, and their cells
	units          int // the place of the first column with units; -1: there is none
	headings       []string
	numeric        []bool // by place: the column means nothing, and has numbers
	columns        []column
	records        []record

	decimal, dates api.ImportPart
	zone           *time.Location
}

// record is a row of the file.
type record struct {
	line          int
	cells         []string // by column
	width, filled int      // of all its cells; width is negative if it has more than there are headings, and they are not empty
	others        uint64   // stands for all cells but those with units
	hidden        bool
	sum           bool // it has no SKU, or a word for sums in it
	literal       bool // its SKU is marked as a text
	wrong         []api.FieldError
}

// headingWithin is how many rows may be above the one with the headings: titles, dates, notes.
const headingWithin = 50

// A table has so many columns at most, of which so many mean something.
const mostColumns, mostMeant = 2000, 64

// head gives the first rows, to find the headings in.
func (t *table) head(rows iter.Seq[[]string]) (head [][]string) {
	name, _, _ := t.encoding()
	t.bytes.first = ""
	chosen, _ := strconv.Atoi(t.Chosen["heading"])
	for cells := range rows {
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

// addAll adds the rows below the headings, unless there is an error already.
func (t *table) addAll(rows iter.Seq[[]string], err error) error {
	line := 0
	for cells := range rows {
		if line++; err == nil && line > t.heading {
			err = t.add(record{line: line}, cells)
		}
		if err != nil {
			break
		}
	}
	return err
}

var errTooLong = errorf("has more than %d rows: stockade sku import sends such a file in parts", MaxRows)

var seed = maphash.MakeSeed()

// add keeps a row, unless it has nothing, or the headings once more as on each page of a report.
func (t *table) add(r record, cells []string) error {
	r.cells, r.width, r.hidden = make([]string, len(t.columns)), len(cells), t.hidden
	headings, next := 0, 0
	for at, cell := range cells {
		var c *column
		if next < len(t.columns) && t.columns[next].at == at {
			c, r.cells[next] = &t.columns[next], strings.Clone(t.columns[next].pick(cell))
			if next++; t.heading > 0 && strings.TrimSpace(cell) == c.heading {
				headings++
			}
		}
		switch {
		case strings.TrimSpace(cell) == "":
			continue
		case at >= t.width:
			r.width = -len(cells)
		case c == nil:
			t.numeric[at] = t.numeric[at] || len(cell) < 20 && isFigure(cell)
		}
		if r.filled++; c == nil || !c.units() {
			r.others += maphash.String(seed, cell) * uint64(2*at+1)
		}
	}
	ruler := !slices.ContainsFunc(r.cells, func(cell string) bool { return strings.Trim(cell, "-=+_ ") != "" })
	if r.wrong == nil && (ruler && !t.typed || headings == len(t.columns)) {
		return nil
	}
	if sku := t.column(fieldSKU); headings > 0 && !t.typed && strings.TrimSpace(r.cells[sku]) == t.columns[sku].heading && !slices.ContainsFunc(cells, isFigure) {
		return errorf("has a second table from line %d on, with other headings: save each as a file of its own", r.line)
	}
	if len(t.records) == MaxRows && !t.Large {
		return errTooLong
	}
	t.records = append(t.records, r)
	return nil
}

// misfits refuses the rows of a text that have more or fewer cells than there are headings. Only empty cells at the end may be
// too many or left out, and only if no other number can have slipped into the place of the units.
func (t *table) misfits() {
	alike := !slices.ContainsFunc(t.records, func(r record) bool { return r.width != t.records[0].width })
	for i := range t.records {
		r := &t.records[i]
		more := r.width - t.width
		numbers := func(from, to int) bool {
			return slices.Contains(t.numeric[min(max(from, 0), t.width):min(max(to, 0), t.width)], true)
		}
		before, after := t.separator == "comma" && numbers(t.units-1, t.units), numbers(t.units+1, t.units+1+max(more, -more))
		switch {
		case t.separator == "" || more == 0:
		case more > 0 && (!before && !after || alike && before != after):
		case more < 0 && r.width > max(t.units, 0) && !after:
		default:
			r.wrong = []api.FieldError{api.FieldAt("", "has "+strconv.Itoa(max(r.width, -r.width))+either(r.width == 1, " cell", " cells")+", but there are "+strconv.Itoa(t.width)+
				" headings: put a text that has the separator into quotes, and leave no cell out")}
		}
	}
}

// A cell of a workbook, or of JSON, that is a number has two texts, with a zero between them: as it is shown and as it is stored.
const stored = "\x00"

func shown(cell string) string { text, _, _ := strings.Cut(cell, stored); return text }

// pick gives the text of a cell that counts in the column. What is stored begins with the zero.
func (c *column) pick(cell string) string {
	text, value, both := strings.Cut(cell, stored)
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
