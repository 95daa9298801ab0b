package stockfile

import (
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

var (
	// trueWords and falseWords match the ways in which spreadsheets and people write yes and no.
	trueWords  = regexp.MustCompile(`(?i)^(true|1|yes|y|wahr|ja|vrai|oui|verdadero|s[ií]|vero|waar|x|on|✓|✔|☑)$`)
	falseWords = regexp.MustCompile(`(?i)^(false|0|no|n|falsch|nein|faux|non|falso|onwaar|nee|off|✗|✘|☐)$`)
)

func isBoolean(cell string) bool { return trueWords.MatchString(cell) || falseWords.MatchString(cell) }

// cellAt returns a cell of a row, or an empty string if the index is out of range.
func cellAt(cells []string, index int) string {
	if index < 0 || index >= len(cells) {
		return ""
	}
	return cells[index]
}

// trimSpaceAndTextMarker removes surrounding spaces and text markers from a cell. A text marker stops a spreadsheet
// from converting the cell to a number or a date, as in '00417 and ="00417".
func trimSpaceAndTextMarker(cell string) string {
	cell = trimSpace(cell)
	if inner, found := strings.CutPrefix(cell, `="`); found && strings.HasSuffix(inner, `"`) {
		return trimSpace(strings.ReplaceAll(inner[:len(inner)-1], `""`, `"`))
	}
	return trimSpace(strings.TrimPrefix(cell, "'"))
}

// trimSpace removes leading and trailing spaces, including non-breaking and zero-width ones, and direction marks.
func trimSpace(s string) string {
	return strings.Trim(s, " \t\n\u00A0\u202F\u2007\u3000\uFEFF\u200B\u200E\u200F")
}

// removeInvisible deletes soft hyphens, zero-width spaces and direction marks, and replaces all other kinds of spaces
// with an ASCII space. Text that was copied from a web page often contains these characters.
func removeInvisible(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Zs, r):
			return ' '
		case strings.ContainsRune("\u00AD\uFEFF\u200B\u200E\u200F", r):
			return -1
		}
		return r
	}, text)
}

// normalizeForMatching prepares text for comparison. It keeps only the letters and digits, in lower case and normal
// width, and without accents.
func normalizeForMatching(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, norm.NFKD.String(text))
}

// abbreviate returns the text on one line. Longer text is truncated to maxBytes, and gets an ellipsis.
func abbreviate(text string, maxBytes int) string {
	if len(text) > maxBytes {
		text = strings.ToValidUTF8(text[:maxBytes], "") + "…"
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || unicode.IsControl(r) })
	return strings.Join(words, " ")
}

// quoteCell abbreviates text from the file and puts it in quotation marks, for use in a message.
func quoteCell(text string) string { return `"` + abbreviate(text, 60) + `"` }
