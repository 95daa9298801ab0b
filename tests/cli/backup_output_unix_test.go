//go:build unix

package cli

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/clitest"
)

func TestRedirectedBackupIsPrivate(t *testing.T) {
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	file, err := os.Create(filepath.Join(t.TempDir(), "a.backup"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := file.Chmod(0o644); err != nil { // A shell creates the file with this mode.
		t.Fatal(err)
	}
	code := run(t.Context(), []string{"backup", "--to", "-", "--ops-url", "http://" + dev.Ops}, file, io.Discard)
	info, err := file.Stat()
	if err != nil {
		t.Fatal(err)
	}
	if code != exitOK || info.Size() == 0 || info.Mode().Perm() != 0o600 {
		t.Errorf("the backup exited with %d, and has %d bytes and the mode %v, want success and the mode 0600", code, info.Size(), info.Mode())
	}
}
