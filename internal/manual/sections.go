package manual

import (
	"regexp"
	"strings"

	"github.com/yuin/goldmark/ast"
	tableast "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// Section is the part of a page from one heading to the next, as plain text.
type Section struct {
	Heading string
	Anchor  string
	// Summary is an emphasized paragraph directly below the heading. In the reference, it names the operation of a route.
	Summary  string
	Passages []Passage
}

// Passage is a paragraph, a list item, a table row or a code block.
type Passage struct {
	Text string
	// Subject is the first cell of a table row, such as the flag or the term that the row explains.
	Subject string
	// IsLabel marks a paragraph that only classifies its section, such as the summary or "Severity: warning".
	IsLabel bool
	IsCode  bool
}

// labelName matches the start of the labels that the runbooks and the reference have. A pattern for any name before a colon
// would also match sentences, such as warnings.
var labelName = regexp.MustCompile(`^(Severity|Port|Client methods|See also): `)

// Sections returns the sections of a page in order. The heading of the first section is the page's title.
func Sections(markdown []byte) []Section {
	context := parser.NewContext(parser.WithIDs(anchorCounts{}))
	page := newConverter().Parser().Parse(text.NewReader(markdown), parser.WithContext(context))

	var sections []Section
	addPassage := func(passage Passage) {
		if len(sections) > 0 {
			last := &sections[len(sections)-1]
			last.Passages = append(last.Passages, passage)
		}
	}
	_ = ast.Walk(page, func(node ast.Node, isEntering bool) (ast.WalkStatus, error) { // The visitor returns no error.
		if !isEntering {
			return ast.WalkContinue, nil
		}
		switch node := node.(type) {
		case *ast.Heading:
			id, _ := node.AttributeString("id")
			anchor, _ := id.([]byte)
			sections = append(sections, Section{Heading: plainText(node, markdown), Anchor: string(anchor), Summary: summaryOf(node, markdown)})
		case *ast.Paragraph, *ast.TextBlock:
			addPassage(Passage{Text: plainText(node, markdown), IsLabel: isLabel(node, markdown)})
		case *tableast.TableRow:
			addPassage(Passage{Text: plainText(node, markdown), Subject: plainText(node.FirstChild(), markdown)})
		case *ast.FencedCodeBlock:
			if isShown := string(node.Language(markdown)) != "mermaid"; isShown {
				addPassage(Passage{Text: collapseSpaces(string(node.Lines().Value(markdown))), IsCode: true})
			}
		default:
			return ast.WalkContinue, nil
		}
		return ast.WalkSkipChildren, nil
	})
	return sections
}

func summaryOf(heading *ast.Heading, markdown []byte) string {
	paragraph, isParagraph := heading.NextSibling().(*ast.Paragraph)
	if !isParagraph || paragraph.ChildCount() != 1 || paragraph.FirstChild().Kind() != ast.KindEmphasis {
		return ""
	}
	return plainText(paragraph, markdown)
}

// isLabel reports whether a paragraph is a summary, or a name with its value.
func isLabel(paragraph ast.Node, markdown []byte) bool {
	if heading, isBelowHeading := paragraph.PreviousSibling().(*ast.Heading); isBelowHeading && summaryOf(heading, markdown) != "" {
		return true
	}
	return labelName.MatchString(plainText(paragraph, markdown))
}

// plainText returns the text that a reader sees in a node, on one line. A middle dot separates the cells of a row.
func plainText(root ast.Node, markdown []byte) string {
	var plain strings.Builder
	_ = ast.Walk(root, func(node ast.Node, isEntering bool) (ast.WalkStatus, error) { // The visitor returns no error.
		if !isEntering {
			return ast.WalkContinue, nil
		}
		switch node := node.(type) {
		case *ast.Image:
			return ast.WalkSkipChildren, nil
		case *tableast.TableCell:
			if node.PreviousSibling() != nil && node.HasChildren() {
				plain.WriteString(" · ")
			}
		case *ast.AutoLink:
			plain.Write(node.Label(markdown))
		case *ast.Text:
			plain.Write(node.Value(markdown))
			if node.SoftLineBreak() || node.HardLineBreak() {
				plain.WriteByte(' ')
			}
		}
		return ast.WalkContinue, nil
	})
	return collapseSpaces(plain.String())
}

func collapseSpaces(s string) string { return strings.Join(strings.Fields(s), " ") }
