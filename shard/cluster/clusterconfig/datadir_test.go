package clusterconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/atomicfile"
)

func wantIdentity() identity {
	return identity{NodeID: "n1", Shards: 4}
}

// assertDirRejected expects openDataDir to fail with an error that contains all of want, and to modify at most the
// lock file.
func assertDirRejected(t *testing.T, dir string, id identity, want ...string) {
	t.Helper()
	before := dirContents(t, dir)
	d, err := openDataDir(dir, id)
	if err == nil {
		t.Fatalf("openDataDir succeeded, want an error (close returned %v)", d.close())
	}
	for _, w := range want {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("got %q, want it to contain %q", err, w)
		}
	}
	if after := dirContents(t, dir); after != before {
		t.Errorf("the directory changed from %q to %q, want no change", before, after)
	}
}

// dirContents returns the names and file contents in a directory as one string, without the lock file.
func dirContents(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Name() == lockFile {
			continue
		}
		b.WriteString(e.Name() + "\n")
		if !e.IsDir() {
			b.Write(readFile(t, filepath.Join(dir, e.Name())))
		}
	}
	return b.String()
}

func mustOpenDir(t *testing.T, dir string, id identity) *dataDir {
	t.Helper()
	d, err := openDataDir(dir, id)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestDataDirKeepsItsIdentity(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "data")
	d := mustOpenDir(t, dir, wantIdentity())
	if !validIncarnation(d.id.Incarnation) {
		t.Fatalf("a new directory has identity %+v, want a valid incarnation", d.id)
	}
	if err := d.close(); err != nil {
		t.Fatal(err)
	}
	again := mustOpenDir(t, dir, wantIdentity())
	defer func() { check(t, again.close()) }()
	if again.id.Incarnation != d.id.Incarnation {
		t.Fatalf("the identity changed from %+v to %+v, want the same incarnation", d.id, again.id)
	}
	other := mustOpenDir(t, t.TempDir(), wantIdentity())
	defer func() { check(t, other.close()) }()
	if other.id.Incarnation == d.id.Incarnation {
		t.Fatal("two directories have the same incarnation, want different ones")
	}
}

// TestDataDirIsPrivate checks that the permissions of an existing directory are restricted to its owner.
func TestDataDirIsPrivate(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	d := mustOpenDir(t, dir, wantIdentity())
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the directory has mode %v (error %v), want 0700", info.Mode(), err)
	}
	if err := d.close(); err != nil {
		t.Error(err)
	}
}

func TestDataDirOfAnotherNode(t *testing.T) {
	dir := t.TempDir()
	if err := mustOpenDir(t, dir, wantIdentity()).close(); err != nil {
		t.Fatal(err)
	}
	otherNode, otherShards := wantIdentity(), wantIdentity()
	otherNode.NodeID, otherShards.Shards = "n2", 8
	assertDirRejected(t, dir, otherNode, dir, `node "n1"`, `not to node "n2"`, "--id n1")
	assertDirRejected(t, dir, otherShards, dir, "4 shards", "configured for 8", "--shards 4")
}

func TestDataDirInUse(t *testing.T) {
	dir := t.TempDir()
	d := mustOpenDir(t, dir, wantIdentity())
	assertDirRejected(t, dir, wantIdentity(), "is in use by process", "--data-dir")
	if err := d.close(); err != nil {
		t.Fatal(err)
	}
	if err := mustOpenDir(t, dir, wantIdentity()).close(); err != nil {
		t.Fatal(err)
	}
}

// TestDataDirIsAFile checks that a regular file is rejected as a data directory and stays unchanged.
func TestDataDirIsAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, []byte("x"), atomicfile.FileMode))
	if _, err := openDataDir(path, wantIdentity()); err == nil || !strings.Contains(err.Error(), path+" is not a directory") {
		t.Errorf("openDataDir returned %v, want an error that the path is not a directory", err)
	}
	if got := readFile(t, path); string(got) != "x" {
		t.Errorf("the file contains %q, want it unchanged", got)
	}
}

// TestLockFileAfterAPowerFailure checks that a truncated or zeroed lock file is accepted. The file is never
// fsynced.
func TestLockFileAfterAPowerFailure(t *testing.T) {
	for _, left := range []string{"", "\x00\x00\x00\x00", "12\x00\x00"} {
		dir := t.TempDir()
		check(t, os.WriteFile(filepath.Join(dir, lockFile), []byte(left), atomicfile.FileMode))
		check(t, mustOpenDir(t, dir, wantIdentity()).close())
	}
}

func TestDataDirWithForeignFiles(t *testing.T) {
	tests := map[string]string{
		"notes.txt":  "is not empty and is not a Stockade data directory",
		clusterFile:  "stockade cluster replace",
		lockFile:     "is not a Stockade lock file", // The content is not a process ID.
		"lost+found": "",                            // A new file system has this.
	}
	for name, want := range tests {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), atomicfile.FileMode); err != nil {
			t.Fatal(err)
		}
		if want != "" {
			assertDirRejected(t, dir, wantIdentity(), want, dir, name)
			if left := readFile(t, filepath.Join(dir, name)); string(left) != "x" { // This includes a foreign lock file.
				t.Errorf("%s contains %q, want it unchanged", name, left)
			}
			continue
		}
		if err := mustOpenDir(t, dir, wantIdentity()).close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDamagedIdentity(t *testing.T) {
	for name, content := range map[string]string{
		"no JSON":         "{",
		"no incarnation":  `{"format":2,"node_id":"n1","shards":4,"log_store":"wal","incarnation":"xyz"}`,
		"empty":           "",
		"another version": `{"format":7,"node_id":"n1","shards":4,"log_store":"wal"}`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, nodeFile), []byte(content), atomicfile.FileMode); err != nil {
				t.Fatal(err)
			}
			assertDirRejected(t, dir, wantIdentity(), filepath.Join(dir, nodeFile))
		})
	}
}

// TestDataDirBeforeTheFirstRelease checks that the error for a pre-release directory explains how to migrate the
// stock.
func TestDataDirBeforeTheFirstRelease(t *testing.T) {
	dir := t.TempDir()
	if err := writeJSON(filepath.Join(dir, nodeFile), identity{Format: 1, NodeID: "n1", Shards: 4, Incarnation: newIncarnation()}); err != nil {
		t.Fatal(err)
	}
	assertDirRejected(t, dir, wantIdentity(), "nothing was changed", "945f4d1")
}

// TestIdentityHalfWritten checks that a directory is usable after a crash while node.json was being written.
func TestIdentityHalfWritten(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, nodeFile+".tmp"), []byte(`{"form`), atomicfile.FileMode); err != nil {
		t.Fatal(err)
	}
	d := mustOpenDir(t, dir, wantIdentity())
	check(t, d.close())
}
