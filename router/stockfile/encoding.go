package stockfile

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"stockade/router/api"
)

// A text file is UTF-8, unless it has a byte order mark or the caller names its encoding. Only the headings and the cells in
// use must be valid, so a count from an older system can have any bytes in its descriptions.

// offeredEncodings lists the encodings that File.Reading offers for a file that is not UTF-8.
var offeredEncodings = strings.Fields(`windows-1252 windows-1250 windows-1251 windows-1253 windows-1254 windows-1255
	windows-1256 windows-1257 shift_jis gbk big5 euc-kr macintosh ibm850 utf-8`)

var encodingHint = api.NewHint("encoding", "NAME")

// encodingAdvice ends each message about invalid bytes.
const encodingAdvice = `save the file as "CSV UTF-8" or .xlsx, or choose its encoding, such as windows-1252`

// LookupEncoding returns the encoding with the given WHATWG or IANA name, or nil if there is none.
func LookupEncoding(name string) encoding.Encoding {
	e, err := htmlindex.Get(name)
	if err != nil {
		e, _ = ianaindex.IANA.Encoding(name)
	}
	return e
}

// decodingReader returns a reader that converts a text file to UTF-8. It keeps the invalid bytes of a UTF-8 file.
func (t *table) decodingReader(file io.Reader) io.Reader {
	var decoder transform.Transformer = transform.Nop
	name := cmp.Or(t.ExplicitParameters["encoding"], t.Charset)
	if named := LookupEncoding(name); named != nil && named != unicode.UTF8 {
		decoder = named.NewDecoder()
		t.legacyEncoding = name
	}
	if t.legacyEncoding != "" || t.ExplicitParameters["encoding"] != "" {
		t.resolveAndRecordParameter("encoding", name, "taken from the charset of the request", encodingOptions("")...)
	}
	return transform.NewReader(file, unicode.BOMOverride(decoder))
}

// hasInvalidBytes reports whether a text is invalid in the file's encoding. A decoder replaces such bytes.
func (t *table) hasInvalidBytes(text string) bool {
	return !utf8.ValidString(text) || t.legacyEncoding != "" && strings.ContainsRune(text, utf8.RuneError)
}

// askForEncoding adds the encoding to File.Reading, unless it is there. It returns the words that describe the invalid sample.
func (t *table) askForEncoding(sample string) (problem string) {
	if !slices.ContainsFunc(t.Reading.Parts, func(p api.ImportPart) bool { return p.Parameter == "encoding" }) {
		t.resolveAndRecordParameter("encoding", "", "the file is not UTF-8", encodingOptions(sample)...)
	}
	return "is not valid " + cmp.Or(t.legacyEncoding, "UTF-8") + ": " + encodingAdvice
}

// encodingOptions returns offeredEncodings, each with the text that it makes of the bytes in sample.
func encodingOptions(sample string) (options []api.ImportOption) {
	for _, name := range offeredEncodings {
		text, _ := LookupEncoding(name).NewDecoder().String(sample) // Invalid bytes are replaced.
		options = append(options, api.ImportOption{Value: name, Result: abbreviate(text, maxHeadingBytes)})
	}
	return options
}

// checkHeadingBytes returns an error if a heading has invalid bytes. Such a column could be one that changes the quantities.
func (t *table) checkHeadingBytes(headings ...string) error {
	i := slices.IndexFunc(headings, t.hasInvalidBytes)
	if i < 0 {
		return nil
	}
	detail := "has the heading " + quoteCell(headings[i]) + ", which " + t.askForEncoding(headings[i])
	return Error{Detail: detail, Hint: encodingHint}
}

// checkCellBytes rejects the rows that have invalid bytes in a mapped column, and replaces the bytes. It returns an error if
// such a cell is alone in its row, because a subheading such as "Damaged" applies to the rows below it.
func (t *table) checkCellBytes() error {
	nameColumn := t.columnFor("name")
	for _, c := range t.columns {
		for i, cell := range c.cells {
			if !t.hasInvalidBytes(cell) {
				continue
			}
			c.cells[i] = strings.ToValidUTF8(cell, string(utf8.RuneError))
			r := t.Rows[i]
			if r.filledCellCount == 1 && !t.isJSON {
				return t.checkHeadingBytes(cell)
			}
			if !c.isMapped() || c.Field == "name" && c != nameColumn {
				continue
			}
			err := t.problemError(c, cell, &cellProblem{text: "which " + t.askForEncoding(cell), hint: encodingHint})
			if c != nameColumn {
				t.addError(r, err)
				continue
			}
			c.cells[i] = ""
			r.NameError = &err
			if err := t.UseMemory(MemoryPerError); err != nil {
				return err
			}
		}
	}
	return nil
}
