// Package docs has the pages that the program shows itself.
package docs

import (
	"bytes"
	"embed"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
)

// Pages are the runbooks, which say what to do when an alert fires, and the pages that these lead to.
//
//go:embed runbooks/*.md operations.md events.md
var Pages embed.FS

// HTML gives one of them, such as runbooks/StockadeDown.md, as a part of a web page.
func HTML(name string) ([]byte, error) {
	text, err := Pages.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var html bytes.Buffer
	err = goldmark.New(goldmark.WithExtensions(extension.Table), goldmark.WithParserOptions(parser.WithAutoHeadingID())).Convert(text, &html)
	return html.Bytes(), err
}
