package suite

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

// logEnv names a file to which all test binaries of one part of CI append the decisions of Require and RequireProgram.
// At the end, scripts/forgotten-tests.awk finds the tests that every part has skipped.
const logEnv = "TEST_SUITE_LOG"

// logDecision appends a line such as "skipped full ./shard TestPowerLoss" to the log, if there is one. The requirement
// is the name of a suite or of a program.
func logDecision(t testing.TB, requirement string, isMet bool) {
	t.Helper()
	path := os.Getenv(logEnv)
	if path == "" {
		return
	}
	decision := "skipped"
	if isMet {
		decision = "ran"
	}
	directory, name := Locate(t)
	if err := appendLine(path, decision, requirement, directory, name); err != nil {
		t.Fatalf("cannot write to %s: %v", logEnv, err)
	}
}

// appendLine uses a single write, which does not mix with the writes of other processes.
func appendLine(path string, fields ...any) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, fields...)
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
