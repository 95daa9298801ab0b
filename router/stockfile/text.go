package stockfile

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"stockade/router/api"
)

// longestRow is how much of a text is held ahead: a gigabyte is read in pieces.
const longestRow = 8 << 20

// separators have names where an address or a shell would change them. Two spaces or more are columns of a fixed width.
var separators = map[string]string{"comma": ",", "semicolon": ";", "tab": "\t", "spaces": "  "}

// text is the rest of a file, with one kind of line ends.
type text struct {
	in        *bufio.Reader // nil: all is in ahead
	ahead     string
	err       error
	separator string
	quote     byte
	binary    bool // it has a zero byte in its first line, or many
}

// fill reads on to the end of a line.
func (x *text) fill(e *evidence) {
	piece, err := io.ReadAll(io.LimitReader(x.in, 2*longestRow))
	if x.err = err; err == nil {
		var end []byte
		if end, err = x.in.ReadSlice('\n'); errors.Is(err, bufio.ErrBufferFull) {
			err = nil
		}
		piece = append(piece, end...)
	}
	if err != nil {
		if x.in = nil; !errors.Is(err, io.EOF) {
			x.err = err
		}
	}
	more := string(piece)
	e.learn(more)
	first, _, _ := strings.Cut(more, "\n")
	x.binary = strings.Contains(first, stored) || strings.Count(more, stored) > 8+len(more)/500
	x.ahead += strings.ReplaceAll(strings.ReplaceAll(strings.ReplaceAll(more, stored, ""), "\r\n", "\n"), "\r", "\n")
}

// readText reads a table in text, or JSON. The separator is the one with which the headings make most sense.
func (t *table) readText(in *bufio.Reader) error {
	x := &text{in: bufio.NewReader(t.decoded(in)), quote: '"'}
	x.fill(&t.bytes)
	x.ahead = strings.TrimPrefix(x.ahead, "\uFEFF")
	switch all := strings.TrimSpace(x.ahead); {
	case x.err != nil:
		return x.err
	case all == "" && !x.binary:
		return errorf("is empty")
	case x.binary || all[0] == '<' && strings.Contains(all, "</"):
		return errorf("is no table that can be read: unpack it, or open it in a spreadsheet and save it as .xlsx or .csv, without a password")
	case all[0] == '{' || all[0] == '[' && !bracketed.MatchString(all):
		for x.in != nil {
			x.fill(&t.bytes)
		}
		return errors.Join(x.err, t.readJSON(x.ahead))
	case !strings.Contains(all, "\n") && t.Chosen["heading"] != "0":
		return ErrOneLine
	}
	p := api.ImportPart{Parameter: "separator", Reason: "with it the headings make most sense"}
	candidates, best := []string{"comma", "semicolon", "tab", "|", "^", "~", "spaces"}, -1
	if hint, ok := strings.CutPrefix(strings.ToLower(x.ahead[:min(5, len(x.ahead))]), "sep="); ok && len(hint) == 1 && ascii(hint) {
		candidates = append(candidates, hint)
	}
	for _, name := range candidates {
		head := t.head(x.with(name).rows(t))
		line, score := t.headingIn(head)
		if p.Options = append(p.Options, option(name, "")); score > best {
			p.Value, best = name, score
			if h := head[max(line, 1)-1]; len(h) > 1 && strings.HasSuffix(h[0], "'") && strings.HasSuffix(h[len(h)-1], "'") {
				x.quote = '\''
			}
		}
	}
	t.separator = t.settle(p).Value
	x.separator = cmp.Or(separators[t.separator], t.separator)
	if err := t.findHeadings(t.head(x.with(t.separator).rows(t))); err != nil {
		return either(t.settleEncoding(nil), errorf("has headings that are not UTF-8, and read differently in each encoding: choose with encoding=NAME"), err)
	}
	return errors.Join(t.addAll(x.rows(t)), x.err)
}

// ErrOneLine is a text without line ends.
const ErrOneLine = Error("has only one line, but a table has a row of headings, such as sku and on_hand, and a row for each SKU")

// bracketed begins a table, such as [SKU], and no JSON.
var bracketed = regexp.MustCompile(`^\[\pL`)

// with is what was read so far, with a separator.
func (x *text) with(name string) *text {
	return &text{ahead: x.ahead, separator: cmp.Or(separators[name], name), quote: x.quote}
}

// rows are those that a spreadsheet would show: one for each record, whatever is in its cells.
func (x *text) rows(t *table) source {
	return func(yield func(record, []string) bool) {
		for line := 1; x.ahead != ""; line++ {
			cells, rest := x.split(x.ahead, false)
			if len(t.all) > 0 && line > t.heading {
				cells, rest = x.fitted(t, cells, rest)
			}
			if x.ahead = rest; x.in != nil && len(rest) < longestRow {
				x.fill(&t.bytes)
			}
			if !yield(record{line: line}, cells) {
				return
			}
		}
	}
}

// fitted reads a row again whose quotes were not meant as the standard has them: inches, or quotes within quotes.
func (x *text) fitted(t *table, cells []string, rest string) ([]string, string) {
	row := strings.TrimSuffix(x.ahead[:len(x.ahead)-len(rest)], "\n")
	first, _, several := strings.Cut(row, "\n")
	if several && !slices.ContainsFunc(strings.Split(row, "\n"), func(line string) bool { // each line is a row of its own
		own, _ := x.split(line, false)
		return line != "" && (len(own) != len(t.all) || !isFigure(cellAt(own, t.unitsAt())))
	}) {
		cells, _ = x.split(first, false)
		return cells, x.ahead[len(first)+1:]
	}
	if len(cells) != len(t.all) && strings.IndexByte(row, x.quote) >= 0 {
		if loose, _ := x.split(row, true); len(loose) == len(t.all) {
			return loose, rest
		}
	}
	return cells, rest
}

// split gives the cells of the first row of a text.
func (x *text) split(text string, loose bool) (cells []string, rest string) {
	blank := strings.ReplaceAll(" \t", x.separator, "")
	end := -1 // how much of text is left behind this line
	for {
		text = strings.TrimLeft(text, blank)
		cell, after, ok := x.quoted(text, blank, loose)
		if !ok {
			if end < 0 || end > len(text) {
				line, _, _ := strings.Cut(text, "\n")
				end = len(text) - len(line)
			}
			cell, _, _ = strings.Cut(text[:len(text)-end], x.separator)
			after = text[len(cell):]
		}
		cells = append(cells[:min(len(cells), mostColumns)], cell)
		if text, ok = strings.CutPrefix(after, x.separator); !ok {
			return cells, strings.TrimPrefix(after, "\n")
		}
	}
}

// quoted reads a cell in quotes. It is none if a single quote in it is not at its end; loose: then that is a character, and so is one
// behind a backslash.
func (x *text) quoted(text, blank string, loose bool) (cell, after string, ok bool) {
	q := string(x.quote)
	for i := 1; strings.HasPrefix(text, q); i++ {
		n := strings.Index(text[i:], q)
		if n < 0 {
			break
		}
		i += n
		if after = text[i+1:]; !strings.HasPrefix(after, x.separator) {
			after = strings.TrimLeft(after, blank)
		}
		switch {
		case loose && text[i-1] == '\\':
		case strings.HasPrefix(text[i+1:], q):
			i++
		case after == "" || after[0] == '\n' || strings.HasPrefix(after, x.separator):
			return strings.ReplaceAll(text[1:i], q+q, q), after, true
		case !loose:
			return "", "", false
		}
	}
	return "", "", false
}
