package xlsx

import (
	"fmt"
	"regexp"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/xuri/excelize/v2"
)

// appendRow appends the XML of a row. It panics if a value has a type that WriteRow does not accept.
func (w *Writer) appendRow(b []byte, number int, values []any) []byte {
	b = fmt.Appendf(b, `<row r="%d">`, number)
	for i, value := range values {
		column, _ := excelize.ColumnNumberToName(i + 1) // No table has as many columns as a sheet can have.
		s := w.stylesOf(i)
		switch value := value.(type) {
		case nil:
		case string:
			if value != "" {
				b = fmt.Appendf(b, `<c r="%s%d" s="%d" t="inlineStr"><is><t xml:space="preserve">`, column, number, s.text)
				b = append(appendEscapedText(b, fitIntoCell(value)), `</t></is></c>`...)
			}
		case int64:
			b = fmt.Appendf(b, `<c r="%s%d" s="%d"><v>%d</v></c>`, column, number, s.number, value)
		case time.Time:
			if !value.IsZero() {
				b = fmt.Appendf(b, `<c r="%s%d" s="%d"><v>%.9f</v></c>`, column, number, s.time, serialDate(value))
			}
		default:
			panic(fmt.Sprintf("a cell cannot hold a %T", value))
		}
	}
	return append(b, `</row>`...)
}

// serialDate returns a local time as spreadsheets store it, in days since December 30, 1899. It drops fractions of a
// second, which a spreadsheet would round up.
func serialDate(at time.Time) float64 {
	const unixEpochDays, secondsPerDay = 25569, 24 * 60 * 60
	_, offset := at.Zone()
	return unixEpochDays + float64(at.Unix()+int64(offset))/secondsPerDay
}

// fitIntoCell shortens a text that exceeds the limit of a cell, which Excel counts in UTF-16 code units.
func fitIntoCell(text string) string {
	if len(text) <= excelize.TotalCellChars {
		return text
	}
	units, cut := 0, 0
	for i, char := range text {
		if units < excelize.TotalCellChars {
			cut = i
		}
		units += utf16.RuneLen(char)
	}
	if units <= excelize.TotalCellChars {
		return text
	}
	return text[:cut] + "…"
}

// escapeLookalike matches the start of a text that a reader could take for an escape such as _x000D_. The closing
// underscore is optional, because it could come from the escape of the next character. LibreOffice also accepts fewer
// digits.
var escapeLookalike = regexp.MustCompile(`^_x([[:xdigit:]]{4}|[[:xdigit:]]{1,3}_)`)

// appendEscapedText appends a text as the content of an XML element. It uses the escapes of Office Open XML for the
// characters that XML cannot hold, and for the carriage return, which an XML parser would change.
func appendEscapedText(b []byte, text string) []byte {
	for i, char := range text {
		isControl := char < ' ' && char != '\t' && char != '\n'
		switch {
		case char == '&':
			b = append(b, "&amp;"...)
		case char == '<':
			b = append(b, "&lt;"...)
		case char == '>':
			b = append(b, "&gt;"...)
		case isControl, char == 0xFFFE, char == 0xFFFF, char == '_' && escapeLookalike.MatchString(text[i:]):
			b = fmt.Appendf(b, "_x%04X_", char)
		default:
			b = utf8.AppendRune(b, char)
		}
	}
	return b
}
