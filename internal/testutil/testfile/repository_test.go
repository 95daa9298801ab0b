package testfile

import (
	"maps"
	"os"
	"slices"
	"testing"
	"testing/fstest"

	"stockade/internal/testutil/suite"
)

func TestReadRepositoryOmitsIgnoredFiles(t *testing.T) {
	suite.RequireProgram(t, "git")
	root := t.TempDir()
	err := os.CopyFS(root, fstest.MapFS{
		"go.mod":               {Data: []byte("module shop\n")},
		".gitignore":           {Data: []byte("*.out\n.venv/\n")},
		"docs/new.md":          {},
		"docs/cpu.out":         {},
		"docs/.venv/README.md": {},
		"env/.gitignore":       {Data: []byte("*\n")},
		"env/README.md":        {},
	})
	if err != nil {
		t.Fatal(err)
	}
	expectFiles := func(source string) {
		t.Helper()
		want := []string{".gitignore", "docs/new.md", "go.mod"}
		if got := slices.Sorted(maps.Keys(ReadRepository(t, root))); !slices.Equal(got, want) {
			t.Errorf("the files of %s are %q, want %q", source, got, want)
		}
	}
	expectFiles("a source archive")
	runGit(t, root, "init", "--quiet")
	expectFiles("a checkout")
}
