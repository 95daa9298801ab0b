package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/shard/cluster/clusterconfig"
	"stockade/tests/harness/proctest"
)

// TestFileOwnedByRoot checks that a node reports a file that belongs to another user as a permission problem, and
// not as damage.
func TestFileOwnedByRoot(t *testing.T) {
	suite.Require(t, suite.Full)
	if _, err := exec.LookPath("setpriv"); err != nil || os.Geteuid() != 0 {
		t.Skip("starts a node as another user: needs root and setpriv")
	}
	dir, err := os.MkdirTemp("/tmp", "stockade-") // Other users can reach this directory.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p, at := &proctest.Process{ID: "a", Dir: dir}, clitest.RandomLoopbackPrefix()+"1"
	p.Args = []string{"node", "--id", "a", "--initial-cluster", "a=" + at + ":8402", "--http", at + ":8400", "--ops", at + ":8401", "--data-dir", p.DataDir()}
	p.StartWithCleanup(t)
	p.WaitUntilReady(t)
	p.Signal(t, syscall.SIGTERM)
	p.Wait(t)
	f := proctest.ShellDir{T: t, Dir: p.Dir}
	f.Run("cp "+proctest.CurrentBinary(t)+" stockade && chown -R nobody . && chown root data/journal/votes.db", nil)
	p.Program = filepath.Join(dir, "stockade")
	p.CommandPrefix = []string{"setpriv", "--reuid", "nobody", "--clear-groups"}
	p.Start(t)
	code := p.Wait(t)
	log := p.LogTail()
	if code != clitest.ExitError || !strings.Contains(log, "belongs to root") ||
		!strings.Contains(log, "chown -R nobody") || strings.Contains(log, "move the") {
		t.Errorf("the node exited with code %d, want code 1 and advice to run chown: %s", code, log)
	}
	if fault := clusterconfig.LoadFault(p.DataDir()); fault != nil {
		t.Errorf("the node recorded the fault %+v, want none", fault)
	}
}
