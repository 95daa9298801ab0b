// Package scripts tests the scripts of the build in temporary Git repositories.
package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
)

// repository is a temporary Git repository.
type repository struct {
	t   *testing.T
	dir string
}

// newRepository creates a repository whose branch main has one commit, with copies of the given files of the project.
func newRepository(t *testing.T, files ...string) repository {
	t.Helper()
	needTools(t, "git", "bash")
	r := repository{t: t, dir: t.TempDir()}
	for _, name := range files {
		r.write(name, testfile.Read(t, filepath.Join("..", name)))
	}
	r.mustRun("git init -q -b main && git add . && git commit -q -m first")
	return r
}

// needTools skips the test if a program is missing, so that "go test ./..." needs only Go.
func needTools(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		suite.RequireProgram(t, name)
	}
}

// write creates an executable file.
func (r repository) write(name, text string) {
	r.t.Helper()
	path := filepath.Join(r.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		r.t.Fatal(err)
	}
}

// run runs a shell command in the repository, and returns its output. The command inherits no settings of Git or make.
func (r repository) run(command string) (string, error) {
	cmd := exec.CommandContext(r.t.Context(), "sh", "-c", command)
	cmd.Dir = r.dir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@localhost",
		"GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@localhost",
	}
	output, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

func (r repository) mustRun(command string) string {
	r.t.Helper()
	output, err := r.run(command)
	if err != nil {
		r.t.Fatalf("%s failed: %v\n%s", command, err, output)
	}
	return output
}
