package problems

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

var update = flag.Bool("update", false, "rewrite the generated files")

const (
	docsPath = "../../docs/errors.md"

	// docsMarker ends the handwritten introduction of the page.
	docsMarker = "<!-- The rest of this page is generated: go test ./router/problems -run Docs -update -->\n"

	docsWidth = 120
)

// TestDocsHaveEveryCode checks that docs/errors.md matches the table of problems.
func TestDocsHaveEveryCode(t *testing.T) {
	page, err := os.ReadFile(docsPath)
	if err != nil {
		t.Fatal(err)
	}
	intro, got, _ := strings.Cut(string(page), docsMarker)
	want := errorReference()
	if *update {
		if err := os.WriteFile(docsPath, []byte(intro+docsMarker+want), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Error("docs/errors.md is out of date: run this test with -update")
	}
}

// errorReference returns Markdown with an index of all codes by HTTP status, followed by a section for each code.
func errorReference() string {
	all := AllExplanations()
	slices.SortFunc(all, func(a, b api.Explanation) int { return strings.Compare(a.Code, b.Code) })

	var page strings.Builder
	page.WriteString("\n## Codes by status\n\n| Status | Kind | Codes |\n|---|---|---|\n" + indexRows(all))
	page.WriteString("\n## All codes\n")
	for _, e := range all {
		fmt.Fprintf(&page, "\n### `%s`\n", e.Code)
		advice, isObjection := strings.CutSuffix(e.Do, overrideAdvice)
		if isObjection {
			e.Title += " ([objection](#objections))"
		}
		page.WriteString(formatParagraph(fmt.Sprintf("**%d %s.** %s", e.Status, e.Title, e.What)))
		if e.Done != nothingChanged {
			page.WriteString(formatParagraph("**Was anything changed?** " + e.Done))
		}
		if e.Retry != defaultRetryAdvice(e.Status) {
			page.WriteString(formatParagraph("**Should you retry?** " + e.Retry))
		}
		page.WriteString(formatParagraph("**What to do:** " + advice))
	}
	return page.String()
}

// indexRows returns one table row for each combination of a status and a kind.
func indexRows(all []api.Explanation) string {
	links := make(map[string][]string)
	for _, e := range all {
		cells := fmt.Sprintf("%d | `%s`", e.Status, byCode[e.Code].kind)
		links[cells] = append(links[cells], fmt.Sprintf("[`%s`](#%[1]s)", e.Code))
	}
	var rows strings.Builder
	for _, cells := range slices.Sorted(maps.Keys(links)) {
		fmt.Fprintf(&rows, "| %s | %s |\n", cells, strings.Join(links[cells], ", "))
	}
	return rows.String()
}

// codeSpanPattern matches the parts of a plain-text explanation that Markdown should show as code.
var codeSpanPattern = regexp.MustCompile(strings.Join([]string{
	`(GET |POST )?/[\w/.?=-]*\w`,                 // Paths.
	`stockade ((cluster|token|backup) )?[a-z-]+`, // Commands.
	`--[a-z-]+`,                                   // Flags.
	`\b[a-z]+(_[a-z]+)+\b|\b[a-z]+=\d`,            // Fields and parameters.
	`reservation\.offered`,                        // Events.
	`Authorization: Bearer TOKEN|Idempotency-Key`, // Headers.
	`If-(None-)?Match|X-Timeout-Ms|Request-Id|\bETag\b`,
}, "|"))

// fieldNamePattern matches a field whose name is an ordinary word.
var fieldNamePattern = regexp.MustCompile(`\b(errors|detail|kind|shard|since|from|booked|backordered|limit|available|expect|plan|shipped) (field|parameter)\b`)

// formatParagraph formats an explanation as a wrapped Markdown paragraph, preceded by an empty line.
func formatParagraph(text string) string {
	text = fieldNamePattern.ReplaceAllString(codeSpanPattern.ReplaceAllString(text, "`$0`"), "`$1` $2")
	var lines []string
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, " *", " `*`")) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= docsWidth {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return "\n" + strings.Join(lines, "\n") + "\n"
}
