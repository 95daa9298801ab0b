package stockade_test

import (
	"html"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests ensure that another test runs each command and sample of the guides.

const (
	packagesTest = "deploy/release/test.sh"
	systemdTest  = "deploy/systemd/test.sh"
)

// blockTests lists the tests that read code blocks from the pages that they name, with the languages that they read.
var blockTests = map[string][]string{
	"cmd/stockade/guide_test.go":        {"sh", "json"},
	"tests/e2e/operations_test.go":      {"sh", "python"},
	"examples/shop/tests/test_guide.py": {"sql", "python"},
}

// diagrams lists the beginnings of the code blocks that cannot be run.
var diagrams = []string{"on hand = available", "reserving → reserved"}

// commandTests maps the commands that no test can read from a block to the file that runs them verbatim. These are the
// commands in running text, and the systemctl commands, which TestOperations only simulates.
var commandTests = map[string]string{
	"go install ./cmd/stockade": "README.md", // TestFreshClone runs the quick tour.
	"make shop":                 "examples/shop/tests/test_web.py",
	"stockade sku pause NAME":   "cmd/stockade/guide_test.go",
	`up{job="stockade"}`:        "tests/e2e/dashboards_test.go",

	"stockade bench crowd --rate 20000 --duration 60s --stock 1000 --client": "cmd/stockade/bench_test.go",

	"apt install ./FILE": packagesTest,
	"dnf install ./FILE": packagesTest,
	"stockade node --config /etc/stockade/node.yaml --data-dir /var/lib/stockade": packagesTest,

	"chown -R stockade /etc/stockade/certs":        systemdTest,
	"journalctl -u stockade@node":                  systemdTest,
	"make release":                                 systemdTest,
	"systemctl enable --now stockade-backup.timer": systemdTest,
	"systemctl enable --now stockade@node":         systemdTest,
	"systemctl restart stockade@node":              systemdTest,
	"systemctl restart stockade@router":            systemdTest,
	"systemctl start stockade-backup":              systemdTest,
	"systemctl start stockade@node":                systemdTest,
	"systemctl stop stockade@node":                 systemdTest,
	"timedatectl":                                  systemdTest,
}

var (
	codeBlock     = regexp.MustCompile(`(?s)<pre><code(?: class="language-([^"]*)")?>(.*?)</code></pre>`)
	codeSpan      = regexp.MustCompile(`(?s)<code>(.*?)</code>`)
	systemctlLine = regexp.MustCompile(`(?m)^systemctl .*`)
	// commandWithArguments matches the code spans that are commands, unlike those that are fields, values or paths.
	commandWithArguments = regexp.MustCompile(`^[a-z][a-z0-9-]* `)
	// commandName matches a mention of one of Stockade's commands, which TestDocumentedCommandsExist checks.
	commandName = regexp.MustCompile(`^stockade( [a-z][a-z-]*)+$`)
	apiPath     = regexp.MustCompile(`^(?:[A-Z]+ )?(/v1/\S+)$`)
)

// renderedGuides returns the HTML of every guide, by its path under docs.
func renderedGuides(t *testing.T) map[string]string {
	t.Helper()
	guides := make(map[string]string)
	for name, page := range renderedPages(t) {
		if path.Dir(name) == "docs/guides" {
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
			if strings.Contains(files[test], name+`"`) {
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

// TestGuideCommandsAreRun compares the guides with commandTests, and commandTests with the files that it names.
func TestGuideCommandsAreRun(t *testing.T) {
	files := readRepositoryFiles(t)
	documented := make(map[string]bool)
	for name, page := range renderedGuides(t) {
		for _, code := range spansAndSystemctlLines(page) {
			documented[code] = true
			if commandWithArguments.MatchString(code) && !commandName.MatchString(code) && commandTests[code] == "" {
				t.Errorf("%s: no test runs %q. Move it into a block, or run it in a test and add it to commandTests", name, code)
			}
			if m := apiPath.FindStringSubmatch(code); m != nil && !strings.Contains(files["router/httpapi/openapi.json"], `"`+m[1]+`": {`) {
				t.Errorf("%s: the API has no path %s", name, m[1])
			}
		}
	}
	for command, test := range commandTests {
		if !documented[command] {
			t.Errorf("commandTests lists %q, but no guide has that command", command)
		}
		if !containsCommand(files[test], strings.ReplaceAll(command, "FILE", "$FILE")) {
			t.Errorf("%s does not run %q", test, command)
		}
	}
}

// spansAndSystemctlLines returns the text of a page's code spans, and the systemctl commands in its blocks.
func spansAndSystemctlLines(page string) []string {
	var found []string
	for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
		found = append(found, systemctlLine.FindAllString(html.UnescapeString(block[2]), -1)...)
	}
	for _, span := range codeSpan.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		found = append(found, html.UnescapeString(span[1]))
	}
	return found
}

// containsCommand reports whether source has the command outside a comment, and without further arguments.
func containsCommand(source, command string) bool {
	const endOfCommand = "($|[\"`;)]| [>|&])"
	return regexp.MustCompile(`(?m)^\s*([^#/\s][^#\n]*)?` + regexp.QuoteMeta(command) + endOfCommand).MatchString(source)
}
