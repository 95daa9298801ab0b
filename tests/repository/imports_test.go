package repository

import (
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"
)

// TestInternalImportsNoHigherLayer covers the tests too, and the files of all operating systems.
func TestInternalImportsNoHigherLayer(t *testing.T) {
	higherLayer := regexp.MustCompile(`^"stockade/(raftfsm|shard|router|cmd|bench|tests)[/"]`)
	for name, text := range readRepositoryFiles(t) {
		if !strings.HasPrefix(name, "internal/") || !strings.HasSuffix(name, ".go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, imported := range file.Imports {
			if higherLayer.MatchString(imported.Path.Value) {
				t.Errorf("%s imports %s, but internal must not depend on a higher layer", name, imported.Path.Value)
			}
		}
	}
}
