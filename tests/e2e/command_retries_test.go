package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/problems"
	"stockade/tests/harness/proctest"
)

// transientFailures are parts of the error messages that an election or a slow machine can cause.
var transientFailures = []string{
	"explain " + problems.Overloaded,
	"explain " + problems.DeadlineExceeded,
	"explain " + problems.ShardUnavailable,
	"explain " + problems.NotReady,
	"explain " + problems.UnknownOutcome,
	"explain " + problems.BackupOrRestoreIncomplete,
	"cannot reach the admin API", // The request has timed out, or a rejection has interrupted its upload.
	"sent an incomplete backup",
	"start the unreachable nodes first", // A running node has not reported its status in time.
	"because it is running",             // The leader has not yet noticed that a node has stopped.
}

// requireTransient fails the test unless the error of a command is nil or transient. It returns the error.
func requireTransient(t *testing.T, err error) error {
	t.Helper()
	if err != nil && !slices.ContainsFunc(transientFailures, func(part string) bool { return strings.Contains(err.Error(), part) }) {
		t.Fatal(err)
	}
	return err
}

// runCommandWithRetries runs a command that must succeed, and retries only transient failures.
func runCommandWithRetries(t *testing.T, args ...string) {
	t.Helper()
	await.Eventually(t, "the command succeeds", func() error {
		if r := proctest.RunCommand(t, args...); r.ExitCode != clitest.ExitOK {
			return requireTransient(t, fmt.Errorf("stockade %v exited with code %d: %s", args, r.ExitCode, r.Stderr))
		}
		return nil
	})
}
