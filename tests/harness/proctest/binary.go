package proctest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
)

// CurrentBinary returns the path of the stockade binary of this checkout, which it builds on first use. It skips the
// test outside the full suite.
func CurrentBinary(t *testing.T) string {
	t.Helper()
	suite.Require(t, suite.Full)
	path, err := BuildCurrentBinary()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// BuildCurrentBinary is like CurrentBinary, for a test that also runs in the quick suite.
var BuildCurrentBinary = sync.OnceValues(func() (string, error) {
	path := filepath.Join(BinDir, "stockade")
	return path, errors.Join(BuildBinary(path), registerSources())
})

// BuildBinary builds cmd/stockade with extra flags for "go build", and writes the binary to path.
func BuildBinary(path string, flags ...string) error {
	args := slices.Concat([]string{"build", "-C", RepositoryRoot, "-buildvcs=false", "-o", path}, flags, []string{"./cmd/stockade"})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("build the binary: %w: %s", err, out)
	}
	return nil
}

// registerSources opens the source directories and the embedded files of the binary. The go command discards a cached
// test result when a file that the test opened changes, but it does not know which files a child process has read.
func registerSources() error {
	const format = `{{if and .Module .Module.Main}}{{.Dir}}{{range .EmbedFiles}}{{"\n"}}{{$.Dir}}/{{.}}{{end}}{{end}}`
	out, err := exec.Command("go", "list", "-C", RepositoryRoot, "-buildvcs=false", "-deps", "-f", format, "./cmd/stockade").Output()
	if err != nil {
		return fmt.Errorf("list the binary's sources: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		source, err := os.Open(strings.TrimSuffix(line, "\n"))
		if err != nil {
			return err
		}
		_ = source.Close()
	}
	return nil
}

// RunCommand runs the binary with args, and waits until it exits.
func RunCommand(t *testing.T, args ...string) clitest.Result {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), CurrentBinary(t), args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Errorf("start stockade %v: %v", args, err) // Callers can be on any goroutine, so this must not be Fatal.
	}
	return clitest.Result{ExitCode: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
}

// WaitUntilHealthy runs "stockade health --wait" with the given flags. It allows all warnings, because a busy machine
// causes warnings about latency.
func WaitUntilHealthy(t *testing.T, flags ...string) {
	t.Helper()
	result := RunCommand(t, append([]string{"health", "--wait", clitest.Timeout.String()}, flags...)...)
	if result.ExitCode != clitest.ExitOK {
		t.Errorf("stockade health exited with code %d, want 0", result.ExitCode)
	}
	for line := range strings.Lines(result.Stderr) {
		if !strings.HasPrefix(line, "Warning: ") && !strings.HasPrefix(line, "Waiting: ") {
			t.Errorf("stockade health printed %q, want only warnings and progress", line)
		}
	}
}
