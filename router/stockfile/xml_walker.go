package stockfile

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"strconv"
	"strings"
)

// This file streams the XML of a workbook. It ignores namespace prefixes, which some libraries write.

// maxXMLDepth limits how deeply elements are nested. The deepest elements of a real sheet are at about level 10.
const maxXMLDepth = 100

// xmlWalker iterates over the elements of one XML part of a workbook.
type xmlWalker struct {
	decoder *xml.Decoder
	depth   int
	err     error // The first error. It ends the iteration at all levels.

	checkCanceled func() error
}

// partContent returns a part of the workbook, or nil if it is missing.
func (b *workbook) partContent(name string) []byte {
	content, _ := b.Pkg.Load(name)
	data, _ := content.([]byte)
	return data
}

// walkPart returns a walker for a part of the workbook. A missing part has no elements.
func (b *workbook) walkPart(name string) *xmlWalker { return b.walk(b.partContent(name)) }

func (b *workbook) walk(content []byte) *xmlWalker {
	decoder := xml.NewDecoder(bytes.NewReader(content))
	decoder.CharsetReader = b.CharsetReader
	return &xmlWalker{decoder: decoder, checkCanceled: b.checkCanceled}
}

// nextToken returns the next token inside the element at the given depth, or nil at the end of that element.
func (w *xmlWalker) nextToken(depth int) xml.Token {
	if w.err != nil || w.depth < depth {
		return nil
	}
	token, err := w.decoder.Token()
	if err != nil && !errors.Is(err, io.EOF) {
		w.err = err
	}
	switch token.(type) {
	case xml.StartElement:
		w.depth++
		w.err = w.checkCanceled()
	case xml.EndElement:
		w.depth--
	}
	if w.depth > maxXMLDepth {
		w.err = errors.New("its XML is nested too deeply")
	}
	return token
}

// descendants yields the remaining elements inside the current element, at any depth.
func (w *xmlWalker) descendants(yield func(xml.StartElement) bool) {
	depth := w.depth
	for token := w.nextToken(depth); token != nil; token = w.nextToken(depth) {
		if element, isStart := token.(xml.StartElement); isStart && !yield(element) {
			return
		}
	}
}

// text consumes the current element and returns its text.
func (w *xmlWalker) text() string {
	var text strings.Builder
	depth := w.depth
	for token := w.nextToken(depth); token != nil; token = w.nextToken(depth) {
		if data, isText := token.(xml.CharData); isText {
			text.Write(data)
		}
	}
	return text.String()
}

// attribute returns the value of an attribute, or an empty string if the element does not have it.
func attribute(element xml.StartElement, name string) string {
	for _, a := range element.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

// integerAttribute returns the value of an attribute, or 0 if it is missing or invalid.
func integerAttribute(element xml.StartElement, name string) int {
	value, _ := strconv.Atoi(cmp.Or(attribute(element, name), "0"))
	return value
}

// isStrikethrough reports whether an element turns strikethrough on.
func isStrikethrough(element xml.StartElement) bool {
	value := attribute(element, "val")
	return element.Name.Local == "strike" && value != "0" && value != "false"
}
