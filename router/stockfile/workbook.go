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
	"time"

	"github.com/xuri/excelize/v2"
)

// maxUnpacked limits what a workbook in a request may take when it is unpacked: a few times the size of the largest table.
const maxUnpacked = 256 << 20

// uncalculated stands in a cell whose formula has no stored value.
const uncalculated = "#UNCALCULATED"

var (
	formula      = regexp.MustCompile(`(<c(?: r="\w+")?)([^>]*[^>/])?>\s*<f(?:\s[^>]*)?(?:/>|>[^<]*</f>)\s*(<v\s*/>|<v>0?</v>)?\s*</c>`)
	hiddenColumn = regexp.MustCompile(`<col [^>]*hidden="(1|true)"`)
	explains     = regexp.MustCompile(`(?i)instruction|how ?to|guide|example|sample|read ?me|help|anleitung|beispiel`)
	noUnits      = regexp.MustCompile(`[%\p{Sc}]`) // a share or a price
	noDigits     = regexp.MustCompile(`\D`)
)

// workbook is a file of a spreadsheet.
type workbook struct {
	*excelize.File
	from1904      bool // it counts days from then
	hides, merges bool // it has hidden columns, merged cells: the library needs a whole sheet in memory for these
	err           error
}

// readWorkbook reads the first visible sheet that has SKUs with units; those that explain come last. It asks if another one has as
// many, or some of the same.
func (t *table) readWorkbook(in io.Reader) error {
	limit := either[int64](t.Large, 64*maxUnpacked, maxUnpacked)
	file, err := excelize.OpenReader(in, excelize.Options{UnzipSizeLimit: limit, UnzipXMLSizeLimit: limit})
	if err != nil || len(file.GetSheetList()) == 0 {
		return errorf("cannot be read as a workbook: extract it if it is an archive, or save it from a spreadsheet application as .xlsx or .csv")
	}
	defer func() { _ = file.Close() }() // it has no files
	book, names, sheet, asked := prepared(file), file.GetSheetList(), "", false
	slices.SortStableFunc(names, func(a, b string) int { return len(explains.FindString(a)) - len(explains.FindString(b)) })
	var options []option
	var most map[string]bool
	for _, name := range names {
		visible, _ := book.GetSheetVisible(name) // it exists
		if name != t.Chosen["sheet"] && (!visible || t.Chosen["sheet"] != "" || len(most) > 0 && explains.MatchString(name)) {
			options = append(options, option{Value: name, Result: either(visible, "", "hidden")})
			continue
		}
		s := &table{Options: t.Options}
		wrong, goods := s.load(book.rows(name, s), book.rows(name, s)), s.goods()
		options = append(options, option{Value: name, Result: "SKUs with a quantity: " + strconv.Itoa(len(goods))})
		for sku := range goods {
			asked = asked || most[sku]
		}
		if len(most) > 0 && len(goods) >= len(most) || len(goods) > 0 && explains.MatchString(name) && len(t.columns) > 0 {
			asked = true
		}
		if sheet == "" || len(goods) > len(most) || len(most) == 0 && len(s.Rows) > len(t.Rows) {
			*t, sheet, most, err = *s, name, goods, wrong
		}
	}
	t.Sheets = slices.DeleteFunc(names, func(name string) bool { return name == sheet })
	t.settle("sheet", either(asked, "", sheet), either(asked, "more than one sheet contains stock data", "this is the visible sheet with the most SKUs"), options...)
	if book.err != nil {
		return errorf("cannot be read: %v", book.err)
	} else if asked || sheet == "" {
		return errorf("has %s: %s", either(asked, "more than one sheet with stock data", "no visible sheet, or no sheet with the given name"), choose("sheet", options))
	}
	return err
}

// goods are the SKUs of a sheet that have a number of units.
func (t *table) goods() map[string]bool {
	all, sku, units := make(map[string]bool), t.column("sku"), t.unitsAt()
	for i := 0; i < len(t.Rows) && units >= 0; i++ {
		if cell := t.columns[units].cells[i]; isFigure(cell) || cell == uncalculated {
			all[sku.cells[i]] = true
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
		book.merges = book.merges || bytes.Contains(xml, []byte("<mergeCell "))
		book.hides = book.hides || hiddenColumn.Match(xml)
		if !bytes.Contains(xml, []byte("</f>")) {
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
	return func(yield func(*Row, []string) bool) {
		values, err := b.Rows(sheet)
		looks, failed := b.Rows(sheet)
		if b.err = errors.Join(b.err, err, failed); b.err != nil {
			return
		}
		defer func() { b.err = errors.Join(b.err, values.Error(), values.Close(), looks.Close()) }()
		spans, above := b.spans(sheet, t), []string(nil)
		for line := 1; values.Next() && looks.Next(); line++ {
			r := &Row{Lines: []int{line}, labels: either(values.GetRowOpts().Hidden, []string{"hidden"}, nil)}
			cells, err := values.Columns(excelize.Options{RawCellValue: true})
			texts, failed := looks.Columns()
			for i, stored := range cells {
				cells[i] = cellAt(texts, i)
				switch {
				case t.columns == nil && b.hides && cells[i] != "":
					letters, _ := excelize.ColumnNumberToName(i + 1)
					visible, _ := b.GetColVisible(sheet, letters)
					cells[i] += either(visible, "", " (hidden)") // so its heading means nothing, unless it is chosen
				case i >= len(t.columns) || !t.columns[i].meant():
				case t.columns[i].Field == "sku" && isDate(cells[i], stored):
					r.Errors = append(r.Errors, t.fault(t.columns[i], "is "+quoted(cells[i])+", "+becameDate))
				default:
					cells[i] = b.cell(cells[i], stored, kinds[t.columns[i].Field])
				}
			}
			for _, at := range spans[line] {
				cells = append(cells, make([]string, max(0, at+1-len(cells)))...)
				cells[at] = cellAt(above, at)
			}
			above = cells
			if b.err = errors.Join(b.err, err, failed); b.err != nil || !yield(r, cells) {
				return
			}
		}
	}
}

// spans gives, by line, the cells that are merged with the one above. They say the same, but units are there only once.
func (b *workbook) spans(sheet string, t *table) map[int][]int {
	if !b.merges || t.columns == nil {
		return nil
	}
	all := make(map[int][]int)
	merged, _ := b.GetMergeCells(sheet, true) // an error comes again
	for _, span := range merged {
		column, from, _ := excelize.CellNameToCoordinates(span.GetStartAxis())
		_, to, _ := excelize.CellNameToCoordinates(span.GetEndAxis())
		if at := column - 1; from > t.heading && at >= 0 && at < len(t.columns) && t.columns[at].meant() && t.columns[at].apiName() != "on_hand" {
			for line := from + 1; line <= min(to, from+MaxRows); line++ {
				all[line] = append(all[line], at)
			}
		}
	}
	return all
}

// cell gives a name as it is shown, and a number or a time as it is stored.
func (b *workbook) cell(shown, stored string, k kind) string {
	days, err := strconv.ParseFloat(stored, 64)
	number, name := exact(stored), k == isText || k == isLabel
	switch {
	case k == isTime && serial.MatchString(stored) || !name && isDate(shown, stored):
		return strings.TrimSuffix(dateOf(days, b.from1904).Format(time.DateTime), either(strings.Contains(shown, ":"), "", " 00:00:00"))
	case err != nil || shown == stored: // such as a text, which may have any mark
		return stored
	case shown == "TRUE" || shown == "FALSE" || k == isUnits && noUnits.MatchString(shown):
		return shown
	case !name:
		return unambiguous(stored)
	case shown == "" || exponent.MatchString(shown) || isFigure(shown) && shown[0] != '0' && strings.Contains(noDigits.ReplaceAllString(shown, ""), number):
		return number
	}
	return shown
}

// isDate reports whether a number is shown without its digits, as a day is.
func isDate(shown, stored string) bool {
	days, _ := strconv.ParseFloat(stored, 64)
	whole, _, _ := strings.Cut(exact(stored), ".")
	return days > 366 && shown != "" && shown != stored && !exponent.MatchString(shown) && !strings.Contains(noDigits.ReplaceAllString(shown, ""), whole)
}
