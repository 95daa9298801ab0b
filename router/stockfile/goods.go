package stockfile

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Which rows are goods: not those that can't be sold, not sums of others, and one for each SKU.

const theSum = "a total of other rows"

// skip leaves out the rows whose place or condition is no stock, those below such a title, and those that a workbook hides.
func (t *table) skip() {
	chosen, _ := csv.NewReader(strings.NewReader(strings.ToLower(t.Chosen["skip"]))).Read()
	units, why, labels := make(map[string]int64), make(map[string]string), []string{}
	var title []string
	for _, r := range t.Rows {
		if text := r.SKU + r.Name; r.filled == 1 && r.Units == nil && !t.typed {
			title = either(unsellable(text) && !code.MatchString(text), []string{text}, nil)
		}
		r.labels = append(r.labels, title...)
		for _, label := range r.labels {
			if _, known := units[label]; !known {
				total := slices.Contains(totals, plain(label))
				usual := (label == "hidden" || total || unsellable(label)) && !slices.Contains(chosen, "none")
				out := usual || slices.ContainsFunc(chosen, func(s string) bool { return trim(s) == strings.ToLower(label) })
				labels, why[label] = append(labels, label), either(out, either(total, theSum, "marked as "+quoted(label)), "")
			}
			units[label] += *cmp.Or(r.Units, new(int64))
			r.Skipped = cmp.Or(why[label], r.Skipped)
		}
	}
	p := part{Parameter: "skip", Reason: "rows with unsellable locations or conditions are skipped"}
	for _, label := range labels[:min(len(labels), 100)] {
		if p.Options = append(p.Options, option{Value: label, Result: fmt.Sprint(units[label], " in total")}); why[label] != "" {
			p.Value += "," + either(strings.ContainsAny(label, `,"`), `"`+strings.ReplaceAll(label, `"`, `""`)+`"`, label)
		}
	}
	if p.Value = cmp.Or(strings.TrimPrefix(p.Value, ","), "none"); p.Options != nil {
		t.Reading.Parts = append(t.Reading.Parts, p)
	}
}

// findSums leaves out the rows that are called a sum and are one. It asks about those of which only one of the two is true, if they
// don't look like the goods beside them.
func (t *table) findSums() {
	rows := slices.DeleteFunc(slices.Clone(t.Rows), func(r *Row) bool { return r.Units == nil || r.Skipped == theSum })
	if t.column("place") != nil {
		findTotalPlaces(rows)
	}
	findParents(rows)
	upwards := slices.Clone(rows)
	slices.Reverse(upwards)
	findRuns(rows)
	findRuns(upwards)
	if taken := slices.DeleteFunc(slices.Clone(rows), func(r *Row) bool { return r.Skipped != "" }); len(taken) < len(rows) {
		findRuns(taken) // a sum may be without those that are left out
	}
	var options []option
	for _, r := range rows {
		switch named := calledSum(r.SKU); {
		case r.Skipped != "" || !r.sum && (!named || r.SKU == ""):
		case r.sum && named:
			r.Skipped = theSum
		case !t.own:
			if options == nil {
				options = []option{{Value: "skip", Result: r.SKU + " is skipped"}, {Value: "goods", Result: fmt.Sprint(r.SKU, " has ", *r.Units)}}
				t.settle("sums", "", "a row may be a total of other rows", options...)
			}
			if r.Skipped = either(t.Chosen["sums"] == "skip", theSum, ""); t.Chosen["sums"] == "" {
				r.refuse("is " + quoted(r.SKU) + ", which may be a total of other rows: " + choose("sums", options))
			}
		}
	}
}

// calledSum reports whether a row has no SKU, a word for sums in it, or that of another result instead.
func calledSum(sku string) bool {
	return sku == "" || slices.Contains(averages, plain(sku)) ||
		slices.ContainsFunc(strings.Fields(sku), func(word string) bool { return slices.Contains(totals, plain(word)) })
}

// findParents marks the rows that have as many units as their variants below them, such as TEE above TEE-S and TEE-M.
func findParents(rows []*Row) {
	for i, parent := range rows {
		n, units := 0, int64(0)
		for _, r := range rows[i+1:] {
			if rest, ok := strings.CutPrefix(r.SKU, parent.SKU); !ok || parent.SKU == "" || strings.IndexAny(rest, "-_./ ") != 0 {
				break
			}
			n, units = n+1, units+*r.Units
		}
		parent.sum = parent.sum || n > 1 && units > 0 && units == *parent.Units
	}
}

// findRuns marks the rows that add up all before them, or those since the last such row, or count them at the end, unless they look like goods.
func findRuns(rows []*Row) {
	var run, all, count int64
	n, shapes, fewest := 0, uint64(0), 0 // of the run
	for _, r := range rows {
		units, named, shape := *r.Units, calledSum(r.SKU), shapeOf(r.SKU)
		adds, counts := n > 0 && units == run || units == all && count > 0, units == count && count > 1 && r == rows[len(rows)-1] && strings.Contains(r.SKU, " ")
		worded := units > 0 && (!strings.ContainsAny(r.SKU, "0123456789") || strings.Contains(r.SKU, " "))
		strange, bare := worded && shapes&shape == 0, worded && r.filled < min(fewest, 4)
		unlike := (strange || bare) && (n > 1 || n == 0) || strange && bare // the same number as one other row says little
		if adds && (named || unlike) || counts && strange || r.sum {
			r.sum, run, n = true, 0, 0
		} else if !named {
			run, all, count, n = run+units, all+units, count+1, n+either(units == 0, 0, 1)
			shapes, fewest = shapes|shape, min(cmp.Or(fewest, r.filled), r.filled)
		}
	}
}

// shapeOf is a bit for the kinds of characters that a name has.
func shapeOf(name string) uint64 {
	shape := 0
	for bit, is := range []func(rune) bool{unicode.IsDigit, unicode.IsLower, unicode.IsUpper, unicode.IsSpace, func(r rune) bool { return r > unicode.MaxLatin1 }} {
		shape |= either(strings.ContainsFunc(name, is), 1<<bit, 0)
	}
	return 1 << shape
}

// findTotalPlaces marks the rows of a place that has, of each of its SKUs, as many as all other places.
func findTotalPlaces(rows []*Row) {
	all, n, may, isNot := make(map[string]int64), make(map[string]int), make(map[string]bool), make(map[string]bool)
	for _, r := range rows {
		all[r.SKU], n[r.SKU] = all[r.SKU]+*r.Units, n[r.SKU]+1
	}
	for _, r := range rows {
		may[r.place], isNot[r.place] = may[r.place] || n[r.SKU] > 2 && *r.Units > 0, isNot[r.place] || 2**r.Units != all[r.SKU]
	}
	for _, r := range rows {
		r.sum = may[r.place] && !isNot[r.place]
	}
}

// merge makes one row of those that a SKU has. If more than one has a number, it must be chosen how.
func (t *table) merge() error {
	same := make(map[string][]*Row, len(t.Rows))
	for _, r := range t.Rows {
		if r.SKU != "" && r.Skipped == "" {
			same[r.SKU] = append(same[r.SKU], r)
		}
	}
	options, asked := []option{{Value: "add"}, {Value: "first"}}, false
	for _, first := range t.Rows {
		all := same[first.SKU]
		if len(all) < 2 || all[0] != first {
			continue
		}
		numbered := slices.DeleteFunc(slices.Clone(all), func(r *Row) bool { return r.Units == nil })
		wrong, units := t.twice(numbered)
		if len(numbered) > 1 && options[0].Result == "" || wrong != "" && !asked { // the question shows a SKU that it is about
			options[0].Result, options[1].Result = fmt.Sprint(all[0].SKU, " has ", units), fmt.Sprint(all[0].SKU, " has ", *numbered[0].Units)
		}
		asked = asked || wrong != ""
		for _, r := range all {
			if wrong != "" {
				r.refuse(wrong)
			} else if r != all[0] {
				all[0].join(r, t.Chosen["rows"] == "first")
			}
		}
	}
	places, whole := slices.ContainsFunc(t.Rows, func(r *Row) bool { return r.place != "" }), t.Chosen["locations"] != "" && !asked
	if options[0].Result != "" {
		t.settle("rows", either(whole, "add", ""), either(whole, "the file includes all locations", "a SKU appears in more than one row"), options...)
	} else if places {
		t.settle("rows", either(whole, "add", ""), either(whole, "the file includes all locations", "a SKU may have stock at locations that are not in the file"),
			option{Value: "add", Result: "the file includes all locations"})
	}
	if places && t.Chosen["rows"]+t.Chosen["locations"] == "" {
		return errorf("lists stock by location (column %q). If it includes every location of its SKUs, the quantities can be added up: specify locations=all", t.column("place").name())
	}
	t.Rows = slices.DeleteFunc(t.Rows, func(r *Row) bool { return r.Lines == nil })
	return nil
}

// twice adds up the rows of a SKU, and says why they can't become one; "": they can. Places are added up only if none is there twice.
func (t *table) twice(rows []*Row) (wrong string, units int64) {
	var lines []string
	labels := make(map[string]bool)
	for _, r := range rows {
		lines, labels[strings.Join(r.labels, "\n")], units = append(lines, fmt.Sprint(r.Lines[0])), true, units+*r.Units
	}
	if len(rows) < 2 || t.Chosen["rows"] != "" || t.Chosen["locations"] != "" && len(labels) == len(rows) {
		return "", units
	}
	return "is " + quoted(rows[0].SKU) + " in more than one row (" + short(strings.Join(lines, ", "), 60) + "): specify rows=add or rows=first", units
}

// join takes another row of the SKU in. With first its numbers count only if the row has none.
func (r *Row) join(other *Row, first bool) {
	r.Lines, other.Lines, r.Name = append(r.Lines, other.Lines...), nil, cmp.Or(r.Name, other.Name)
	if first && r.Units != nil && other.Units != nil {
		return
	}
	if r.Counted != nil || other.Counted != nil { // where nobody counted, there is what there was
		r.Counted = sum(cmp.Or(r.Counted, r.was), cmp.Or(other.Counted, other.was))
	}
	if other.ExportedAt != r.ExportedAt {
		r.ExportedAt = 0
	}
	r.Units, r.Booked, r.was = sum(r.Units, other.Units), sum(r.Booked, other.Booked), sum(r.was, other.was)
	r.Errors, r.Exported, r.withheld = append(r.Errors, other.Errors...), r.Exported && other.Exported, cmp.Or(r.withheld, other.withheld)
	r.Time, r.Fields, r.metadata = cmp.Or(r.Time, other.Time), cmp.Or(r.Fields, other.Fields), cmp.Or(r.metadata, other.metadata)
	if cmp.Or(other.Time, r.Time) != r.Time || cmp.Or(other.Fields, r.Fields) != r.Fields || cmp.Or(other.metadata, r.metadata) != r.metadata {
		r.refuse("is " + quoted(r.SKU) + ", whose rows have different policy fields, metadata, or count times: use the same values in every row")
	}
}
