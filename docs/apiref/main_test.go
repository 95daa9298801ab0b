package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	specPath     = "../../router/httpapi/openapi.json"
	referenceDir = "../reference"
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
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		pages[filepath.Base(path)] = string(text)
	}
	return pages
}

func TestReferenceIsCurrent(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "obsolete.md"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := generate(specPath, dir); err != nil {
		t.Fatal(err)
	}
	want, got := readPages(t, dir), readPages(t, referenceDir)
	for name := range want {
		if got[name] != want[name] {
			t.Errorf("docs/reference/%s is out of date: run go generate ./docs", name)
		}
	}
	if len(got) != len(want) {
		t.Errorf("docs/reference has %d pages, want %d: run go generate ./docs", len(got), len(want))
	}
}

func TestEveryOperationHasASection(t *testing.T) {
	s, pages := loadSpec(t), readPages(t, referenceDir)
	operations := s.operations(s.Paths)
	if want := strings.Count(readText(t, specPath), `"operationId"`) - len(s.Webhooks); len(operations) != want {
		t.Fatalf("found %d operations, want %d", len(operations), want)
	}
	for _, op := range operations {
		_, section, _ := strings.Cut(pages[resourcePageName(tag{Name: op.Tags[0]})], "\n## "+op.heading()+"\n")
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
		Example:     &requestExample{Target: "/a?b=1&c=2", Headers: ordered[string]{{"If-None-Match", "*"}}},
		RequestBody: &requestBody{Content: ordered[mediaType]{{jsonType, mediaType{Example: []byte(`{ "reason": "it's broken" }`)}}}},
	}
	want := `curl -X POST 'http://host/a?b=1&c=2' \
  -H 'If-None-Match: *' \
  --json '{"reason":"it'\''s broken"}'`
	if got := curlCommand(op); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
