package stockfile

import (
	"bytes"
	"cmp"
)

// The functions in this file look only at the tags of a sheet, and read no values. They exist for the work that must not
// cost as much as decoding: a template can have millions of formatted empty cells, and an oversized sheet must be rejected
// at once. The decoder reports all damage, except that in the attributes of a dropped element.

// findMergeCells returns a sheet's XML from the start of the element mergeCells, which follows the rows. It returns nil if no
// cells are merged.
func findMergeCells(content []byte) (mergeCells []byte) {
	for len(content) > 0 {
		tag := firstTag(content)
		if !tag.isEnd() && string(tag.name()) == "mergeCells" {
			mergeCells = content
		}
		content = content[len(tag):]
	}
	return mergeCells
}

// countFilledRows returns the number of rows that have a value in the SKU column and in another one. A formula is no value.
// Templates often have formats, formulas, row numbers or units far below their data.
func countFilledRows(content []byte, skuIndex int) (count int) {
	var columnNumber int
	var isFormula, hasSKU, hasOtherValue bool
	for len(content) > 0 {
		tag := firstTag(content)
		switch name := tag.name(); {
		case !tag.isEnd() && string(name) == "c":
			columnNumber = cmp.Or(tag.columnNumber(), columnNumber+1)
			isFormula = false
		case string(name) == "f":
			isFormula = true
		case !tag.isEnd():
		case !isFormula && (string(name) == "v" || string(name) == "is"):
			hasSKU = hasSKU || columnNumber == skuIndex+1
			hasOtherValue = hasOtherValue || columnNumber != skuIndex+1
		case string(name) == "row":
			if hasSKU && hasOtherValue {
				count++
			}
			columnNumber = 0
			hasSKU, hasOtherValue = false, false
		}
		content = content[len(tag):]
	}
	return count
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

// isVisibleByAttribute recognizes the attribute that some programs write in every visible row.
func isVisibleByAttribute(tag rawTag) bool {
	return bytes.Contains(tag, []byte(` hidden="false"`)) || bytes.Contains(tag, []byte(` hidden="0"`))
}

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

// columnNumber returns the column that the tag of a cell names, from 1. It returns 0 if the tag has no position.
func (t rawTag) columnNumber() (number int) {
	_, position, _ := bytes.Cut(t, []byte(" r="))
	for _, letter := range bytes.TrimLeft(position, `"'$`) {
		if letter < 'A' || letter > 'Z' {
			break
		}
		number = number*26 + int(letter-'A') + 1
	}
	return number
}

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
