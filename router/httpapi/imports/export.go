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

// exportColumns are the fields of an export, in their order. An import reads them all.
var exportColumns = []string{
	"sku", "available", "on_hand", "booked", "safety_stock", "backorder_limit", "low_at", "max_per_reservation", "max_per_buyer", "default_ttl_seconds", "max_ttl_seconds",
	"late_confirm", "sale_starts_at", "sale_ends_at", "watch", "require_token", "buyer_required", "components", "metadata", "expected_at", "limit_group", "max_hold_seconds", "name",
	"exported_at",
}

// Headings is the first row of an export. By its byte-order mark spreadsheets know UTF-8.
func Headings() []string {
	row := append([]string{}, exportColumns...)
	row[0] = "\uFEFF" + row[0]
	return row
}

// Cells is the row of a SKU in an export. The exported_at cell is empty if exportedAt is zero.
func Cells(s *api.SKU, exportedAt api.Time, zone *time.Location) []string {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	timestamp := func(at api.Time) string {
		if at == 0 {
			return ""
		}
		return at.Time().In(zone).Format("2006-01-02T15:04:05.000Z07:00")
	}
	inStock, components := max(0, s.Available-s.BackorderLimit-s.Short), "" // what may be sold ahead is no stock to begin with
	if len(s.Components) > 0 {                                              // then it has no stock of its own
		text, _ := json.Marshal(s.Components)
		inStock, components = 0, string(text)
	}
	return []string{
		protectFromSpreadsheet(s.SKU), number(inStock), number(s.OnHand), number(s.Booked), number(s.SafetyStock), number(s.BackorderLimit), number(s.LowAt), number(s.MaxPerReservation), number(s.MaxPerBuyer),
		number(s.DefaultTTLSeconds), number(s.MaxTTLSeconds), string(s.LateConfirm), timestamp(s.SaleStartsAt), timestamp(s.SaleEndsAt),
		strconv.FormatBool(s.Watch), strconv.FormatBool(s.RequireToken), strconv.FormatBool(s.BuyerRequired), components, string(s.Metadata), timestamp(s.ExpectedAt),
		protectFromSpreadsheet(s.LimitGroup), number(s.MaxHoldSeconds), protectFromSpreadsheet(api.NameIn(s.Metadata)), timestamp(exportedAt),
	}
}

// dateLikePattern are names that are a date in some language, such as MAR-1.
var dateLikePattern = regexp.MustCompile(`^\pL{3,9}[-. /]?\d{1,4}$`)

// protectFromSpreadsheet is a text that a spreadsheet keeps: not a formula, a date, or a number without its zeros.
func protectFromSpreadsheet(text string) string {
	if strings.ContainsAny(text[:min(1, len(text))], "=+-@'0123456789") || dateLikePattern.MatchString(text) {
		return `="` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

// Template writes an empty workbook with the console's words as headings. Its formats keep a spreadsheet from making a number or a
// date of a SKU.
func Template(w io.Writer) error {
	const sheet, text = "Sheet1", 49
	book := excelize.NewFile()
	var errs []error
	style := func(s excelize.Style) int {
		id, err := book.NewStyle(&s)
		errs = append(errs, err)
		return id
	}
	texts, times, bold := style(excelize.Style{NumFmt: text}), style(excelize.Style{CustomNumFmt: new("yyyy-mm-dd hh:mm")}), style(excelize.Style{Font: &excelize.Font{Bold: true}})
	return errors.Join(append(errs, book.SetColStyle(sheet, "A:B", texts), book.SetColStyle(sheet, "G:H", times), book.SetColWidth(sheet, "A", "H", 22),
		book.SetSheetRow(sheet, "A1", &[]string{"SKU", "Name", "On hand", "Units per buyer", "Units per reservation", "Kept back", "Opens", "Ends"}),
		book.SetRowStyle(sheet, 1, 1, bold), book.Write(w))...)
}
