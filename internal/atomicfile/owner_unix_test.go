//go:build unix

package atomicfile

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"stockade/internal/testutil/testfile"
)

func TestRootKeepsOwner(t *testing.T) {
	const user, group = 1234, 5678
	path := testfile.Write(t, "keys", "old")
	if err := os.Chown(path, user, group); err != nil {
		t.Skipf("this test needs root: %v", err)
	}
	var stat syscall.Stat_t
	if err := errors.Join(WriteFile(path, []byte("new")), syscall.Stat(path, &stat)); err != nil {
		t.Fatal(err)
	}
	if stat.Uid != user || stat.Gid != group {
		t.Errorf("the new file belongs to %d:%d, want %d:%d", stat.Uid, stat.Gid, user, group)
	}
}
