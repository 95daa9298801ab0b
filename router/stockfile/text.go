package stockfile

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"math"
	"regexp"
	"strings"

	"stockade/router/api"
)

// maxRowBytes is the length of the longest row that is certain to be read whole. The scanner buffers at least this
// much, and reads a larger file in chunks.
const maxRowBytes = 8 << 20

var (
	// namedSeparators contains the separators that have a name, because a URL or a shell would alter the character.
	// With "spaces", two or more spaces separate fixed-width columns.
	namedSeparators = map[string]string{"comma": ",", "semicolon": ";", "tab": "\t", "spaces": "  "}
	// excelSeparatorLine matches the first line with which Excel declares the separator, such as "sep=;".
	excelSeparatorLine = regexp.MustCompile(`^(?i:sep=)([[:ascii:]])`)
	// jsonStart matches the start of a JSON file, but not a heading such as "[SKU]".
	jsonStart = regexp.MustCompile(`^(\{|\[\PL)`)
)

// textScanner splits delimited text into rows and cells. Unlike encoding/csv, it tolerates incorrect quoting.
type textScanner struct {
	in               *bufio.Reader // It is nil once the input is exhausted or has failed.
	buffer           string        // The text that is not scanned yet. All its lines end with "\n".
	err              error         // The error from reading the input, other than io.EOF.
	separator, quote string
	looksBinary      bool // The last chunk had a zero byte in its first line, or many zero bytes.
}

// fill appends size bytes of input to the buffer, and also the rest of the last line if it is short. It removes zero
// bytes and normalizes the line endings.
func (s *textScanner) fill(size int64) {
	data, readErr := io.ReadAll(io.LimitReader(s.in, size))
	restOfLine, lineErr := s.in.ReadSlice('\n')
	if err := cmp.Or(readErr, lineErr); err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		s.in = nil
		if !errors.Is(err, io.EOF) {
			s.err = err
		}
	}
	chunk := string(append(data, restOfLine...))
	firstLine, _, _ := strings.Cut(chunk, "\n")
	s.looksBinary = strings.Contains(firstLine, "\x00") || strings.Count(chunk, "\x00") > 8+len(chunk)/500
	chunk = strings.ReplaceAll(chunk, "\x00", "")
	chunk = strings.ReplaceAll(chunk, "\r\n", "\n")
	s.buffer += strings.ReplaceAll(chunk, "\r", "\n")
}

// readText loads a file of delimited text or JSON into the table.
func (t *table) readText(in io.Reader) error {
	s := &textScanner{in: bufio.NewReader(in), quote: `"`}
	s.fill(2 * maxRowBytes)
	text := strings.TrimSpace(s.buffer)
	switch {
	case s.err != nil:
		return s.err
	case text == "" && !s.looksBinary:
		return errorf("is empty")
	case s.looksBinary, text[0] == '<' && strings.Contains(text, "</"):
		return errorf("is not in a supported format: extract it if it is an archive, " +
			"or save it from a spreadsheet application as .xlsx or .csv without a password. " +
			"For UTF-16 text without a byte order mark, choose the encoding utf-16le or utf-16be")
	case jsonStart.MatchString(text):
		if s.in != nil {
			s.fill(math.MaxInt64)
		}
		err := t.readJSON(s.buffer)
		return cmp.Or(s.err, err)
	case !strings.Contains(text, "\n") && t.ExplicitParameters["heading"] != "0":
		return ErrOneLine
	}
	t.resolveSeparator(s, text)
	err := t.readHeadingsAndStoreRows(s.previewRows(t.separator, t), s.rows(t))
	return cmp.Or(s.err, err)
}

// resolveSeparator chooses the separator that yields the best heading row, and configures the scanner for it. It also
// detects single quotes around the headings. text is the start of the file.
func (t *table) resolveSeparator(s *textScanner, text string) {
	candidates := []string{"comma", "semicolon", "tab", "|", "^", "~", "spaces"}
	if match := excelSeparatorLine.FindStringSubmatch(text); match != nil {
		candidates = append(candidates, match[1])
	}
	var options []api.ImportOption
	best := ""
	bestScore := -1
	for _, candidate := range candidates {
		options = append(options, api.ImportOption{Value: candidate})
		first := t.readFirstRows(s.previewRows(candidate, t))
		line, score := t.findHeadingRow(first)
		if score < recognizedHeadingScore && !splitsMostRows(first) {
			score = 0 // The character occurs only in the text of a few cells.
		}
		if score <= bestScore {
			continue
		}
		best = candidate
		bestScore = score
		if hasSingleQuotes(s.previewRows(candidate, t), max(line, 1)) {
			s.quote = "'"
		}
	}
	t.separator = t.resolveAndRecordParameter("separator", best, "this separator gives the most recognizable headings", options...)
	s.separator = separatorText(t.separator)
}

// hasSingleQuotes reports whether the row in a line has several cells, of which the first and the last end with a single quote.
func hasSingleQuotes(rows rowSource, line int) bool {
	endsWithQuote := func(cell string) bool { return strings.HasSuffix(trimSpace(cell), "'") }
	for r, cells := range rows {
		if r.LineNumbers[0] == line {
			return len(cells) > 1 && endsWithQuote(cells[0]) && endsWithQuote(cells[len(cells)-1])
		}
	}
	return false
}

// splitsMostRows reports whether at least half of the rows that are not empty have several cells.
func splitsMostRows(rows [][]string) bool {
	split := filter(rows, func(cells []string) bool { return len(cells) > 1 })
	unsplit := filter(rows, func(cells []string) bool { return len(cells) == 1 && cells[0] != "" })
	return len(split) >= len(unsplit)
}

// separatorText returns the characters that a value of the separator parameter stands for.
func separatorText(value string) string { return cmp.Or(namedSeparators[value], value) }

// previewRows splits the buffered text with the given separator, without consuming the text.
func (s *textScanner) previewRows(separator string, t *table) rowSource {
	preview := &textScanner{buffer: s.buffer, separator: separatorText(separator), quote: s.quote}
	return preview.rows(t)
}

// rows consumes the input and yields its rows. They are numbered as in a spreadsheet, so a row with line breaks in its
// cells counts as one line.
func (s *textScanner) rows(t *table) rowSource {
	return func(yield func(*Row, []string) bool) {
		firstRowCount := t.firstRowCount()
		for line := 1; s.buffer != ""; line++ {
			var cells []string
			if line <= firstRowCount || !s.skipEmptyRow() {
				cells = s.nextRow(t)
			}
			if s.in != nil && len(s.buffer) < maxRowBytes {
				s.fill(2 * maxRowBytes)
			}
			if cells != nil && !yield(&Row{LineNumbers: []int{line}}, cells) {
				return
			}
		}
	}
}

// skipEmptyRow removes the first row from the buffer and returns true, if all its cells are empty.
func (s *textScanner) skipEmptyRow() bool {
	for rest := s.buffer; rest != ""; {
		switch {
		case rest[0] == '\n':
			s.buffer = rest[1:]
			return true
		case strings.HasPrefix(rest, s.separator):
			rest = rest[len(s.separator):]
		case rest[0] == ' ' || rest[0] == '\t':
			rest = rest[1:]
		case s.startsWithEmptyQuotedCell(rest):
			rest = rest[2:]
		default:
			return false
		}
	}
	return false
}

func (s *textScanner) startsWithEmptyQuotedCell(text string) bool {
	hasTwoQuotes := len(text) > 2 && text[:1] == s.quote && text[1:2] == s.quote
	return hasTwoQuotes && (text[2] == '\n' || strings.HasPrefix(text[2:], s.separator))
}

// nextRow removes the first row from the buffer and returns its cells. It uses the table's columns to correct two
// common mistakes in quoting.
func (s *textScanner) nextRow(t *table) []string {
	cells, rest := s.splitRow(s.buffer, false)
	rowText := strings.TrimSuffix(s.buffer[:len(s.buffer)-len(rest)], "\n")
	firstLine, _, isMultiline := strings.Cut(rowText, "\n")
	switch {
	case isMultiline && s.eachLineIsRow(rowText, t):
		// Unrelated quotation marks, such as an inch sign, have joined several rows.
		cells, _ = s.splitRow(firstLine, false)
		rest = s.buffer[len(firstLine)+1:]
	case len(cells) != len(t.columns) && len(cells) < maxColumns:
		// A quoted cell may contain quotation marks that are not doubled.
		if lenient, _ := s.splitRow(rowText, true); len(lenient) == len(t.columns) {
			cells = lenient
		}
	}
	s.buffer = rest
	return cells
}

// eachLineIsRow reports whether every line of the text that is not empty has all columns and a numeric quantity.
func (s *textScanner) eachLineIsRow(text string, t *table) bool {
	for line := range strings.SplitSeq(text, "\n") {
		if line == "" {
			continue
		}
		cells, _ := s.splitRow(line, false)
		if len(cells) != len(t.columns) || !isNumber(cellAt(cells, t.quantityColumnIndex())) {
			return false
		}
	}
	return true
}

// splitRow returns the cells of the first row in the text, and the text after that row. See cutQuotedCell for lenient.
func (s *textScanner) splitRow(text string, lenient bool) (cells []string, rest string) {
	padding := strings.ReplaceAll(" \t", s.separator, "") // The whitespace that is ignored around a cell.
	var runSeparator string                               // The separator, if each of its bytes ends a cell.
	if len(s.separator) == 1 {
		runSeparator = s.separator
	}
	// bytesAfterLine locates the end of the current line, so that it need not be searched again for each cell.
	bytesAfterLine := math.MaxInt
	for {
		text = strings.TrimLeft(text, padding)
		if bytesAfterLine > len(text) { // This is the first cell, or a quoted cell has crossed the end of the line.
			line, _, _ := strings.Cut(text, "\n")
			bytesAfterLine = len(text) - len(line)
		}
		cell, afterCell, isQuoted := s.cutQuotedCell(text, padding, lenient)
		if !isQuoted {
			cell, _, _ = strings.Cut(text[:len(text)-bytesAfterLine], s.separator)
			afterCell = text[len(cell):]
		}
		cells = append(cells[:min(len(cells), maxColumns)], cell)
		next, hasMoreCells := strings.CutPrefix(afterCell, s.separator)
		if !hasMoreCells {
			return cells, strings.TrimPrefix(afterCell, "\n")
		}
		text = next
		if cell == "" && !isQuoted { // A spreadsheet can pad each row with thousands of empty cells.
			text = strings.TrimLeft(next, runSeparator)
			cells = append(cells, make([]string, min(len(next)-len(text), maxColumns))...)
		}
	}
}

// cutQuotedCell returns the content of a quoted cell at the start of the text, and the text after the cell. It returns
// false if the text does not start with a correctly quoted cell.
//
// A quotation mark inside the cell must be doubled. If lenient is set, a single quotation mark is an ordinary character
// unless it ends the cell, and a quotation mark after a backslash always is.
func (s *textScanner) cutQuotedCell(text, padding string, lenient bool) (cell, rest string, ok bool) {
	if !strings.HasPrefix(text, s.quote) {
		return "", "", false
	}
	for i := 1; ; i++ {
		distance := strings.Index(text[i:], s.quote)
		if distance < 0 {
			return "", "", false
		}
		i += distance
		rest = text[i+1:]
		if !strings.HasPrefix(rest, s.separator) {
			rest = strings.TrimLeft(rest, padding)
		}
		switch {
		case lenient && text[i-1] == '\\':
		case strings.HasPrefix(text[i+1:], s.quote): // The quotation mark is doubled.
			i++
		case rest == "" || rest[0] == '\n' || strings.HasPrefix(rest, s.separator):
			return strings.ReplaceAll(text[1:i], s.quote+s.quote, s.quote), rest, true
		case !lenient:
			return "", "", false
		}
	}
}
