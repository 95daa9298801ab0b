package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/testfile"
)

func TestFailedWriteKeepsFile(t *testing.T) {
	path := testfile.Write(t, "state", "old")
	failure := errors.New("no more content")
	err := Write(path, func(w io.Writer) error {
		_, err := io.WriteString(w, "new")
		return errors.Join(err, failure)
	})
	if got := testfile.Read(t, path); !errors.Is(err, failure) || got != "old" {
		t.Errorf("Write returned %v and left %q, want %v and the old content", err, got, failure)
	}
	if _, err := os.Stat(path + ".tmp"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("looking up the temporary file returned %v, want %v", err, fs.ErrNotExist)
	}
}

func TestLeftoverTemporaryFileIsNotReused(t *testing.T) {
	other := testfile.Write(t, "other", "unrelated")
	path := filepath.Join(t.TempDir(), "keys")
	if err := errors.Join(os.Symlink(other, path+".tmp"), WriteFile(path, []byte("secret"))); err != nil {
		t.Fatal(err)
	}
	if got := testfile.Read(t, other); got != "unrelated" {
		t.Errorf("the target of the leftover link contains %q, want it unchanged", got)
	}
}
