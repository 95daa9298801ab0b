package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"stockade/internal/testutil/clitest"
)

// currentBinary returns the path of the stockade binary of this checkout, which it builds on first use. It skips the
// test under -short.
func currentBinary(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes: make check")
	}
	path, err := buildCurrentBinary()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

var buildCurrentBinary = sync.OnceValues(func() (string, error) {
	path := filepath.Join(binDir, "stockade")
	return path, errors.Join(buildBinary(path), registerSources())
})

// buildBinary builds cmd/stockade with extra flags for "go build", and writes the binary to path.
func buildBinary(path string, flags ...string) error {
	args := slices.Concat([]string{"build", "-C", repositoryRoot, "-buildvcs=false", "-o", path}, flags, []string{"./cmd/stockade"})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("build the binary: %w: %s", err, out)
	}
	return nil
}

// registerSources opens the source directories and the embedded files of the binary. The go command discards a cached
// test result when a file that the test opened changes, but it does not know which files a child process has read.
func registerSources() error {
	const format = `{{if and .Module .Module.Main}}{{.Dir}}{{range .EmbedFiles}}{{"\n"}}{{$.Dir}}/{{.}}{{end}}{{end}}`
	out, err := exec.Command("go", "list", "-C", repositoryRoot, "-buildvcs=false", "-deps", "-f", format, "./cmd/stockade").Output()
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

// runCommand runs the binary with args, and waits until it exits.
func runCommand(t *testing.T, args ...string) clitest.Result {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), currentBinary(t), args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Errorf("start stockade %v: %v", args, err) // Callers can be on any goroutine, so this must not be Fatal.
	}
	return clitest.Result{ExitCode: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
}

// startDev starts "stockade dev" on free ports, and waits until it is ready. At the end of the test, the process must
// stop gracefully.
func startDev(t *testing.T, flags ...string) *process {
	t.Helper()
	p := &process{id: "dev", dir: t.TempDir(), args: append(clitest.WithFreePortFlags("dev"), flags...)}
	p.startWithCleanup(t)
	p.waitUntilReady(t)
	t.Cleanup(func() {
		p.signal(t, syscall.SIGTERM)
		if code := p.wait(t); code != clitest.ExitOK {
			t.Errorf("dev exited with code %d, want %d", code, clitest.ExitOK)
		}
	})
	return p
}
