package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/platform"
	"stockade/internal/testutil/testseed"
)

// repositoryRoot is the absolute path of the repository. It stays valid if a test changes its working directory.
var repositoryRoot string

// binDir is the temporary directory for the binary under test.
var binDir string

// TestMain gives the tests their own temporary directory, so that leftovers on the machine, such as those of a killed
// "stockade dev", do not affect them.
func TestMain(m *testing.M) {
	// Child processes inherit this setting, so they do not execute themselves a second time to apply it. A second
	// execution would undo the patches of advanceClock.
	platform.SetTimerSlack(time.Millisecond)
	code, err := runTests(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// runTests prepares the environment, runs the tests, cleans up, and returns the exit code.
func runTests(m *testing.M) (code int, err error) {
	repositoryRoot, err = filepath.Abs("../..")
	if err != nil {
		return 1, err
	}
	dir, err := os.MkdirTemp("", "stockade-test-*")
	if err != nil {
		return 1, err
	}
	binDir = filepath.Join(dir, "bin")
	if err := os.Setenv("TMPDIR", dir); err != nil {
		return 1, err
	}
	code = m.Run()
	return code, os.RemoveAll(dir)
}

// chooseSeed returns the seed that testseed.Env sets, or a random seed. A seed repeats the random choices of a run but
// not its timing, so reproducing a failure can take several attempts.
func chooseSeed(t *testing.T) uint64 {
	t.Helper()
	if seed, ok := testseed.FromEnv(t); ok {
		return seed
	}
	return rand.Uint64()
}
