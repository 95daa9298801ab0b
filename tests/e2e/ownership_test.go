package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/shard/cluster/clusterconfig"
)

// TestFileOwnedByRoot checks that a node reports a file that belongs to another user as a permission problem, and
// not as damage.
func TestFileOwnedByRoot(t *testing.T) {
	if _, err := exec.LookPath("setpriv"); err != nil || os.Geteuid() != 0 || testing.Short() {
		t.Skip("starts a node as another user: needs root and setpriv, and no -short")
	}
	dir, err := os.MkdirTemp("/tmp", "stockade-") // Other users can reach this directory.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p, at := &process{id: "a", dir: dir}, clitest.RandomLoopbackPrefix()+"1"
	p.args = []string{"node", "--id", "a", "--initial-cluster", "a=" + at + ":8402", "--http", at + ":8400", "--ops", at + ":8401", "--data-dir", p.dataDir()}
	p.startWithCleanup(t)
	p.waitUntilReady(t)
	p.signal(t, syscall.SIGTERM)
	p.wait(t)
	f := shellDir{t: t, dir: p.dir}
	f.run("cp "+currentBinary(t)+" stockade && chown -R nobody . && chown root data/journal/votes.db", nil)
	p.program = filepath.Join(dir, "stockade")
	p.commandPrefix = []string{"setpriv", "--reuid", "nobody", "--clear-groups"}
	p.start(t)
	code := p.wait(t)
	log := p.logTail()
	if code != clitest.ExitError || !strings.Contains(log, "belongs to root") ||
		!strings.Contains(log, "chown -R nobody") || strings.Contains(log, "move the") {
		t.Errorf("the node exited with code %d, want code 1 and advice to run chown: %s", code, log)
	}
	if fault := clusterconfig.LoadFault(p.dataDir()); fault != nil {
		t.Errorf("the node recorded the fault %+v, want none", fault)
	}
}
