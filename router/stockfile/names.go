package stockfile

import (
	"regexp"
	"strings"
	"unicode"
)

const becameDate = "which a spreadsheet converted to a date: format the column as text, and enter the SKU again"

// noSKU has what can stand in the column of SKUs without being one, and why.
var noSKU = []struct {
	*regexp.Regexp
	why string
}{
	{regexp.MustCompile(`\x{FFFD}`), "which contains an invalid character: specify encoding=NAME"},
	{regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`), "a long number that a spreadsheet converted to scientific notation: format the column as a number without decimals, and save the file again"},
	{regexp.MustCompile(`^(#[A-ZÜ/0]+[!?]|#?N/[AD]|#NV|NULL|null|[Nn]a[Nn]|None|-|\\N)$`), "which looks like an error value or a placeholder for an empty cell"},
	{regexp.MustCompile(`^\d{3,}\.0$`), "which looks like a number with a decimal place added by another program"},
	{regexp.MustCompile(`^\d{1,2}(-|\. )(Jan|Feb|Mar|Mrz|Apr|Ma[iy]|Ju[nl]|Aug|Sep|O[ck]t|Nov|De[cz])$`), becameDate},
	{regexp.MustCompile(`^[^\s,]*[\pL\d],\s?\pL[^\s,]*[-_\d][^\s,]*(,\s?[^\s,]+)*$|\n`), "which looks like several SKUs: put each SKU in its own row"},
	{regexp.MustCompile(`^"[^"]*$`), "which has an unclosed quotation mark: close or remove it"},
}

// doubt says why a cell is no SKU; "": it is one. Only the first reason holds in JSON, and two for a cell that is marked as a text.
func (t *table) doubt(text string, literal bool) string {
	for i, no := range either(t.typed, noSKU[:1], either(literal, noSKU[:2], noSKU)) {
		if no.MatchString(text) {
			return no.why + either(i < 3, "", ". If this is the correct SKU, put an apostrophe (') before it")
		}
	}
	return ""
}

// clean is the text of a cell without spaces at its ends, visible or not, and without what only keeps spreadsheets from reading it
// as something else, as '00417 and ="00417" do.
func clean(cell string) string {
	if inner, ok := strings.CutPrefix(trim(cell), `="`); ok && strings.HasSuffix(inner, `"`) {
		return trim(strings.ReplaceAll(inner[:len(inner)-1], `""`, `"`))
	}
	return trim(strings.TrimPrefix(trim(cell), "'"))
}

func trim(s string) string {
	return strings.Trim(s, " \t\n\u00A0\u202F\u2007\u3000\uFEFF\u200B\u200E\u200F")
}

// visible is a text without what nobody sees in it. Text from web pages has such spaces and marks.
func visible(name string) string {
	return strings.Map(func(r rune) rune {
		return either(unicode.Is(unicode.Zs, r), ' ', either(strings.ContainsRune("\u00AD\uFEFF\u200B\u200E\u200F", r), -1, r))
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
