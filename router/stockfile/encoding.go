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

	"stockade/router/api"
)

// maxEncodingSamples is the number of ambiguous texts that are compared in each encoding and shown to the user.
const maxEncodingSamples = 5

// codePage is a legacy encoding in which Windows, DOS or classic Mac OS saves text.
type codePage struct {
	name      string
	languages string // The languages for which this encoding is the first guess, separated by spaces.
}

// codePages lists the encodings that are considered for a file that is not Unicode. The first one is the default.
var codePages = []codePage{
	{"windows-1252", ""},
	{"windows-1250", "pl cs sk hu sl hr ro"},
	{"windows-1251", "ru uk bg sr"},
	{"windows-1253", "el"},
	{"windows-1254", "tr"},
	{"windows-1255", "he"},
	{"windows-1256", "ar fa"},
	{"windows-1257", "lt lv et"},
	{"shift_jis", "ja"},
	{"gbk", "zh"},
	{"big5", ""},
	{"euc-kr", "ko"},
	{"macintosh", ""},
	{"ibm850", ""},
}

var (
	// unambiguousLatin matches characters that have the same byte in the Western and Central European code pages. They
	// must stand next to ASCII characters, where a letter of another script would be unlikely.
	unambiguousLatin = regexp.MustCompile(`[A-Za-z][äöüÄÖÜßéÉáÁíÍóÓúÚçÇëËâÂîÎôÔ]{1,2}|[ÄÖÜÉÁÍÓÚÇÂÎÔäöüé]ß?[A-Za-z]|[ -~][°×–®§\x{A0}]`)
	// nonASCIICell matches a cell that contains a character outside ASCII, before the separator is known.
	nonASCIICell = regexp.MustCompile(`[^,;\t\n]*[^[:ascii:]][^,;\t\n]*`)
	// garbledText matches characters that indicate decoding with the wrong encoding.
	garbledText = regexp.MustCompile(`[\x{FFFD}\x{80}-\x{9F}\p{Co}\p{Cf}]`)
)

// LookupEncoding returns the encoding with the given WHATWG or IANA name, or nil if there is none.
func LookupEncoding(name string) encoding.Encoding {
	e, err := htmlindex.Get(name)
	if err != nil {
		e, _ = ianaindex.IANA.Encoding(name)
	}
	return e
}

// toUTF8 converts text from the named encoding. An empty name means that the text is UTF-8 already.
func toUTF8(encodingName, text string) string {
	if encodingName != "" && !isASCII(text) {
		text, _ = LookupEncoding(encodingName).NewDecoder().String(text) // Invalid bytes are replaced.
	}
	return text
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// isMostlyUTF8 reports whether the text has at least as many valid multi-byte characters as invalid bytes.
func isMostlyUTF8(text []byte) bool {
	valid := bytes.ToValidUTF8(text, nil)
	invalidBytes := len(text) - len(valid)
	if invalidBytes == 0 {
		return true
	}
	multiByte := 0
	for _, r := range string(valid) {
		if r >= utf8.RuneSelf {
			multiByte++
		}
	}
	return multiByte >= invalidBytes
}

// decodingReader returns a reader that converts the file to UTF-8, if the options or the file's prefix determine the
// encoding. Otherwise, it sets t.guessedEncoding and returns the file unchanged, and the cells are decoded later.
func (t *table) decodingReader(file io.Reader, prefix []byte) io.Reader {
	byteOrderMark := string(prefix[:min(len(prefix), 2)])
	firstZero := bytes.IndexByte(prefix, 0)
	var name, reason string
	switch {
	case byteOrderMark == "\xFE\xFF" || firstZero == 0:
		name, reason = "utf-16be", "detected from the first bytes of the file"
	case byteOrderMark == "\xFF\xFE" || firstZero == 1:
		name, reason = "utf-16le", "detected from the first bytes of the file"
	case t.ExplicitParameters["encoding"] != "" || byteOrderMark == "\xEF\xBB" || isMostlyUTF8(prefix):
		name, reason = "utf-8", "all or most of the text is valid UTF-8"
	case LookupEncoding(t.Charset) != nil && !strings.HasPrefix(strings.ToLower(t.Charset), "utf"):
		name, reason = t.Charset, "taken from the charset of the request"
	case bytes.IndexByte(prefix, '\r') >= 0 && bytes.IndexByte(prefix, '\n') < 0:
		name, reason = "macintosh", "the file has classic Mac OS line endings"
	default:
		t.guessedEncoding = codePageForLanguage(t.Language)
		return file
	}
	name = t.resolveAndRecordParameter("encoding", name, reason, encodingOptions(name, nil)...)
	return LookupEncoding(name).NewDecoder().Reader(file)
}

// codePageForLanguage returns the most likely legacy encoding for a language tag such as pl-PL.
func codePageForLanguage(tag string) string {
	language := strings.ToLower(tag + "..")[:2] // The padding makes a tag that is too short match nothing.
	for _, page := range codePages {
		if strings.Contains(page.languages, language) {
			return page.name
		}
	}
	return codePages[0].name
}

// encodingOptions returns the encodings in which the samples are readable, starting with the preferred one. Each option
// shows the decoded samples. Of several encodings with the same result, only the first is listed. Without samples, all
// encodings are listed.
func encodingOptions(preferred string, samples []string) (options []api.ImportOption) {
	for _, page := range append([]codePage{{name: preferred}}, codePages...) {
		option := api.ImportOption{Value: page.name, Result: toUTF8(page.name, strings.Join(samples, ", "))}
		isDuplicate := slices.ContainsFunc(options, func(earlier api.ImportOption) bool {
			return earlier == option || (samples != nil && earlier.Result == option.Result)
		})
		if !isDuplicate && !garbledText.MatchString(option.Result) {
			options = append(options, option)
		}
	}
	return options
}

// resolveEncoding checks the guessed encoding against texts from the file, and adds the encoding to File.Reading. The
// encoding is ambiguous if a text depends on it, unless exactly one encoding yields a SKU that exists.
func (t *table) resolveEncoding(texts []string) (isAmbiguous bool) {
	samples := t.encodingDependentTexts(texts)
	options := encodingOptions(t.guessedEncoding, samples)
	if samples == nil {
		t.resolveAndRecordParameter("encoding", t.guessedEncoding, "the file is not UTF-8, and this is the likely Windows code page", options...)
		return false
	}
	if t.SKUExists != nil {
		matching := filter(options, func(option api.ImportOption) bool {
			return slices.ContainsFunc(samples, func(sku string) bool { return t.SKUExists(toUTF8(option.Value, sku)) })
		})
		if len(matching) == 1 {
			const reason = "the SKUs match existing SKUs in this encoding"
			t.guessedEncoding = t.resolveAndRecordParameter("encoding", matching[0].Value, reason, options...)
			return false
		}
	}
	if len(options) > 0 { // Error messages show the SKUs in the first encoding in which they are readable.
		t.guessedEncoding = options[0].Value
	}
	t.resolveAndRecordParameter("encoding", "", "the file is not UTF-8, and its text depends on the encoding", options...)
	return true
}

// encodingDependentTexts returns the first texts that could plausibly read differently in another encoding.
func (t *table) encodingDependentTexts(texts []string) (samples []string) {
	for _, text := range texts {
		western := toUTF8(codePages[0].name, text)
		hasAmbiguousCharacters := !isASCII(western) && !isASCII(unambiguousLatin.ReplaceAllString(western, ""))
		if hasAmbiguousCharacters || western != toUTF8(t.guessedEncoding, text) {
			samples = append(samples, text)
		}
		if len(samples) == maxEncodingSamples {
			break
		}
	}
	return samples
}
