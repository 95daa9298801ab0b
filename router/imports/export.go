package imports

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"

	"stockade/router/api"
	"stockade/router/httpapi/xlsx"
	"stockade/router/policy"
	"stockade/router/stockfile"
)

// columnOrder lists an export's columns. Append a new one, because programs may read them by position. An import
// compares available and on_hand with their exported_ copies to find out whether someone has edited them.
var columnOrder = strings.Fields(`
	sku available on_hand booked safety_stock backorder_limit low_at max_per_reservation max_per_buyer
	default_ttl_seconds max_ttl_seconds late_confirm sale_starts_at sale_ends_at watch require_token buyer_required
	components metadata expected_at limit_group max_hold_seconds name exported_at tracked exported_available
	exported_on_hand draw_seconds exported_policy`)

// ExportColumns describes the columns of an export. An import can read all of them.
var ExportColumns = func() (columns []xlsx.Column) {
	const timeWidth = 29
	textWidths := map[string]int{"sku": 24, "components": 24, "metadata": 40, "name": 40, "exported_at": timeWidth, "tracked": 0}
	for _, f := range policy.Fields {
		if f.Kind == policy.Time {
			textWidths[f.Name] = timeWidth
		} else if !f.Kind.IsNumber() {
			textWidths[f.Name] = 0
		}
	}
	textWidths[stockfile.ExportedPolicyField] = 0
	for _, heading := range columnOrder {
		width, isText := textWidths[heading]
		isMuted := strings.HasPrefix(heading, "exported_") || slices.Contains([]string{"available", "booked", "tracked"}, heading)
		columns = append(columns, xlsx.Column{Heading: heading, Width: width, IsText: isText, IsMuted: isMuted})
	}
	return columns
}()

// ExportHeadings returns the first row of a CSV export. It starts with a byte order mark, so that spreadsheet
// applications recognize UTF-8.
func ExportHeadings() []string {
	row := make([]string, len(ExportColumns))
	for i, column := range ExportColumns {
		row[i] = column.Heading
	}
	row[0] = "\uFEFF" + row[0]
	return row
}

// ExportRow returns the cells of a SKU in a CSV export.
func ExportRow(s *api.SKU, exportedAt api.Time, zone *time.Location) []string {
	row := make([]string, len(ExportColumns))
	for i, value := range ExportValues(s, exportedAt, zone) {
		row[i] = fmt.Sprint(value)
		switch ExportColumns[i].Heading {
		case "sku", "limit_group", "name":
			row[i] = protectFromSpreadsheet(row[i])
		}
	}
	return row
}

// ExportValues returns a SKU's value for each of ExportColumns, as a string or an int64. Times are strings, because
// a spreadsheet's dates have no time zone.
func ExportValues(s *api.SKU, exportedAt api.Time, zone *time.Location) []any {
	timestamp := func(at api.Time) string {
		if at == 0 {
			return ""
		}
		local := at.Time().In(zone)
		if local.Year() > 9999 { // An import could not read that year.
			return at.String()
		}
		return local.Format("2006-01-02T15:04:05.000Z07:00")
	}
	// Units that can only be backordered must not become the initial stock of a SKU that is created from the export.
	inStock := max(0, s.Available-s.BackorderLimit-s.Short)
	components := ""
	if len(s.Components) > 0 {
		text, _ := json.Marshal(s.Components)
		components = string(text)
		inStock = 0 // A bundle has no stock of its own.
	}
	if !api.IsTracked(s.Tracked) {
		inStock = 0
	}
	values := map[string]any{
		"sku": s.SKU, "name": api.NameIn(s.Metadata), "metadata": string(s.Metadata), "components": components,
		"available": inStock, "on_hand": s.OnHand, "booked": s.Booked, "tracked": api.IsTracked(s.Tracked),
		"exported_at": exportedAt, "exported_available": inStock, "exported_on_hand": s.OnHand,
	}
	settings := api.PatchSKURequest{SafetyStock: s.SafetyStock, PolicyRequest: api.PolicyRequest(s.Policy)}
	settings.Components = s.Components
	settings.Metadata = s.Metadata
	settings.Tracked = s.Tracked
	values[stockfile.ExportedPolicyField] = stockfile.FormatExportedPolicy(s.SKU, &settings)
	for _, f := range policy.Fields {
		values[f.Name] = f.In(&settings).Interface()
	}
	row := make([]any, len(ExportColumns))
	for i, column := range ExportColumns {
		switch value := values[column.Heading].(type) {
		case int64:
			row[i] = value
		case api.Time:
			row[i] = timestamp(value)
		default:
			row[i] = fmt.Sprint(value)
		}
	}
	return row
}

// convertiblePattern matches the text that a spreadsheet might convert, in some language.
var convertiblePattern = regexp.MustCompile(strings.Join([]string{
	`^\PL`, // A formula or a number, such as .50, (10) or $5. A formula can also follow white space.
	`^\pL{3,12}[-./, ]*\d{1,4}(?:[-./,: ]+\d{1,4})*(?: ?(?i:am|pm))?$`, // A date such as MAR-1 or JAN-01-23, or an amount such as USD 5.
	`^(?i:true|false|wahr|falsch|vrai|faux|verdadero|verdadeiro|falso|vero|waar|onwaar)$`,
}, "|"))

// protectFromSpreadsheet returns a cell that a spreadsheet application displays unchanged. It wraps text in ="…" if
// the application might otherwise treat it as a formula, a date, a number or a truth value.
func protectFromSpreadsheet(text string) string {
	if convertiblePattern.MatchString(text) {
		return `="` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

// WriteTemplate writes an empty Excel workbook for an import, with column headings in plain words. Its
// cell formats prevent the spreadsheet application from converting a SKU into a number or a date.
func WriteTemplate(w io.Writer) error {
	const (
		sheet      = "Sheet1"
		textFormat = 49 // This is the ID of Excel's built-in text format.
	)
	book := excelize.NewFile()
	var errs []error
	style := func(s excelize.Style) int {
		id, err := book.NewStyle(&s)
		errs = append(errs, err)
		return id
	}
	textStyle := style(excelize.Style{NumFmt: textFormat})
	timeStyle := style(excelize.Style{CustomNumFmt: new("yyyy-mm-dd hh:mm")})
	boldStyle := style(excelize.Style{Font: &excelize.Font{Bold: true}})
	headings := []string{"SKU", "Name", "On hand"}
	for _, name := range []string{"max_per_buyer", "max_per_reservation", "safety_stock", "sale_starts_at", "sale_ends_at", "draw_seconds"} {
		field := policy.ByName[name]
		headings = append(headings, field.InputLabel())
	}
	errs = append(errs,
		book.SetColStyle(sheet, "A:B", textStyle),
		book.SetColStyle(sheet, "G:H", timeStyle),
		book.SetColWidth(sheet, "A", "I", 22),
		book.SetSheetRow(sheet, "A1", &headings),
		book.SetRowStyle(sheet, 1, 1, boldStyle),
		book.Write(w),
	)
	return errors.Join(errs...)
}
