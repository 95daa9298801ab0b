package imports

import (
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"

	"stockade/router/api"
)

// exportColumns lists the columns of an export, in order. An import can read all of them.
var exportColumns = []string{
	"sku", "available", "on_hand", "booked", "safety_stock", "backorder_limit", "low_at", "max_per_reservation", "max_per_buyer", "default_ttl_seconds", "max_ttl_seconds",
	"late_confirm", "sale_starts_at", "sale_ends_at", "watch", "require_token", "buyer_required", "components", "metadata", "expected_at", "limit_group", "max_hold_seconds", "name",
	"exported_at", "tracked",
}

// ExportHeadings returns the first row of an export. It starts with a byte order mark, so that spreadsheet
// applications recognize UTF-8.
func ExportHeadings() []string {
	row := append([]string{}, exportColumns...)
	row[0] = "\uFEFF" + row[0]
	return row
}

// ExportRow returns the cells of a SKU in an export. The exported_at cell is empty if exportedAt is zero.
func ExportRow(s *api.SKU, exportedAt api.Time, zone *time.Location) []string {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	timestamp := func(at api.Time) string {
		if at == 0 {
			return ""
		}
		return at.Time().In(zone).Format("2006-01-02T15:04:05.000Z07:00")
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
	return []string{
		protectFromSpreadsheet(s.SKU),
		number(inStock),
		number(s.OnHand),
		number(s.Booked),
		number(s.SafetyStock),
		number(s.BackorderLimit),
		number(s.LowAt),
		number(s.MaxPerReservation),
		number(s.MaxPerBuyer),
		number(s.DefaultTTLSeconds),
		number(s.MaxTTLSeconds),
		string(s.LateConfirm),
		timestamp(s.SaleStartsAt),
		timestamp(s.SaleEndsAt),
		strconv.FormatBool(s.Watch),
		strconv.FormatBool(s.RequireToken),
		strconv.FormatBool(s.BuyerRequired),
		components,
		string(s.Metadata),
		timestamp(s.ExpectedAt),
		protectFromSpreadsheet(s.LimitGroup),
		number(s.MaxHoldSeconds),
		protectFromSpreadsheet(api.NameIn(s.Metadata)),
		timestamp(exportedAt),
		strconv.FormatBool(api.IsTracked(s.Tracked)),
	}
}

// dateLikePattern matches names that a spreadsheet might read as a date in some language, such as MAR-1.
var dateLikePattern = regexp.MustCompile(`^\pL{3,9}[-. /]?\d{1,4}$`)

// protectFromSpreadsheet returns a cell that a spreadsheet application displays unchanged. It wraps text in ="…" if
// the application might otherwise treat it as a formula, a date or a number.
func protectFromSpreadsheet(text string) string {
	if strings.ContainsAny(text[:min(1, len(text))], "=+-@'0123456789") || dateLikePattern.MatchString(text) {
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
	headings := []string{"SKU", "Name", "On hand", "Units per buyer", "Units per reservation", "Kept back", "Opens", "Ends"}
	errs = append(errs,
		book.SetColStyle(sheet, "A:B", textStyle),
		book.SetColStyle(sheet, "G:H", timeStyle),
		book.SetColWidth(sheet, "A", "H", 22),
		book.SetSheetRow(sheet, "A1", &headings),
		book.SetRowStyle(sheet, 1, 1, boldStyle),
		book.Write(w),
	)
	return errors.Join(errs...)
}
