package stockfile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"

	"stockade/router/api"
)

// maxUnpacked limits what a workbook in a request may take when it is unpacked: a few times the size of the largest table.
const maxUnpacked = 256 << 20

// uncalculated stands in a cell whose formula has no stored value.
const uncalculated = "#UNCALCULATED"

var (
	formula      = regexp.MustCompile(`(<c(?: r="\w+")?)([^>]*[^>/])?>\s*<f(?:\s[^>]*)?(?:/>|>[^<]*</f>)\s*(<v\s*/>|<v>0?</v>)?\s*</c>`)
	hiddenColumn = regexp.MustCompile(`<col [^>]*hidden="(1|true)"`)
	explains     = regexp.MustCompile(`(?i)instruction|how ?to|guide|example|sample|read ?me|help|anleitung|beispiel`)
	noDigits     = regexp.MustCompile(`\D`)
)

// workbook is a file of a spreadsheet.
type workbook struct {
	*excelize.File
	from1904, hides, merges bool // it counts days from then; it has hidden columns, merged cells
	err                     error
}

// readWorkbook reads the first visible sheet that has SKUs with units; those that explain come last. It asks if another one has as
// many, or some of the same.
func (t *table) readWorkbook(in io.Reader) error {
	limit := either[int64](t.Large, 64*maxUnpacked, maxUnpacked)
	file, err := excelize.OpenReader(in, excelize.Options{UnzipSizeLimit: limit, UnzipXMLSizeLimit: limit})
	if err != nil || len(file.GetSheetList()) == 0 {
		return errorf("can't be read as a workbook: unpack it, or open it in a spreadsheet and save it as .xlsx or .csv")
	}
	defer func() { _ = file.Close() }() // it has no files
	book, names := prepared(file), file.GetSheetList()
	p, best := api.ImportPart{Parameter: "sheet", Reason: "it is the first visible one with SKUs, and has most"}, &table{Options: t.Options}
	var most map[string]bool
	for _, name := range slices.SortedStableFunc(slices.Values(names), func(a, b string) int { return len(explains.FindString(a)) - len(explains.FindString(b)) }) {
		visible, _ := book.GetSheetVisible(name) // it exists
		p.Options = append(p.Options, option(name, either(visible, "", "hidden")))
		if name != t.Chosen["sheet"] && (!visible || t.Chosen["sheet"] != "" || len(most) > 0 && explains.MatchString(name)) {
			continue
		}
		s := &table{Options: t.Options, bytes: evidence{known: true}}
		wrong := s.findHeadings(s.head(book.rows(name, s)))
		if wrong == nil {
			wrong = s.addAll(book.rows(name, s))
		}
		goods := s.goods()
		p.Options[len(p.Options)-1].Result = strconv.Itoa(len(goods)) + " SKUs with units"
		for sku := range goods {
			p.Asked = p.Asked || most[sku] || len(most) > 0 && len(goods) >= len(most) || explains.MatchString(name) && best.columns != nil
		}
		if p.Value == "" || len(goods) > len(most) || len(most) == 0 && len(s.records) > len(best.records) {
			p.Value, best, most, err = name, s, goods, wrong
		}
	}
	*t, p.Reason = *best, either(p.Asked, "several sheets may be meant", p.Reason)
	t.Sheets = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == p.Value })
	switch t.settle(p); {
	case book.err != nil:
		return errorf("can't be read: %v", book.err)
	case p.Asked:
		return errorf("has several sheets that may be meant: choose with sheet=%s", strings.Join(names, " or sheet="))
	case p.Value == "":
		return errorf("has no such sheet, or none that is visible and has goods: choose with sheet=%s", strings.Join(names, " or sheet="))
	}
	return err
}

// goods are the SKUs of a sheet that have a number of units.
func (t *table) goods() map[string]bool {
	all, units := make(map[string]bool), slices.IndexFunc(t.columns, (*column).units)
	for i := 0; i < len(t.records) && units >= 0; i++ {
		if cell := t.columns[units].cells[i]; isFigure(cell) || cell == uncalculated {
			all[t.column(fieldSKU).cells[i]] = true
		}
	}
	return all
}

// prepared marks the formulas that no spreadsheet has calculated: the library would give them as empty, or as the 0 that some
// programs write beside the wish to calculate everything.
func prepared(file *excelize.File) *workbook {
	props, _ := file.GetWorkbookProps() // without them the defaults hold
	calc, _ := file.GetCalcProps()
	book, stale := &workbook{File: file, from1904: *cmp.Or(props.Date1904, new(false))}, *cmp.Or(calc.FullCalcOnLoad, new(false))
	for path, content := range file.Pkg.Range {
		xml, _ := content.([]byte)
		if name, _ := path.(string); !strings.Contains(name, "worksheets/") {
			continue
		}
		book.merges = book.merges || bytes.Contains(xml, []byte("<mergeCell "))
		if book.hides = book.hides || hiddenColumn.Match(xml[:min(len(xml), 1<<16)]); !bytes.Contains(xml, []byte("</f>")) {
			continue
		}
		file.Pkg.Store(path, formula.ReplaceAllFunc(xml, func(cell []byte) []byte {
			m := formula.FindSubmatch(cell)
			if zero := bytes.Contains(m[3], []byte("0")); zero && !stale || !zero && m[3] != nil && bytes.Contains(m[2], []byte(`t="str"`)) {
				return cell
			}
			return []byte(string(m[1]) + ` t="e"><v>` + uncalculated + `</v></c>`)
		}))
	}
	return book
}

// rows reads a sheet twice at the same time: as it is stored, for numbers are exact there, and as it is shown.
func (b *workbook) rows(sheet string, t *table) source {
	return func(yield func(record, []string) bool) {
		values, err := b.Rows(sheet)
		looks, failed := b.Rows(sheet)
		if b.err = errors.Join(b.err, err, failed); b.err != nil {
			return
		}
		defer func() { b.err = errors.Join(b.err, values.Error(), values.Close(), looks.Close()) }()
		hidden, merged := make(map[int]bool), b.merged(sheet, t)
		for line := 1; values.Next() && looks.Next(); line++ {
			r := record{line: line, labels: either(values.GetRowOpts().Hidden, []string{"hidden"}, nil)}
			cells, err := values.Columns(excelize.Options{RawCellValue: true})
			texts, failed := looks.Columns()
			for i := range cells {
				text := cellAt(texts, i)
				if _, known := hidden[i]; !known && b.hides && len(t.all) == 0 {
					letters, _ := excelize.ColumnNumberToName(i + 1)
					visible, err := b.GetColVisible(sheet, letters)
					hidden[i] = err == nil && !visible
				}
				if cells[i] = b.cell(text, cells[i]); hidden[i] && text != "" { // so its heading means nothing, unless it is chosen
					cells[i] = text + " (hidden)"
				}
			}
			if sku, ok := merged[line]; ok && t.column(fieldSKU).at < len(cells) {
				cells[t.column(fieldSKU).at] = sku
			}
			if b.err = errors.Join(b.err, err, failed); b.err != nil || !yield(r, cells) {
				return
			}
		}
	}
}

// merged gives, by line, the SKUs whose cells span several rows.
func (b *workbook) merged(sheet string, t *table) map[int]string {
	all, sku := make(map[int]string), t.column(fieldSKU)
	if !b.merges || sku == nil {
		return nil
	}
	spans, _ := b.GetMergeCells(sheet) // an error comes again
	for _, span := range spans {
		column, from, _ := excelize.CellNameToCoordinates(span.GetStartAxis())
		_, to, _ := excelize.CellNameToCoordinates(span.GetEndAxis())
		for line := from + 1; line <= min(to, from+mostColumns) && column-1 == sku.at; line++ {
			all[line] = span.GetCellValue()
		}
	}
	return all
}

// cell gives the text of a cell, and with a number or a date also what is stored.
func (b *workbook) cell(text, value string) string {
	days, err := strconv.ParseFloat(value, 64)
	number := exact(value)
	whole, _, _ := strings.Cut(number, ".")
	switch {
	case err != nil || text == value: // such as a text, which may have any mark
		return value
	case text == "TRUE" || text == "FALSE":
		return text
	case text == "" || exponent.MatchString(text) || isFigure(text) && text[0] != '0' && whole == number && strings.Contains(noDigits.ReplaceAllString(text, ""), whole):
		return number + stored + number
	case days > 366 && !strings.Contains(noDigits.ReplaceAllString(text, ""), whole):
		return text + stored + dateOf(days, b.from1904, strings.Contains(text, ":"))
	}
	return text + stored + number
}
