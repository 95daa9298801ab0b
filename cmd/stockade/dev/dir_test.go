package dev

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// simulateKill releases the marker's lock and leaves the files in place, as a killed process does.
func (d *dataDir) simulateKill(t *testing.T) {
	t.Helper()
	if err := d.lockedTempMarker.Close(); err != nil {
		t.Fatal(err)
	}
}

func openDir(t *testing.T, named string) *dataDir {
	t.Helper()
	d, err := openDataDir(named)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.removeIfTemporary)
	return d
}

// hasNodeFile reports whether a directory still contains the file that writeNodeFile created.
func hasNodeFile(path string) bool {
	_, err := os.Stat(filepath.Join(path, "n1", "node.json"))
	return err == nil
}

func writeNodeFile(t *testing.T, path string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(path, "n1"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(path, "n1", "node.json"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestLeftoversAreRemoved sets up directories that are abandoned, in use, passed as --data-dir or behind a symbolic
// link. Only the abandoned one may be deleted.
func TestLeftoversAreRemoved(t *testing.T) {
	tmp := t.TempDir()
	t.Setenv("TMPDIR", tmp)
	dead := openDir(t, "")
	writeNodeFile(t, dead.path)
	dead.simulateKill(t)

	inUse := openDir(t, "")
	named := filepath.Join(tmp, tempDirPrefix+"named") // The user chose a name with the temporary prefix.
	adopted := openDir(t, "")
	adopted.simulateKill(t)
	linked := openDir(t, "")
	linked.simulateKill(t)
	elsewhere := filepath.Join(tmp, "elsewhere")
	if err := os.Rename(linked.path, elsewhere); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(elsewhere, linked.path); err != nil {
		t.Fatal(err)
	}
	keptPaths := []string{inUse.path, openDir(t, named).path, openDir(t, adopted.path).path, elsewhere}
	for _, path := range keptPaths {
		writeNodeFile(t, path)
	}

	if removed := removeAbandonedTempDirs(); !slices.Equal(removed, []string{dead.path}) {
		t.Errorf("removed %v, want %s", removed, dead.path)
	}
	if hasNodeFile(dead.path) {
		t.Errorf("%s is still there", dead.path)
	}
	for _, path := range keptPaths {
		if !hasNodeFile(path) {
			t.Errorf("%s was deleted, want it kept", path)
		}
	}
	if removed := removeAbandonedTempDirs(); len(removed) != 0 {
		t.Errorf("the second call removed %v, want nothing", removed)
	}
	if _, err := openDataDir(inUse.path); err == nil {
		t.Errorf("opening the directory of a running process succeeded, want an error")
	}
	inUse.removeIfTemporary()
	if hasNodeFile(inUse.path) {
		t.Errorf("%s is still there after a stop", inUse.path)
	}
}
