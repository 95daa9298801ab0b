package cli

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// singleNodeArgs returns the arguments that start the only node of a cluster, always with the same data directory.
func singleNodeArgs(t *testing.T) []string {
	host := clitest.RandomLoopbackPrefix() + "1"
	return []string{
		"node", "--id", "a", "--initial-cluster", "a=" + host + ":8402", "--shards", "1", "--data-dir", t.TempDir(),
		"--http", host + ":0", "--ops", host + ":0",
	}
}

func clusterOf(t *testing.T, node *runningCommand) (c api.Cluster) {
	t.Helper()
	apitest.MustCall(t, http.StatusOK, http.MethodGet, node.addrs.Ops, "/v1/cluster", "", nil).Decode(t, &c)
	return c
}

// TestCommandWithSettingsOfNode checks that a command reaches a node with TLS, given only the node's own settings.
func TestCommandWithSettingsOfNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	host := clitest.RandomLoopbackPrefix() + "1"
	dir := filepath.Join(t.TempDir(), "certs")
	runCLI(t, "certs", "create", dir, "a="+host).ExpectCodeAndStderr(t, exitOK)
	t.Setenv("STOCKADE_CONFIG", testfile.Write(t, "node.yaml", fmt.Sprintf(
		"id: a\ninitial-cluster: a=%[1]s:8402\nhttp: %[1]s:8400\nops: %[1]s:8401\nshards: 1\ncerts: %[2]s\n", host, filepath.Join(dir, "a"))))
	startCLI(t, "node", "--data-dir", t.TempDir())
	runCLI(t, "sku", "list").ExpectCodeAndStderr(t, exitOK)
}

// TestDefaultReturnWindowWarns checks that the log reports a default that lengthens the stored return window.
func TestDefaultReturnWindowWarns(t *testing.T) {
	suite.Require(t, suite.Slow)
	const warning = "lengthening the return window"
	const day = 24 * 60 * 60
	args := singleNodeArgs(t)
	start := func(wantDays int64, wantWarnings int, flags ...string) *runningCommand {
		t.Helper()
		node := startCLI(t, append(args, flags...)...)
		await.Eventually(t, "the shard has the expected return window", func() error {
			if got := clusterOf(t, node).ReturnsForSeconds; got != wantDays*day {
				return fmt.Errorf("the window is %d seconds, want %d days", got, wantDays)
			}
			return nil
		})
		if got := strings.Count(node.stderr.String(), warning); got != wantWarnings {
			t.Errorf("the log has %d warnings, want %d: %s", got, wantWarnings, node.stderr)
		}
		return node
	}
	start(14, 0, "--returns-for", "14d").stop(t, exitOK)
	node := start(60, 1)
	runCLI(t, "cluster", "set", "returns-for", "90d", "--yes", "--ops-url", "http://"+node.addrs.Ops).ExpectCodeAndStderr(t, exitOK)
	node.stop(t, exitOK)
	start(90, 0, "--returns-for", "100d")
}
