package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

// TestSaveFileKeepsDevicesAndSymlinks checks that saving does not replace a device such as /dev/stdout, or a
// symbolic link, with a regular file.
func TestSaveFileKeepsDevicesAndSymlinks(t *testing.T) {
	dir, file := t.TempDir(), testfile.Write(t, "file", "old")
	for name, to := range map[string]string{"device": os.DevNull, "link": file} {
		link := filepath.Join(dir, name)
		if err := os.Symlink(to, link); err != nil {
			t.Fatal(err)
		}
		if err := SaveFileAtomically(link, strings.NewReader("new"), nil); (err == nil) != (to == file) {
			t.Errorf("saving to the %s returned %v, want an error only for the device", name, err)
		}
		if info, err := os.Lstat(link); err != nil || info.Mode().IsRegular() {
			t.Errorf("the symlink %q was replaced or removed (error %v), want it unchanged", name, err)
		}
	}
	if got := testfile.Read(t, file); got != "new" {
		t.Errorf("the link's target contains %q, want \"new\"", got)
	}
}

// TestSaveFileChecksBeforeReplacing checks that a file that fails its check does not replace the existing file, and
// leaves no temporary file.
func TestSaveFileChecksBeforeReplacing(t *testing.T) {
	file := testfile.Write(t, "file", "old")
	wrong := errors.New("wrong")
	err := SaveFileAtomically(file, strings.NewReader("new"), func(saved string) error {
		if got := testfile.Read(t, saved); got != "new" {
			t.Errorf("the check saw %q, want \"new\"", got)
		}
		return wrong
	})
	if left, _ := os.ReadDir(filepath.Dir(file)); !errors.Is(err, wrong) || testfile.Read(t, file) != "old" || len(left) != 1 {
		t.Errorf("got error %v, content %q and files %v; want the check's error, the old content and one file", err, testfile.Read(t, file), left)
	}
}
