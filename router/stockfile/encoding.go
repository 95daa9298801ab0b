package stockfile

import (
	"bufio"
	"cmp"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"

	"stockade/router/api"
)

// codePages are what Windows, DOS and old Macs save, each with the languages for which it is the first guess.
var codePages = [][2]string{
	{"windows-1252", ""}, {"windows-1250", "pl cs sk hu sl hr ro"}, {"windows-1251", "ru uk bg sr"}, {"windows-1253", "el"}, {"windows-1254", "tr"}, {"windows-1255", "he"},
	{"windows-1256", "ar fa"}, {"windows-1257", "lt lv et"}, {"shift_jis", "ja"}, {"gbk", "zh"}, {"big5", ""}, {"euc-kr", "ko"}, {"macintosh", ""}, {"ibm850", ""},
}

// Encoding gives that of a name; nil: there is none.
func Encoding(name string) encoding.Encoding {
	e, err := htmlindex.Get(name)
	if err != nil {
		e, _ = ianaindex.IANA.Encoding(name)
	}
	return e
}

func decode(name, raw string) string {
	if name == "utf-8" {
		return strings.ToValidUTF8(raw, "\uFFFD")
	}
	text, _ := Encoding(name).NewDecoder().String(raw) // what is wrong is replaced
	return text
}

// evidence is what the bytes of a text tell of its encoding.
type evidence struct {
	known      bool   // from the start: the text is UTF-8 by now
	good, bad  int    // characters beyond ASCII that are UTF-8, and bytes that are not
	first      string // cell beyond ASCII
	mac, other bool   // lines end as on old Macs, or not
}

// decoded gives UTF-8 if the encoding was chosen or the file begins with it. Else cells are decoded when all of them are known.
func (t *table) decoded(in *bufio.Reader) io.Reader {
	begin, _ := in.Peek(3) // an error comes again
	p := api.ImportPart{Parameter: "encoding", Reason: "the file begins with its mark"}
	switch text := string(begin) + "..."; {
	case text[:3] == "\uFEFF":
		p.Value = "utf-8"
	case text[:2] == "\xFE\xFF", text[0] == 0:
		p.Value = "utf-16be"
	case text[:2] == "\xFF\xFE", text[1] == 0:
		p.Value = "utf-16le"
	}
	if t.bytes.known = p.Value+t.Chosen["encoding"] != ""; !t.bytes.known {
		return in
	}
	return Encoding(t.settle(p).Value).NewDecoder().Reader(in)
}

func (e *evidence) learn(text string) {
	e.mac, e.other = e.mac || strings.Contains(text, "\r"), e.other || strings.Contains(text, "\n")
	for i, r := range text {
		if r == utf8.RuneError && !strings.HasPrefix(text[i:], "\uFFFD") {
			e.bad++
		} else if r >= utf8.RuneSelf {
			e.good++
		}
	}
}

// encoding proposes one by what was read so far.
func (t *table) encoding() (name, reason string, sure bool) {
	switch e := &t.bytes; {
	case e.known, e.good >= e.bad:
		return "utf-8", "the text is valid in it, or most of it", true
	case Encoding(t.Charset) != nil && !strings.HasPrefix(strings.ToLower(t.Charset), "utf"):
		return t.Charset, "the sender says so", true
	case e.mac && !e.other:
		return "macintosh", "its lines end as on old Macs", true
	}
	language := strings.ToLower(t.Language + "..")[:2]
	i := slices.IndexFunc(codePages, func(p [2]string) bool { return slices.Contains(strings.Fields(p[1]), language) })
	return codePages[max(i, 0)][0], "it is not UTF-8, and Windows saves this", false
}

// shared are the bytes that are the same in Western and Central Europe, where they stand in a Latin word as no other script would.
var shared = regexp.MustCompile(`[A-Za-z][äöüÄÖÜßéÉáÁíÍóÓúÚçÇëËâÂîÎôÔ]{1,2}|[ÄÖÜÉÁÍÓÚÇÂÎÔäöüé]ß?[A-Za-z]|[ -~][°×–®§\x{A0}]`)

func ascii(text string) bool {
	return strings.IndexFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) < 0
}

// settleEncoding decodes the cells. It asks if a SKU would read differently, unless the SKUs that exist tell. Without a column of them
// it asks about a heading.
func (t *table) settleEncoding(sku *column) (asked bool) {
	if t.bytes.known {
		return false
	}
	name, reason, sure := t.encoding()
	raws := []string{t.bytes.first}
	if sku != nil {
		raws = sku.cells
	}
	var doubted []string
	for i := 0; i < len(raws) && len(doubted) < 5 && !sure; i++ {
		if western := decode(codePages[0][0], raws[i]); !ascii(shared.ReplaceAllString(western, "")) || western != decode(name, raws[i]) {
			doubted = append(doubted, raws[i])
		}
	}
	p := api.ImportPart{Parameter: "encoding", Value: name, Reason: reason, Asked: doubted != nil}
	var existing []string
	for _, page := range append([][2]string{{name}}, codePages...) {
		skus := strings.Split(decode(page[0], strings.Join(doubted, "\n")), "\n")
		o := option(page[0], strings.Join(skus, ", "))
		if strings.ContainsFunc(o.Result, func(r rune) bool { return r == utf8.RuneError || !unicode.IsGraphic(r) }) ||
			slices.ContainsFunc(p.Options, func(had api.ImportOption) bool { return had == o || p.Asked && had.Result == o.Result }) {
			continue
		}
		if p.Options = append(p.Options, o); p.Asked && t.Exists != nil && slices.ContainsFunc(skus, t.Exists) {
			existing = append(existing, o.Value)
		}
	}
	if len(existing) == 1 {
		p.Value, p.Reason, p.Asked = existing[0], "so its SKUs are those that exist", false
	} else if p.Asked {
		p.Value, p.Reason = cmp.Or(append(p.Options, option(name, ""))[0].Value, name), "it is not UTF-8, and reads differently in each encoding"
	}
	for _, c := range t.columns {
		for i, raw := range c.cells {
			if !ascii(raw) {
				c.cells[i] = decode(p.Value, raw)
			}
		}
	}
	return t.settle(p).Asked
}
