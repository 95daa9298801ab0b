package stockfile

import (
	"cmp"
	"encoding/csv"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"stockade/router/api"
)

// Which rows are goods: not those that can't be sold, not sums of others, and one for each SKU.

const theSum = "the sum of the others"

// skip leaves out the rows whose place or condition is no stock, and those that a workbook hides.
func (t *table) skip(rows []Row) {
	const most = 100
	chosen, _ := csv.NewReader(strings.NewReader(strings.ToLower(t.Chosen["skip"]))).Read()
	p := api.ImportPart{Parameter: "skip", Reason: "rows of places and conditions that are no stock are left out"}
	units, out, listed := make(map[string]int64), make(map[string]bool), []string{}
	for i := range rows {
		for _, label := range rows[i].from.labels {
			if _, known := units[label]; !known {
				usual := label == "hidden" || unsellable(label) || slices.Contains(totals, plain(label))
				out[label] = usual && !slices.Contains(chosen, "none") || slices.ContainsFunc(chosen, func(s string) bool { return trim(s) == strings.ToLower(label) })
				if len(p.Options) < most {
					p.Options = append(p.Options, option(label, ""))
				}
			}
			if units[label] += *cmp.Or(rows[i].Units, new(int64)); out[label] {
				rows[i].Skipped = either(slices.Contains(totals, plain(label)), theSum, "marked as "+quoted(label))
			}
		}
	}
	for i, o := range p.Options {
		if p.Options[i].Result = strconv.FormatInt(units[o.Value], 10) + " in all"; out[o.Value] {
			listed = append(listed, either(strings.ContainsAny(o.Value, `,"`), `"`+strings.ReplaceAll(o.Value, `"`, `""`)+`"`, o.Value))
		}
	}
	if p.Value = cmp.Or(strings.Join(listed, ","), "none"); p.Options != nil {
		t.Reading.Parts = append(t.Reading.Parts, p)
	}
}

// findSums leaves out the rows that are called a sum and are one. It asks about those of which only one of the two is true, if they
// don't look like the goods beside them.
func (t *table) findSums(rows []Row) {
	if t.typed || len(rows) < 2 {
		return
	}
	sums := t.sumPlaces(rows)
	findRuns(rows, slices.All(rows), sums)
	findRuns(rows, slices.Backward(rows), sums)
	p := api.ImportPart{Parameter: "sums", Reason: "a row may add others up", Asked: true}
	for i := range rows {
		r := &rows[i]
		switch named := calledSum(r.SKU); {
		case r.Units == nil || r.Skipped != "" || !sums[i] && (!named || r.SKU == ""):
		case sums[i] && named:
			r.Skipped = theSum
		case t.own:
		default:
			if p.Options == nil {
				p.Options = []api.ImportOption{option("skip", r.SKU+" is left out"), option("goods", r.SKU+" has "+strconv.FormatInt(*r.Units, 10))}
				p = t.settle(p)
			}
			if p.Asked {
				r.refuse("is " + quoted(r.SKU) + ", whose row may be a sum of others: choose with sums=skip or sums=goods")
			} else if p.Value == "skip" {
				r.Skipped = theSum
			}
		}
	}
}

// calledSum reports whether a row has no SKU, a word for sums in it, or that of another result instead.
func calledSum(sku string) bool {
	return sku == "" || slices.Contains(averages, plain(sku)) ||
		slices.ContainsFunc(strings.Fields(sku), func(word string) bool { return slices.Contains(totals, plain(word)) })
}

// findRuns marks the rows that have as many units as all before them, or as those since the last such row.
func findRuns(rows []Row, order func(func(int, Row) bool), sums map[int]bool) {
	var run, all int64
	n, shapes, fewest := 0, uint64(0), 0 // of the run
	for i := range order {
		r := &rows[i]
		if r.Units == nil || r.Skipped == theSum {
			continue
		}
		named, shape := calledSum(r.SKU), shapeOf(r.SKU)
		worded := !strings.ContainsAny(r.SKU, "0123456789") || strings.Contains(r.SKU, " ")
		unlike := worded && *r.Units > 0 && (n > 1 || n == 0 && *r.Units == all) && (shapes&shape == 0 || r.from.filled < min(fewest, 4))
		if (n > 0 && *r.Units == run || *r.Units == all && shapes != 0) && (named || unlike) || sums[i] {
			sums[i], run, n = true, 0, 0
		} else if !named {
			run, all, n, shapes, fewest = run+*r.Units, all+*r.Units, n+either(*r.Units == 0, 0, 1), shapes|shape, min(cmp.Or(fewest, r.from.filled), r.from.filled)
		}
	}
}

// shapeOf is a bit for the kinds of characters that a name has.
func shapeOf(name string) uint64 {
	shape := 0
	for bit, is := range []func(rune) bool{unicode.IsDigit, unicode.IsLower, unicode.IsUpper, unicode.IsSpace, func(r rune) bool { return r > unicode.MaxLatin1 }} {
		if strings.ContainsFunc(name, is) {
			shape |= 1 << bit
		}
	}
	return 1 << shape
}

// sumPlaces marks the rows of a place that has, of each of its SKUs, as many as all other places.
func (t *table) sumPlaces(rows []Row) map[int]bool {
	sums, place := make(map[int]bool), t.column(fieldPlace)
	all, n, is := make(map[string]int64), make(map[string]int), make(map[string]int) // is, by place: 1 it may be a sum, -1 it is none
	for pass := 0; pass < 3 && place != nil; pass++ {
		for i := range rows {
			switch r, name := &rows[i], place.cells[i]; {
			case r.Units == nil || r.Skipped == theSum:
			case pass == 0:
				all[r.SKU], n[r.SKU] = all[r.SKU]+*r.Units, n[r.SKU]+1
			case pass == 1 && 2**r.Units != all[r.SKU]:
				is[name] = -1
			case pass == 1 && n[r.SKU] > 2 && *r.Units > 0:
				is[name] = cmp.Or(is[name], 1)
			case pass == 2 && is[name] == 1:
				sums[i] = true
			}
		}
	}
	return sums
}

// merge makes one row of those that a SKU has. If more than one has a number, it must be chosen how.
func (t *table) merge(rows []Row) ([]Row, error) {
	p := api.ImportPart{Parameter: "rows", Reason: "a SKU has several rows", Asked: true, Options: []api.ImportOption{option("add", ""), option("first", "")}}
	if t.Chosen["locations"] != "" {
		p.Value, p.Reason, p.Asked = "add", "the file has all places", false
	}
	how, same, several := cmp.Or(t.Chosen["rows"], p.Value), make(map[string][]*Row, len(rows)), false
	for i := range rows {
		if r := &rows[i]; r.SKU != "" && r.Skipped == "" {
			same[r.SKU] = append(same[r.SKU], r)
		}
	}
	for i := range rows {
		all := same[rows[i].SKU]
		if len(all) < 2 || all[0] != &rows[i] {
			continue
		}
		numbered := slices.DeleteFunc(slices.Clone(all), func(r *Row) bool { return r.Units == nil })
		wrong := twice(numbered, how, t.Chosen["rows"] != "")
		if len(numbered) > 1 && !several || wrong != "" && !p.Asked { // the question shows a SKU that it is about
			several, p.Options = true, results(numbered)
		}
		if wrong != "" {
			p.Value, p.Reason, p.Asked = "", "a SKU has several rows", true
		}
		for _, r := range all {
			if wrong != "" {
				r.refuse(wrong)
			} else if r != all[0] {
				all[0].join(r, how == "first")
			}
		}
	}
	place := t.column(fieldPlace)
	places := place != nil && place.some(func(string) bool { return true })
	if several || places {
		t.settle(p)
	}
	if places && how == "" {
		return nil, errorf("has a row for each place (column %q). If it has all places of its SKUs they can be added up: choose with locations=all", place.name())
	}
	return slices.DeleteFunc(rows, func(r Row) bool { return r.Lines == nil }), nil
}

// results are what can become of the rows of a SKU.
func results(rows []*Row) []api.ImportOption {
	all := int64(0)
	for _, r := range rows {
		all += *r.Units
	}
	return []api.ImportOption{option("add", rows[0].SKU+" has "+strconv.FormatInt(all, 10)), option("first", rows[0].SKU+" has "+strconv.FormatInt(*rows[0].Units, 10))}
}

// twice says why the rows of a SKU can't become one; "": they can. Places are added up only if none is there twice.
func twice(rows []*Row, how string, chosen bool) string {
	var lines []string
	labels := make(map[string]bool)
	for _, r := range rows {
		lines, labels[strings.Join(r.from.labels, "\n")] = append(lines, strconv.Itoa(r.Lines[0])), true
	}
	if len(rows) < 2 || chosen || how != "" && len(labels) == len(rows) {
		return ""
	}
	return "is " + quoted(rows[0].SKU) + " in several rows (" + short(strings.Join(lines, ", "), 60) + "): choose with rows=add or rows=first"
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
	r.Units, r.Booked, r.was = sum(r.Units, other.Units), sum(r.Booked, other.Booked), sum(r.was, other.was)
	r.Errors, r.Exported, r.withheld = append(r.Errors, other.Errors...), r.Exported && other.Exported, cmp.Or(r.withheld, other.withheld)
	if r.Time = cmp.Or(r.Time, other.Time); other.Time != 0 && r.Time != other.Time {
		r.refuse("is " + quoted(r.SKU) + ", which was counted at another time in one row than in another: give all its rows the same time")
	}
	r.Fields, r.metadata = cmp.Or(r.Fields, other.Fields), cmp.Or(r.metadata, other.metadata)
	if cmp.Or(other.Fields, r.Fields) != r.Fields || cmp.Or(other.metadata, r.metadata) != r.metadata {
		r.refuse("is " + quoted(r.SKU) + ", which has other settings in one row than in another: make them the same")
	}
}
