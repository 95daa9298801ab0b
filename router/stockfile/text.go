package stockfile

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
)

// longestRow is how much of a text is held ahead: a gigabyte is read in pieces.
const longestRow = 8 << 20

var (
	// separators have names where an address or a shell would change them. Two spaces or more are columns of a fixed width.
	separators = map[string]string{"comma": ",", "semicolon": ";", "tab": "\t", "spaces": "  "}
	hint       = regexp.MustCompile(`^(?i:sep=)([[:ascii:]])`)
	beginsJSON = regexp.MustCompile(`^(\{|\[\PL)`) // and no heading such as [SKU]
)

// text is the rest of a file, with one kind of line ends.
type text struct {
	in               *bufio.Reader // nil: all is in ahead
	ahead            string
	err              error
	separator, quote string
	binary           bool // it has a zero byte in its first line, or many
}

// fill reads so many bytes, and on to the end of a line if that is near.
func (x *text) fill(size int64) {
	piece, err := io.ReadAll(io.LimitReader(x.in, size))
	end, last := x.in.ReadSlice('\n')
	if err = cmp.Or(err, last); err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		x.in, x.err = nil, either(errors.Is(err, io.EOF), nil, err)
	}
	more := string(append(piece, end...))
	first, _, _ := strings.Cut(more, "\n")
	x.binary = strings.Contains(first, "\x00") || strings.Count(more, "\x00") > 8+len(more)/500
	x.ahead += strings.ReplaceAll(strings.ReplaceAll(strings.ReplaceAll(more, "\x00", ""), "\r\n", "\n"), "\r", "\n")
}

// readText reads a table in text, or JSON. The separator is the one with which the headings make most sense.
func (t *table) readText(in io.Reader) error {
	x := &text{in: bufio.NewReader(in), quote: `"`}
	x.fill(2 * longestRow)
	x.ahead = strings.TrimPrefix(x.ahead, "\uFEFF")
	all := strings.TrimSpace(x.ahead)
	switch {
	case x.err != nil || all == "" && !x.binary:
		return cmp.Or(x.err, errorf("is empty"))
	case x.binary || all[0] == '<' && strings.Contains(all, "</"):
		return errorf("is not in a supported format: extract it if it is an archive, or save it from a spreadsheet application as .xlsx or .csv without a password")
	case beginsJSON.MatchString(all):
		if x.in != nil {
			x.fill(math.MaxInt64)
		}
		return cmp.Or(x.err, t.readJSON(x.ahead))
	case !strings.Contains(all, "\n") && t.Chosen["heading"] != "0":
		return ErrOneLine
	}
	names, best := []string{"comma", "semicolon", "tab", "|", "^", "~", "spaces"}, -1
	if m := hint.FindStringSubmatch(all); m != nil {
		names = append(names, m[1])
	}
	var options []option
	for _, name := range names {
		head := t.head(x.sample(name, t))
		line, score := t.headingIn(head)
		if options = append(options, option{Value: name}); score > best {
			h := head[max(line, 1)-1]
			t.separator, best = name, score
			x.quote = either(len(h) > 1 && strings.HasSuffix(h[0], "'") && strings.HasSuffix(h[len(h)-1], "'"), "'", x.quote)
		}
	}
	t.separator = t.settle("separator", t.separator, "this separator gives the most recognizable headings", options...)
	x.separator = cmp.Or(separators[t.separator], t.separator)
	foreign := strings.Clone(beyondASCII.FindString(all[:min(len(all), 16<<10)])) // a heading, if one is not ASCII
	err := t.load(x.sample(t.separator, t), x.rows(t))
	if err != nil && t.Rows == nil && t.guess != "" && t.settleGuess([]string{foreign}) {
		return errorf("has headings that are not UTF-8, and their encoding could not be detected: specify encoding=NAME")
	}
	return cmp.Or(x.err, err)
}

// sample gives the rows of what was read so far, with a separator.
func (x *text) sample(name string, t *table) source {
	return (&text{ahead: x.ahead, separator: cmp.Or(separators[name], name), quote: x.quote}).rows(t)
}

// rows are those that a spreadsheet would show: one for each record, whatever is in its cells. A row that does not fit the headings
// is read again, for its quotes may be inches, or within quotes.
func (x *text) rows(t *table) source {
	noRow := func(line string) bool {
		cells, _ := x.split(line, false)
		return line != "" && (len(cells) != len(t.columns) || !isFigure(cellAt(cells, t.unitsAt())))
	}
	return func(yield func(*Row, []string) bool) {
		for line := 1; x.ahead != ""; line++ {
			cells, rest := x.split(x.ahead, false)
			row := strings.TrimSuffix(x.ahead[:len(x.ahead)-len(rest)], "\n")
			if first, _, several := strings.Cut(row, "\n"); several && !slices.ContainsFunc(strings.Split(row, "\n"), noRow) {
				cells, _ = x.split(first, false)
				rest = x.ahead[len(first)+1:]
			} else if len(cells) != len(t.columns) && len(cells) < mostColumns {
				loose, _ := x.split(row, true)
				cells = either(len(loose) == len(t.columns), loose, cells)
			}
			if x.ahead = rest; x.in != nil && len(rest) < longestRow {
				x.fill(2 * longestRow)
			}
			if !yield(&Row{Lines: []int{line}}, cells) {
				return
			}
		}
	}
}

// split gives the cells of the first row of a text.
func (x *text) split(text string, loose bool) (cells []string, rest string) {
	blank := strings.ReplaceAll(" \t", x.separator, "")
	behind := math.MaxInt // how much of text is behind this line
	for {
		if text = strings.TrimLeft(text, blank); behind > len(text) {
			line, _, _ := strings.Cut(text, "\n")
			behind = len(text) - len(line)
		}
		cell, after, ok := x.quoted(text, blank, loose)
		if !ok {
			cell, _, _ = strings.Cut(text[:len(text)-behind], x.separator)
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
	for i, q := 1, x.quote; strings.HasPrefix(text, q) && strings.Contains(text[i:], q); i++ {
		i += strings.Index(text[i:], q)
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
