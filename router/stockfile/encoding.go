package stockfile

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
)

// codePages are what Windows, DOS and old Macs save, each with the languages for which it is the first guess.
var codePages = [][2]string{
	{"windows-1252", ""}, {"windows-1250", "pl cs sk hu sl hr ro"}, {"windows-1251", "ru uk bg sr"}, {"windows-1253", "el"},
	{"windows-1254", "tr"}, {"windows-1255", "he"}, {"windows-1256", "ar fa"}, {"windows-1257", "lt lv et"},
	{"shift_jis", "ja"}, {"gbk", "zh"}, {"big5", ""}, {"euc-kr", "ko"}, {"macintosh", ""}, {"ibm850", ""},
}

var (
	// shared are the bytes that are the same in Western and Central Europe, where they stand in a Latin word as no other script would.
	shared      = regexp.MustCompile(`[A-Za-z][äöüÄÖÜßéÉáÁíÍóÓúÚçÇëËâÂîÎôÔ]{1,2}|[ÄÖÜÉÁÍÓÚÇÂÎÔäöüé]ß?[A-Za-z]|[ -~][°×–®§\x{A0}]`)
	beyondASCII = regexp.MustCompile(`[^,;\t\n]*[^[:ascii:]][^,;\t\n]*`)
	garbled     = regexp.MustCompile(`[\x{FFFD}\x{80}-\x{9F}\p{Co}\p{Cf}]`)
)

// Encoding gives that of a name; nil: there is none.
func Encoding(name string) encoding.Encoding {
	e, err := htmlindex.Get(name)
	if err != nil {
		e, _ = ianaindex.IANA.Encoding(name)
	}
	return e
}

// decode gives a text in UTF-8; name "": it is already.
func decode(name, text string) string {
	if name != "" && !ascii(text) {
		text, _ = Encoding(name).NewDecoder().String(text) // what is wrong is replaced
	}
	return text
}

func ascii(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// mostlyUTF8 reports whether a text has at least as many characters beyond ASCII as bytes that are none.
func mostlyUTF8(text []byte) bool {
	valid := bytes.ToValidUTF8(text, nil)
	wrong := len(text) - len(valid)
	return wrong == 0 || utf8.RuneCount(bytes.Map(func(r rune) rune { return either(r < utf8.RuneSelf, -1, r) }, valid)) >= wrong
}

// decoded gives a text in UTF-8 if its beginning tells the encoding. Else it stays as it is, and the table gets a guess.
func (t *table) decoded(in io.Reader, begin []byte) io.Reader {
	zero := bytes.IndexByte(begin, 0)
	name, reason := "utf-8", "all or most of the text is valid UTF-8"
	switch mark := string(begin[:min(len(begin), 2)]); {
	case mark == "\xFE\xFF" || mark == "\xFF\xFE" || zero == 0 || zero == 1:
		name, reason = either(mark == "\xFE\xFF" || zero == 0, "utf-16be", "utf-16le"), "detected from the first bytes of the file"
	case t.Chosen["encoding"] != "" || mark == "\xEF\xBB" || mostlyUTF8(begin):
	case Encoding(t.Charset) != nil && !strings.HasPrefix(strings.ToLower(t.Charset), "utf"):
		name, reason = t.Charset, "taken from the charset of the request"
	case bytes.IndexByte(begin, '\r') >= 0 && bytes.IndexByte(begin, '\n') < 0:
		name, reason = "macintosh", "the file has classic Mac OS line endings"
	default:
		language := strings.ToLower(t.Language + "..")[:2]
		t.guess = codePages[max(0, slices.IndexFunc(codePages, func(p [2]string) bool { return strings.Contains(p[1], language) }))][0]
		return in
	}
	return Encoding(t.settle("encoding", name, reason, readings(name, nil)...)).NewDecoder().Reader(in)
}

// readings are the encodings in which some texts make sense, from a first one on, each with what it makes of them.
func readings(first string, texts []string) (all []option) {
	for _, page := range append([][2]string{{first}}, codePages...) {
		o := option{Value: page[0], Result: decode(page[0], strings.Join(texts, ", "))}
		if !garbled.MatchString(o.Result) && !slices.ContainsFunc(all, func(had option) bool { return had == o || texts != nil && had.Result == o.Result }) {
			all = append(all, o)
		}
	}
	return all
}

// settleGuess asks for the encoding if one of some texts would read differently in another, unless the SKUs that exist tell.
func (t *table) settleGuess(texts []string) (asked bool) {
	var doubted []string
	for i := 0; i < len(texts) && len(doubted) < 5; i++ {
		if western := decode(codePages[0][0], texts[i]); !ascii(western) && !ascii(shared.ReplaceAllString(western, "")) || western != decode(t.guess, texts[i]) {
			doubted = append(doubted, texts[i])
		}
	}
	options := readings(t.guess, doubted)
	existing := slices.DeleteFunc(slices.Clone(options), func(o option) bool {
		return doubted == nil || t.Exists == nil || !slices.ContainsFunc(doubted, func(sku string) bool { return t.Exists(decode(o.Value, sku)) })
	})
	switch {
	case doubted == nil:
		t.settle("encoding", t.guess, "the file is not UTF-8, and this is the likely Windows code page", options...)
	case len(existing) == 1:
		t.guess = t.settle("encoding", existing[0].Value, "the SKUs match existing SKUs in this encoding", options...)
	default:
		if len(options) > 0 { // refusals show a SKU in the first that makes sense
			t.guess = options[0].Value
		}
		t.settle("encoding", "", "the file is not UTF-8, and its text depends on the encoding", options...)
		return true
	}
	return false
}
