package suite

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

// logEnv names a file to which all test binaries of "make check" append the decisions of Require. At the end,
// scripts/forgotten-tests.awk finds the tests that every step has skipped.
const logEnv = "TEST_SUITE_LOG"

// logDecision appends a line such as "skipped full ./shard TestPowerLoss" to the log, if there is one.
func logDecision(t testing.TB, required Suite, runs bool) error {
	path := os.Getenv(logEnv)
	if path == "" {
		return nil
	}
	decision := "skipped"
	if runs {
		decision = "ran"
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	directory, name := Locate(t)
	_, err = fmt.Fprintln(file, decision, required, directory, name) // A single write does not mix with other writes.
	return errors.Join(err, file.Close())
}

// Locate returns the directory of a test's package and the name of its top-level test, as "go test" takes them in the
// root of the repository.
func Locate(t testing.TB) (directory, name string) {
	name, _, _ = strings.Cut(t.Name(), "/")
	build, _ := debug.ReadBuildInfo() // Every binary that is built in a module has this information.
	importPath := strings.TrimSuffix(build.Path, ".test")
	return "." + strings.TrimPrefix(importPath, "stockade"), name
}
