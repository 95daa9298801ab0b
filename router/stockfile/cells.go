package stockfile

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// booleanWords maps the ways in which spreadsheets and people write yes and no to their values.
var booleanWords = func() map[string]bool {
	words := make(map[string]bool)
	for word := range strings.FieldsSeq("true 1 yes y wahr ja vrai oui verdadero si sí vero waar x on ✓ ✔ ☑") {
		words[word] = true
	}
	for word := range strings.FieldsSeq("false 0 no n falsch nein faux non falso onwaar nee off ✗ ✘ ☐") {
		words[word] = false
	}
	return words
}()

func isBoolean(cell string) bool {
	_, found := booleanWords[strings.ToLower(cell)]
	return found
}

func isTrue(cell string) bool  { return booleanWords[strings.ToLower(cell)] }
func isFalse(cell string) bool { return isBoolean(cell) && !isTrue(cell) }

// cellAt returns a cell of a row, or an empty string if the index is out of range.
func cellAt(cells []string, index int) string {
	if index < 0 || index >= len(cells) {
		return ""
	}
	return cells[index]
}

// trimSpaceAndTextMarker removes surrounding spaces and text markers from a cell. A text marker stops a spreadsheet
// from converting the cell to a number or a date, as in '00417 and ="00417". Single quotes around the whole cell are
// removed together, because the opening one is no text marker.
func trimSpaceAndTextMarker(cell string) string {
	cell = trimSpace(cell)
	if isInSingleQuotes(cell) {
		return trimSpace(strings.ReplaceAll(cell[1:len(cell)-1], "''", "'"))
	}
	if inner, found := strings.CutPrefix(cell, `="`); found && strings.HasSuffix(inner, `"`) {
		return trimSpace(strings.ReplaceAll(inner[:len(inner)-1], `""`, `"`))
	}
	return trimSpace(strings.TrimPrefix(cell, "'"))
}

func isInSingleQuotes(cell string) bool {
	return len(cell) > 1 && cell[0] == '\'' && cell[len(cell)-1] == '\''
}

// trimSpace removes leading and trailing spaces, including non-breaking and zero-width ones, line breaks and
// direction marks.
func trimSpace(s string) string {
	isVisibleASCII := func(b byte) bool { return b > ' ' && b < utf8.RuneSelf }
	if s == "" || isVisibleASCII(s[0]) && isVisibleASCII(s[len(s)-1]) {
		return s
	}
	return strings.Trim(s, " \t\n\r\v\f\u0085\u2028\u2029\u00A0\u202F\u2007\u3000\uFEFF\u200B\u200E\u200F")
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

// headingWords returns the normalized words of a heading, separated by spaces. It also splits words such as unitPrice.
func headingWords(heading string) string {
	var spaced strings.Builder
	previous := ' '
	for _, r := range heading {
		isSeparator := !unicode.IsLetter(r) && !unicode.IsMark(r)
		if isSeparator || (unicode.IsUpper(r) && unicode.IsLower(previous)) {
			spaced.WriteByte(' ')
		}
		if !isSeparator {
			spaced.WriteString(normalizeForMatching(string(r)))
		}
		previous = r
	}
	return strings.Join(strings.Fields(spaced.String()), " ")
}

// abbreviate returns the text on one line. Longer text is truncated to maxBytes, and gets an ellipsis. Invalid bytes are
// replaced.
func abbreviate(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) > maxBytes {
		text = strings.ToValidUTF8(text[:maxBytes], "") + "…"
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || unicode.IsControl(r) })
	return strings.Join(words, " ")
}

// quoteCell abbreviates text from the file and puts it in quotation marks, for use in a message.
func quoteCell(text string) string { return `"` + abbreviate(text, 60) + `"` }
