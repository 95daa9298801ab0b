package testfile

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// ReadRepository returns the content of the files in a checkout or in an unpacked source archive, by their paths from
// root. It omits the files that Git ignores, unless Git is not installed.
func ReadRepository(t *testing.T, root string) map[string]string {
	t.Helper()
	omitted := ignoredPaths(t, root)
	omitted[".git"] = true

	// Git could list the files too, but "go test" would then not notice a new file, and would show a cached result.
	files := make(map[string]string)
	tree := os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case omitted[name] && entry.IsDir():
			return fs.SkipDir
		case omitted[name] || !entry.Type().IsRegular():
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		files[name] = string(text)
		return err
	})
	if err != nil || files["go.mod"] == "" {
		t.Fatalf("reading the repository returned %d files and the error %v, want go.mod and no error", len(files), err)
	}
	return files
}

// ignoredPaths returns the files and directories that Git ignores.
func ignoredPaths(t *testing.T, root string) map[string]bool {
	t.Helper()
	ignored := make(map[string]bool)
	if _, err := exec.LookPath("git"); err != nil {
		return ignored
	}
	gitDir := ".git"
	if _, err := os.Stat(filepath.Join(root, gitDir)); err != nil {
		// A source archive has the .gitignore files, but Git applies them only for a repository.
		gitDir = t.TempDir()
		runGit(t, root, "init", "--quiet", "--bare", gitDir)
	}
	list := runGit(t, root, "--git-dir", gitDir, "--work-tree", ".",
		"ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
	for name := range strings.SplitSeq(list, "\x00") {
		ignored[strings.TrimSuffix(name, "/")] = true
	}
	return ignored
}

func runGit(t *testing.T, dir string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Dir = dir
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("git %v failed: %v\n%s", args, err, &stderr)
	}
	return string(output)
}
