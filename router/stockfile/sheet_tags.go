package stockfile

import (
	"bytes"
	"encoding/xml"
	"iter"
	"slices"
	"strconv"
)

// This file splits a sheet into its tags without decoding it, for the work that must cost less than encoding/xml does. A
// template can have millions of formatted empty cells, and an oversized sheet must be rejected at once. No imported value
// comes from here. The decoder reports all damage, except that in a dropped element.

// rawTag is an XML tag together with the text that follows it. A comment, a CDATA section or a declaration is a tag
// without a name.
type rawTag struct {
	source           []byte // The tag and the text, as the sheet has them.
	name             []byte // It has no namespace prefix.
	attributes, text []byte
	depth            int  // It is 1 for the root element.
	isStart, isEnd   bool // Both are set for a tag such as <c/>.
}

// rawTags yields the tags of some XML. A tag is valid until the next one.
func rawTags(content []byte) iter.Seq[*rawTag] {
	return func(yield func(*rawTag) bool) {
		var tag rawTag
		depth := 0
		for rest := content; len(rest) > 0; rest = rest[len(tag.source):] {
			tag = rawTag{}
			textStart := tag.parseMarkup(rest)
			textEnd := textStart
			for textEnd < len(rest) && rest[textEnd] != '<' {
				textEnd++
			}
			tag.source, tag.text = rest[:textEnd], rest[textStart:textEnd]
			if tag.isStart {
				depth++
			}
			tag.depth = depth
			if tag.isEnd {
				depth--
			}
			if !yield(&tag) {
				return
			}
		}
	}
}

// parseMarkup sets the name, the attributes and the kind of the tag at the start of content. It returns the tag's length.
func (t *rawTag) parseMarkup(content []byte) int {
	if content[0] != '<' {
		return 0
	}
	if len(content) == 1 || content[1] == '!' || content[1] == '?' { // Its content may look like tags.
		decoder := xml.NewDecoder(bytes.NewReader(content))
		_, _ = decoder.RawToken() // The sheet's own decoder reports any damage.
		return max(1, int(decoder.InputOffset()))
	}
	nameStart := len("<")
	if content[1] == '/' {
		nameStart = len("</")
	}
	nameEnd := nameStart
	for nameEnd < len(content) && content[nameEnd] > ' ' && content[nameEnd] != '/' && content[nameEnd] != '>' {
		nameEnd++
	}
	var openQuote byte
	for i := nameEnd; i < len(content); i++ {
		switch character := content[i]; {
		case character == openQuote:
			openQuote = 0
		case openQuote != 0:
		case character == '"' || character == '\'':
			openQuote = character
		case character == '>':
			t.name = localName(content[nameStart:nameEnd])
			t.attributes = content[nameEnd:i]
			t.isStart = content[1] != '/'
			t.isEnd = !t.isStart || content[i-1] == '/'
			return i + 1
		}
	}
	return len(content)
}

// localName returns the name of an element or an attribute without its namespace prefix.
func localName(name []byte) []byte {
	for i := 1; i < len(name)-1; i++ {
		if name[i] == ':' {
			return name[i+1:]
		}
	}
	return name
}

// is reports whether the tag starts or ends an element with the given name and depth.
func (t *rawTag) is(name string, depth int) bool { return t.depth == depth && string(t.name) == name }

// attribute returns the value of an attribute, or nil if the tag does not have it.
func (t *rawTag) attribute(name string) []byte {
	for rest := t.attributes; ; {
		equals := slices.Index(rest, '=')
		opening := equals + 1
		for opening < len(rest) && rest[opening] <= ' ' {
			opening++
		}
		if equals < 0 || opening == len(rest) {
			return nil
		}
		length := slices.Index(rest[opening+1:], rest[opening])
		if length < 0 {
			return nil
		}
		if string(localName(bytes.TrimSpace(rest[:equals]))) == name {
			return decodeText(rest[opening+1:][:length])
		}
		rest = rest[opening+length+len(`""`):]
	}
}

// columnNumber returns the column that the tag of a cell states, from 1. It returns 0 if the tag states none.
func (t *rawTag) columnNumber() (number int) {
	for _, letter := range bytes.TrimPrefix(t.attribute("r"), []byte("$")) {
		if letter < 'A' || letter > 'Z' {
			break
		}
		number = number*26 + int(letter-'A') + 1
	}
	return number
}

// statedLine returns the line that the tag of a row states, or 0 if it states none.
func (t *rawTag) statedLine() (line int) {
	if position := t.attribute("r"); len(position) > 0 {
		line, _ = strconv.Atoi(string(position))
	}
	return line
}

// mayBeHidden reports whether a tag has the attribute hidden, unless it has a value that programs write in visible rows.
func (t *rawTag) mayBeHidden() bool {
	hidden := string(t.attribute("hidden"))
	return hidden != "" && hidden != "0" && hidden != "false"
}

// decodeText replaces the character references of a text, such as &amp;, and normalizes its line breaks.
func decodeText(text []byte) []byte {
	if !slices.Contains(text, '&') && !slices.Contains(text, '\r') {
		return text
	}
	token, _ := xml.NewDecoder(bytes.NewReader(text)).RawToken() // The sheet's own decoder reports any damage.
	decoded, _ := token.(xml.CharData)
	return decoded
}

// findMergeCells returns a sheet's XML from the start of the element mergeCells, which follows the rows. It returns nil if no
// cells are merged.
func findMergeCells(content []byte) []byte {
	if !bytes.Contains(content, []byte("mergeCells")) {
		return nil
	}
	for tag := range rawTags(content) {
		if tag.isStart && tag.is("mergeCells", rowDepth-1) {
			return content
		}
		content = content[len(tag.source):]
	}
	return nil
}

// dropEmptyElements removes the empty cells and rows of a sheet, unless the position of a later one depends on them. It keeps
// hidden rows and the last row, because a merged cell can give them a value. It overwrites content.
func dropEmptyElements(content []byte) []byte {
	var (
		kept                          = content[:0]
		emptyCellsFrom, emptyRowsFrom int // From these offsets, kept has only empty cells, or only empty rows.
		isInEmptyCell, isInEmptyRow   bool
		line                          int
	)
	for tag := range rawTags(content) {
		switch {
		case tag.is("c", cellDepth):
			if emptyCellsFrom < len(kept) && len(tag.attribute("r")) > 0 {
				kept = kept[:emptyCellsFrom]
			}
			isInEmptyCell = isInEmptyCell || tag.isStart
		case !tag.is("row", rowDepth):
			isInEmptyCell, isInEmptyRow = false, false
		case tag.isStart:
			statedLine := tag.statedLine()
			if statedLine > line {
				kept = kept[:emptyRowsFrom]
			}
			line = max(statedLine, line+1)
			isInEmptyRow = !tag.mayBeHidden()
		default: // The row ends.
			kept = kept[:emptyCellsFrom]
			isInEmptyCell = false
		}
		kept = append(kept, tag.source...)
		if !isInEmptyCell {
			emptyCellsFrom = len(kept)
		}
		if !isInEmptyRow {
			emptyRowsFrom = len(kept)
		}
	}
	return kept
}
