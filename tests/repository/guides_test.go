package repository

import (
	"html"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests ensure that another test runs each code block of the guides, and that their API paths exist.

// blockTests lists the tests that read code blocks from the pages that they name, with the languages that they read.
var blockTests = map[string][]string{
	"tests/cli/guide_test.go":             {"sh", "json"},
	"tests/e2e/operations_test.go":        {"sh", "python"},
	"examples/shop/tests/test_guide.py":   {"sql", "python"},
	"examples/shop/tests/test_outages.py": {"sql"},
}

// guideSequels lists the pages outside docs/guides that continue a guide, and are tested like one.
var guideSequels = []string{"docs/selling/crash-safe-checkout.md", "docs/operations/restore.md"}

// diagrams lists the beginnings of the code blocks that cannot be run.
var diagrams = []string{"on hand = available", "reserving → reserved"}

var (
	codeBlock = regexp.MustCompile(`(?s)<pre><code(?: class="language-([^"]*)")?>(.*?)</code></pre>`)
	codeSpan  = regexp.MustCompile(`(?s)<code>(.*?)</code>`)
	apiPath   = regexp.MustCompile(`^(?:[A-Z]+ )?(/v1/\S+)$`)
)

// renderedGuides returns the HTML of every guide and sequel, by its path under docs.
func renderedGuides(t *testing.T) map[string]string {
	t.Helper()
	guides := make(map[string]string)
	for name, page := range renderedPages(t) {
		if path.Dir(name) == "docs/guides" || slices.Contains(guideSequels, name) {
			guides[strings.TrimPrefix(name, "docs/")] = page
		}
	}
	if len(guides) == 0 {
		t.Fatal("docs/guides has no pages")
	}
	return guides
}

// TestGuideBlocksAreRun finds code blocks that no test reads.
func TestGuideBlocksAreRun(t *testing.T) {
	files := readRepositoryFiles(t)
	for name, page := range renderedGuides(t) {
		var tested []string
		for test, languages := range blockTests {
			if strings.Contains(files[test], name+`"`) { // A test quotes the page's path.
				tested = append(tested, languages...)
			}
		}
		for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
			language, text := block[1], html.UnescapeString(block[2])
			isDiagram := slices.ContainsFunc(diagrams, func(start string) bool { return strings.HasPrefix(text, start) })
			if !isDiagram && !slices.Contains(tested, language) {
				t.Errorf("%s: no test runs this %q block, because the page's tests read only %q:\n%s", name, language, tested, text)
			}
		}
	}
}

// TestGuidePathsExist finds paths in the running text of the guides that the API does not have.
func TestGuidePathsExist(t *testing.T) {
	document := readRepositoryFiles(t)["router/httpapi/openapi.json"]
	for name, page := range renderedGuides(t) {
		for _, span := range codeSpan.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
			match := apiPath.FindStringSubmatch(html.UnescapeString(span[1]))
			if match != nil && !strings.Contains(document, `"`+match[1]+`": {`) {
				t.Errorf("%s: the API has no path %s", name, match[1])
			}
		}
	}
}
