package allocator

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"
)

// TextMatcher compares many texts with one query, without an allocation per text. It is not safe for concurrent use.
type TextMatcher struct {
	mode   MatchMode
	query  string
	words  [][]byte // The folded words of the query, for MatchAllWords.
	buffer []byte   // The last folded text.
}

// NewTextMatcher returns a matcher for a query. An empty query matches every text.
func NewTextMatcher(mode MatchMode, query string) TextMatcher {
	m := TextMatcher{mode: mode, query: query}
	if mode == MatchAllWords {
		for word := range strings.FieldsFuncSeq(query, isWordSeparator) {
			m.words = append(m.words, appendFolded(nil, word))
		}
	}
	return m
}

// Matches reports whether text matches the query.
func (m *TextMatcher) Matches(text string) bool {
	switch {
	case m.query == "" || text == m.query:
		return true
	case m.mode == MatchAllWords:
		return m.containsAllWords(text)
	}
	return m.mode == MatchIgnoreCase && text != "" && strings.EqualFold(trimForSearch(text), trimForSearch(m.query))
}

func (m *TextMatcher) containsAllWords(text string) bool {
	m.buffer = appendFolded(m.buffer[:0], text)
	for _, word := range m.words {
		if !bytes.Contains(m.buffer, word) {
			return false
		}
	}
	return len(m.words) > 0
}

func isWordSeparator(r rune) bool {
	switch r {
	case ' ', '\u00a0', '#', '-', '–', '—', '_', '.', ',', ';', ':', '/', '@', '+':
		return true
	}
	return false
}

// unaccented maps the common accented letters of Western European languages to ASCII.
var unaccented = map[rune]string{
	'ä': "a", 'á': "a", 'à': "a", 'â': "a", 'ã': "a", 'å': "a",
	'ç': "c",
	'é': "e", 'è': "e", 'ê': "e", 'ë': "e",
	'í': "i", 'î': "i", 'ï': "i",
	'ñ': "n",
	'ö': "o", 'ó': "o", 'ô': "o", 'õ': "o", 'ø': "o",
	'ß': "ss",
	'ü': "u", 'ú': "u", 'û': "u",
}

// appendFolded appends text to b in lower case, without separators and accents. It also drops the e of ae, oe and ue, so
// that Müller, Mueller and Muller are equal.
func appendFolded(b []byte, text string) []byte {
	var previous rune
	for _, r := range text {
		r = unicode.ToLower(r)
		isUmlautSuffix := r == 'e' && (previous == 'a' || previous == 'o' || previous == 'u')
		previous = r
		switch {
		case isUmlautSuffix || isWordSeparator(r):
		case r >= utf8.RuneSelf && unaccented[r] != "":
			b = append(b, unaccented[r]...)
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return b
}
