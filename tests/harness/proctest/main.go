package proctest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/platform"
	"stockade/internal/testutil/clitest"
)

// RepositoryRoot is the absolute path of the repository. It stays valid if a test changes its working directory.
var RepositoryRoot string

// BinDir is the temporary directory for the binary under test.
var BinDir string

// Main runs the tests of a package and exits. It gives them their own temporary directory, so that leftovers on the
// machine, such as those of a killed "stockade dev", do not affect them.
func Main(m *testing.M) {
	// Child processes inherit this setting, so they do not execute themselves a second time to apply it. A second
	// execution would undo the patches that some tests apply to the code of a process.
	platform.SetTimerSlack(time.Millisecond)
	clitest.ClearSettings()
	code, err := runTests(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// runTests prepares the environment, runs the tests, cleans up, and returns the exit code.
func runTests(m *testing.M) (code int, err error) {
	RepositoryRoot, err = filepath.Abs("../..")
	if err != nil {
		return 1, err
	}
	dir, err := os.MkdirTemp("", "stockade-test-*")
	if err != nil {
		return 1, err
	}
	BinDir = filepath.Join(dir, "bin")
	if err := os.Setenv("TMPDIR", dir); err != nil {
		return 1, err
	}
	code = m.Run()
	return code, os.RemoveAll(dir)
}
