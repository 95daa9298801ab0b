package manual

import (
	"bytes"
	"strconv"
	"strings"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// RenderPage renders a page, such as runbooks/StockadeDown.md, as an HTML fragment.
func RenderPage(name string) ([]byte, error) {
	markdown, err := ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Render(markdown)
}

func newConverter() goldmark.Markdown {
	return goldmark.New(goldmark.WithExtensions(extension.Table), goldmark.WithParserOptions(parser.WithAutoHeadingID()))
}

// linkDestinations returns the set of the destinations of all links on a page.
func linkDestinations(markdown []byte) map[string]bool {
	destinations := make(map[string]bool)
	page := newConverter().Parser().Parse(text.NewReader(markdown))
	_ = ast.Walk(page, func(node ast.Node, _ bool) (ast.WalkStatus, error) { // The visitor returns no error.
		if link, isLink := node.(*ast.Link); isLink {
			destinations[string(link.Destination)] = true
		}
		return ast.WalkContinue, nil
	})
	return destinations
}

// Render converts Markdown to an HTML fragment. Headings get the same anchors as on GitHub,
// so that a link to a section works both in the repository and in the console.
func Render(markdown []byte) ([]byte, error) {
	context := parser.NewContext(parser.WithIDs(anchorCounts{}))
	var html bytes.Buffer
	err := newConverter().Convert(markdown, &html, parser.WithContext(context))
	return html.Bytes(), err
}

// Anchor returns the URL fragment of a heading: its text in lower case, with hyphens for spaces
// and without punctuation.
func Anchor(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-', r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

// anchorCounts counts how often each anchor occurs on a page. It implements parser.IDs.
type anchorCounts map[string]int

// Generate returns the anchor of a heading, with a number appended if the heading occurred before.
func (a anchorCounts) Generate(heading []byte, _ ast.NodeKind) []byte {
	anchor := Anchor(string(heading))
	earlier := a[anchor]
	a[anchor]++
	if earlier > 0 {
		anchor += "-" + strconv.Itoa(earlier)
	}
	return []byte(anchor)
}

// Put records an anchor that a heading sets explicitly.
func (a anchorCounts) Put(anchor []byte) { a[string(anchor)]++ }
