package stockfile

import "bytes"

// The functions in this file look only at the names of a sheet's tags, which is many times faster than decoding them. They
// read no values, and leave all damage for the decoder to report.

// sheetOutline is what must be known about a sheet before its rows are decoded.
type sheetOutline struct {
	// filledRows counts the rows with at least two values that are not formulas. Templates often have formats, formulas or
	// row numbers far below their data.
	filledRows int
	// mergeCells is the XML from the start of that element, which follows the rows. It is nil if no cells are merged.
	mergeCells []byte
}

// outlineSheet returns the outline of a sheet's XML.
func outlineSheet(content []byte) (outline sheetOutline) {
	values := 0
	for len(content) > 0 {
		tag := firstTag(content)
		switch name := tag.name(); {
		case !tag.isEnd() && string(name) == "mergeCells":
			outline.mergeCells = content
		case !tag.isEnd() && string(name) == "f":
			values--
		case !tag.isEnd():
		case string(name) == "v" || string(name) == "is":
			values++
		case string(name) == "row":
			if values > 1 {
				outline.filledRows++
			}
			values = 0
		}
		content = content[len(tag):]
	}
	return outline
}

// dropEmptyElements removes the empty cells and rows of a sheet, unless the position of a later one depends on them. It keeps
// hidden rows and the last row, because a merged cell can give them a value. It overwrites content.
func dropEmptyElements(content []byte) []byte { return dropEmpty(dropEmpty(content, "c"), "row") }

// dropEmpty is dropEmptyElements for the elements with one name.
func dropEmpty(content []byte, name string) []byte {
	kept := content[:0]
	emptyFrom := 0 // All elements in kept[emptyFrom:] are empty.
	for len(content) > 0 {
		tag := firstTag(content)
		if bytes.HasPrefix(tag, []byte("<!")) { // A comment or a CDATA section can contain text that looks like tags.
			break
		}
		length := len(tag)
		isEmpty := false
		switch tagName := tag.name(); {
		case string(tagName) == name && !tag.isEnd():
			if bytes.Contains(tag, []byte(` r="`)) {
				kept = kept[:emptyFrom]
			}
			length, isEmpty = measureIfEmpty(content, tag)
		case name == "c" && string(tagName) == "row" && tag.isEnd():
			kept = kept[:emptyFrom]
		}
		kept = append(kept, content[:length]...)
		content = content[length:]
		if !isEmpty {
			emptyFrom = len(kept)
		}
	}
	return append(kept, content...)
}

// measureIfEmpty returns the length of the element at the start of content, if it is empty and not hidden. Otherwise, it
// returns the length of its start tag.
func measureIfEmpty(content []byte, start rawTag) (length int, isEmpty bool) {
	if bytes.Contains(start, []byte("hidden")) && !isVisibleByAttribute(start) {
		return len(start), false
	}
	if bytes.HasSuffix(bytes.TrimSpace(start), []byte("/>")) {
		return len(start), true
	}
	if next := firstTag(content[len(start):]); next.isEnd() && bytes.Equal(next.name(), start.name()) {
		return len(start) + len(next), true
	}
	return len(start), false
}

// isVisibleByAttribute recognizes the attribute that LibreOffice writes in every visible row.
func isVisibleByAttribute(tag rawTag) bool { return bytes.Contains(tag, []byte(` hidden="false"`)) }

// rawTag is an XML tag together with the text that follows it.
type rawTag []byte

// firstTag returns the tag at the start of some XML.
func firstTag(content []byte) rawTag {
	for i := 1; i < len(content); i++ {
		if content[i] == '<' {
			return content[:i]
		}
	}
	return content
}

func (t rawTag) isEnd() bool { return len(t) > 1 && t[1] == '/' }

// name returns the name of the tag's element, without a namespace prefix.
func (t rawTag) name() []byte {
	start := min(1, len(t))
	if t.isEnd() {
		start = 2
	}
	for i := start; i < len(t); i++ {
		switch t[i] {
		case ':':
			start = i + 1
		case '>', '/', ' ', '\t', '\r', '\n':
			return t[start:i]
		}
	}
	return nil
}
