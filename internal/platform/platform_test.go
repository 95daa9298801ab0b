package platform

import (
	"os"
	"path/filepath"
	"testing"
)

func open(t *testing.T, path string) *os.File {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// TestLocks checks exclusive and shared locks. It also reads a locked file, as stockade does to report which
// process uses a data directory.
func TestLocks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	try := func(lock func(*os.File) (bool, error), f *os.File, want bool) {
		t.Helper()
		if free, err := lock(f); err != nil || free != want {
			t.Errorf("locking returned %v, %v, want %v, nil", free, err, want)
		}
	}
	first, second, third := open(t, path), open(t, path), open(t, path)
	try(TryLock, first, true)
	try(TryLock, second, false)
	try(TryRLock, second, false)
	if _, err := first.WriteString("who"); err != nil {
		t.Error(err)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "who" {
		t.Errorf("reading the locked file returned %q, %v, want %q", text, err, "who")
	}
	first.Close()
	try(TryRLock, second, true)
	try(TryRLock, third, true)
	second.Close()
	third.Close()
	try(TryLock, open(t, path), true)
}
