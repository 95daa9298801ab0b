package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	specPath     = "../../../router/httpapi/openapi.json"
	referenceDir = "../../../docs/reference"
)

func loadSpec(t *testing.T) *spec {
	t.Helper()
	s, err := readSpec(specPath)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func readPages(t *testing.T, dir string) map[string]string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	pages := make(map[string]string)
	for _, path := range paths {
		pages[filepath.Base(path)] = readText(t, path)
	}
	return pages
}

func TestReferenceIsCurrent(t *testing.T) {
	dir := t.TempDir()
	if err := generate(specPath, dir); err != nil {
		t.Fatal(err)
	}
	want, got := readPages(t, dir), readPages(t, referenceDir)
	for name := range want {
		if got[name] != want[name] {
			t.Errorf("docs/reference/%s is out of date: run go generate ./internal/manual", name)
		}
	}
	if len(got) != len(want) {
		t.Errorf("docs/reference has %d pages, want %d: run go generate ./internal/manual", len(got), len(want))
	}
}

func TestOnlyGeneratedPagesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"obsolete.md": generatedNotice, "guide.md": "# Guide"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := generate(specPath, dir); err != nil {
		t.Fatal(err)
	}
	if pages := readPages(t, dir); pages["obsolete.md"] != "" || pages["guide.md"] == "" {
		t.Errorf("obsolete.md contains %q and guide.md contains %q, want only guide.md", pages["obsolete.md"], pages["guide.md"])
	}
}

// TestCommonPartsAppearOnce checks that the index page describes the common headers and errors,
// and that an operation shows them only where it has its own rules.
func TestCommonPartsAppearOnce(t *testing.T) {
	pages := readPages(t, referenceDir)
	for _, common := range []string{"| `Request-Id` | header", "[`rate-limited`]", "[`cross-origin-refused`]"} {
		for name, text := range pages {
			if got, want := strings.Contains(text, common), name == indexPage; got != want {
				t.Errorf("%s contains %s: %v, want %v", name, common, got, want)
			}
		}
	}
	for _, specific := range []string{"| `X-Timeout-Ms` |", "[`events-compacted`]"} {
		if !strings.Contains(pages["events.md"], specific) {
			t.Errorf("events.md lacks %s", specific)
		}
	}
}

func TestDescribeAddsOnlyWhatIsMissing(t *testing.T) {
	r := &renderer{spec: new(spec), linkReplacer: strings.NewReplacer()}
	low, high := int64(1), int64(1000)
	for _, c := range []struct {
		description string
		schema      schema
		added       string
	}{
		{"From 1 to 1,000.", schema{MinItems: &low, MaxItems: &high}, ""},
		{"Up to 1,000,000 in total.", schema{Minimum: &low, Maximum: &high}, " Range: 1 to 1,000."},
		{"Either `a` or `b`.", schema{Enum: []any{"a", "b"}}, ""},
		{"Usually `a`.", schema{Enum: []any{"a", "b"}}, " Values: `a`, `b`."},
		{"A code.", schema{Enum: []any{"a"}, EnumGuidePath: "errors.md"}, " See the [list of values](../errors.md)."},
	} {
		if got, want := r.describeWithConstraints(c.description, &c.schema), c.description+c.added; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestBodyRulesAppearOnce(t *testing.T) {
	const rule = "Omit the body to confirm all units."
	for _, description := range []string{"Sells the units.", "Sells the units. " + rule} {
		r := &renderer{spec: new(spec), linkReplacer: strings.NewReplacer()}
		body := &schema{Description: "A request. " + rule}
		p := newPage("Title")
		p.add(description)
		r.addRequestBody(p, operation{
			Description: description,
			RequestBody: &requestBody{Required: true, Content: orderedObject[mediaType]{{jsonMediaType, mediaType{Schema: body}}}},
		})
		if got := strings.Count(p.String(), rule); got != 1 {
			t.Errorf("with the description %q, the rule appears %d times, want 1", description, got)
		}
	}
}

func TestTagSectionsFollowTheOperationList(t *testing.T) {
	s := loadSpec(t)
	s.Tags[0].Description = "Introduction.\n\n## Shared rules\n\nCall `GET /v1/skus` first."
	pages, err := renderPages(s)
	if err != nil {
		t.Fatal(err)
	}
	rest := pages[resourcePageName(s.Tags[0].Name)]
	for _, want := range []string{"Introduction.", "| Operation |", "## Shared rules\n\nCall [`GET /v1/skus`](", "## POST "} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("the page lacks %q, or has it too early", want)
		}
	}
}

func TestEveryOperationHasASection(t *testing.T) {
	s, pages := loadSpec(t), readPages(t, referenceDir)
	operations := s.operations(s.Paths)
	if want := strings.Count(readText(t, specPath), `"operationId"`) - len(s.Webhooks); len(operations) != want {
		t.Fatalf("found %d operations, want %d", len(operations), want)
	}
	for _, op := range operations {
		_, section, _ := strings.Cut(pages[resourcePageName(op.Tags[0])], "\n## "+op.heading()+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for _, want := range []string{"Port: ", "### Response", "```sh\ncurl ", "```http\nHTTP/1.1 2", "### Errors"} {
			if !strings.Contains(section, want) {
				t.Errorf("the section of %s lacks %q", op.heading(), want)
			}
		}
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestIncompleteOperationIsRejected(t *testing.T) {
	for want, damage := range map[string]func(*operation){
		"x-example":       func(op *operation) { op.Example = nil },
		"exactly one tag": func(op *operation) { op.Tags = []string{"Undeclared"} },
	} {
		s := loadSpec(t)
		damage(s.Paths[0].value.Post)
		if _, err := renderPages(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %q", err, want)
		}
	}
}

func TestCurlCommandQuotesForTheShell(t *testing.T) {
	op := operation{
		method:      "POST",
		Servers:     []server{{URL: "http://host"}},
		Example:     &example{Target: "/a?b=1&c=2", Headers: orderedObject[string]{{"If-None-Match", "*"}}},
		RequestBody: &requestBody{Content: orderedObject[mediaType]{{jsonMediaType, mediaType{Example: []byte(`{ "reason": "it's broken" }`)}}}},
	}
	want := `curl -X POST 'http://host/a?b=1&c=2' \
  -H 'If-None-Match: *' \
  --json '{"reason":"it'\''s broken"}'`
	if got := curlCommand(op); got != want {
		t.Errorf("curlCommand returned\n%s\nwant\n%s", got, want)
	}
}
