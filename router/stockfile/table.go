package stockfile

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"stockade/router/api"
)

// table gathers the rows of a file. Of each it keeps the cells that mean something, so that its memory does not depend
// on how wide the file is.
type table struct {
	Options
	File
	guess     string // the encoding of its cells, if the file did not tell; "": they are UTF-8
	separator string // "": it is no text, so that each cell has its place
	typed     bool   // it comes from JSON, where nobody adds totals
	own       bool   // Stockade has written it, or there it has the names of the API
	heading   int    // the last line of the headings; 0: there is none
	columns   []*column
	ways      map[string]string // of notations, by parameter; "": it is asked
	zone      *time.Location
}

// source gives the rows of a text, of a sheet or of JSON, each with all its cells.
type source = iter.Seq2[*Row, []string]

// So many rows may be above the headings: titles, dates, notes. So many columns a table has at most, and so many that mean something.
const headingWithin, mostColumns, mostMeant = 50, 2000, 64

// head gives the first rows, to find the headings in.
func (t *table) head(rows source) (head [][]string) {
	chosen, _ := strconv.Atoi(t.Chosen["heading"])
	for _, cells := range rows {
		for i := range cells {
			cells[i] = clean(decode(t.guess, cells[i]))
		}
		if head = append(head, cells[:min(len(cells), mostColumns)]); len(head) > max(headingWithin, chosen)+1 {
			break
		}
	}
	return head
}

// headingIn finds the line of the headings: that with SKUs and most other meanings, or else with most words and no number.
func (t *table) headingIn(head [][]string) (line, best int) {
	for i, cells := range head {
		cells = slices.DeleteFunc(slices.Clone(cells), func(cell string) bool { return len(cell) > 100 || plain(cell) == "" })
		score, meant, sku := len(cells), 0, false
		for _, cell := range cells {
			if field, _ := t.means(cell, ""); field != "" && cell != "#REF!" { // which is no "Ref."
				meant, sku = meant+1, sku || field == "sku"
			}
		}
		if sku && len(cells) > 1 {
			score += 1000 * meant
		} else if slices.ContainsFunc(cells, isFigure) {
			score = min(score, 2) - 1
		}
		if score > best {
			line, best = either(score > 1, i+1, 0), score
		}
	}
	return line, best
}

// load finds the headings in the first rows, and keeps all below them.
func (t *table) load(first, all source) error {
	head := t.head(first)
	line, _ := t.headingIn(head)
	t.heading, _ = strconv.Atoi(t.settle("heading", strconv.Itoa(line), "this line looks most like a heading row"))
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
	return t.keep(head[t.heading:], all)
}

// continues reports whether a row is a second one of headings, such as places below "Stock".
func (t *table) continues(row []string) bool {
	sku, words := t.column("sku"), slices.DeleteFunc(slices.Clone(row), func(cell string) bool { return plain(cell) == "" })
	return sku != nil && (cellAt(row, sku.at) == "" || cellAt(row, sku.at) == sku.Heading) &&
		!slices.ContainsFunc(words, isFigure) && (len(words) > 1 || plain(cellAt(row, t.unitsAt())) != "")
}

// keep takes the rows below the headings, but for those that have nothing, or the headings once more as on each page of a report.
func (t *table) keep(first [][]string, rows source) error {
	if err := t.checkColumns(first); err != nil {
		return err
	}
	meant, sku := t.where((*column).meant), t.column("sku")
	for r, cells := range rows {
		written := func(c *column) bool { return strings.Trim(cellAt(cells, c.at), "-=+_ ") != "" } // and no ruler
		differs := func(c *column) bool { return c.Heading == "" || strings.TrimSpace(cellAt(cells, c.at)) != c.Heading }
		switch {
		case !t.typed && (r.Lines[0] <= t.heading || !slices.ContainsFunc(meant, written) || !slices.ContainsFunc(meant, differs)):
			continue
		case !t.typed && !differs(sku) && !slices.ContainsFunc(cells, isFigure):
			return errorf("has a second table with different headings, starting at line %d: save each table as a separate file", r.Lines[0])
		case len(t.Rows) == MaxRows && !t.Large:
			return errorf("has more than %d rows: use stockade sku import, which sends large files in parts", MaxRows)
		}
		for at, cell := range cells {
			if strings.TrimSpace(cell) != "" {
				r.filled, r.beyond = r.filled+1, at >= len(t.columns)
			}
			if at < len(t.columns) && !t.columns[at].meant() && len(cell) < 20 && !strings.ContainsAny(t.columns[at].number, ".,") && isFigure(cell) {
				t.columns[at].number = strings.Clone(cell)
			}
		}
		for _, c := range meant {
			c.cells = append(c.cells, strings.Clone(cellAt(cells, c.at)))
		}
		r.width = len(cells)
		t.Rows = append(t.Rows, r)
	}
	return nil
}

// checkShape refuses the rows of a text that have more or fewer cells than there are headings. Only empty cells at the end may be
// too many or left out, and only if no other number can have slipped into the place of the units.
func (t *table) checkShape() {
	alike := !slices.ContainsFunc(t.Rows, func(r *Row) bool { return r.width != t.Rows[0].width || r.beyond })
	width, units := len(t.columns), t.unitsAt()
	before := t.separator == "comma" && units > 0 && t.columns[units-1].number != ""
	for _, r := range t.Rows {
		more := r.width - width
		after := slices.ContainsFunc(t.columns[units+1:min(width, units+1+max(more, -more))], func(c *column) bool { return c.number != "" })
		switch {
		case t.separator == "" || more == 0:
		case more > 0 && !r.beyond && (!before && !after || alike && before != after):
		case more < 0 && r.width > units && !after:
		default:
			r.Errors = []api.FieldError{api.FieldAt("", fmt.Sprintf("has %d %s, but there are %d headings: put quotes around text that contains "+
				"the separator, and do not omit cells", r.width, either(r.width == 1, "cell", "cells"), width))}
		}
	}
}

// cellAt gives a cell of a row that may be too short for it.
func cellAt(cells []string, at int) string {
	if at < 0 || at >= len(cells) {
		return ""
	}
	return cells[at]
}
