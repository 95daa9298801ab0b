//go:build unix

package exporter

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

func openFileSink(t *testing.T, path string) *File {
	t.Helper()
	f := &File{Path: path}
	t.Cleanup(func() { f.Close() })
	_, err := f.Open(t.Context())
	noError(t, err)
	return f
}

func writeEvents(t *testing.T, f *File, events []api.Event) {
	t.Helper()
	_, err := f.Write(t.Context(), events, events[len(events)-1].Cursor)
	noError(t, err)
}

func expectCursors(t *testing.T, path, want string) {
	t.Helper()
	var cursors []string
	for line := range strings.Lines(testfile.Read(t, path)) {
		var e api.Event
		noError(t, json.Unmarshal([]byte(line), &e))
		cursors = append(cursors, e.Cursor)
	}
	if got := strings.Join(cursors, " "); got != want {
		t.Errorf("%s has the cursors %q, want %q", filepath.Base(path), got, want)
	}
}

// TestLogrotate rotates the file once while the exporter runs, and once while it is stopped.
func TestLogrotate(t *testing.T) {
	logrotate := suite.RequireProgram(t, "/usr/sbin/logrotate")
	for _, method := range []string{"nocreate", "create", "copytruncate"} {
		t.Run(method, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "events.jsonl")
			noError(t, os.Chmod(filepath.Dir(path), 0o700)) // logrotate skips a directory that others can write.
			config := testfile.Write(t, "logrotate.conf", fmt.Sprintf("%q {\nrotate 5\n%s\n}\n", path, method))
			rotate := func() {
				if out, err := exec.Command(logrotate, "--force", "--state", config+".state", config).CombinedOutput(); err != nil {
					t.Fatalf("logrotate failed: %v: %s", err, out)
				}
			}
			s, f := newFakeStream(6), openFileSink(t, path)
			writeEvents(t, f, s.events[:2])
			rotate()
			writeEvents(t, f, s.events[2:4])
			noError(t, f.Close())
			rotate()
			exportAll(t, s, &File{Path: path})
			expectCursors(t, path+".2", "c1 c2")
			expectCursors(t, path+".1", "c3 c4")
			expectCursors(t, path, "c5 c6")
		})
	}
}

// TestRenameAfterCrash renames a file that is ahead of its checkpoint, and ends in an incomplete line.
func TestRenameAfterCrash(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	exportAll(t, newFakeStream(1), &File{Path: path})
	noError(t, os.WriteFile(path, []byte(testfile.Read(t, path)+`{"cursor":"c2"}`+"\n"+`{"cursor":"c3`), 0o600))
	noError(t, os.Rename(path, path+".1"))
	exportAll(t, newFakeStream(4), &File{Path: path})
	expectCursors(t, path+".1", "c1 c2")
	expectCursors(t, path, "c3 c4")
}

func TestStandbyDoesNotTakeRotatedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	s, active := newFakeStream(2), openFileSink(t, path)
	writeEvents(t, active, s.events[:1])
	noError(t, os.Rename(path, path+".1"))
	standby := &File{Path: path}
	if _, err := standby.Open(t.Context()); !errors.Is(err, errDestinationLocked) {
		t.Fatalf("the standby's Open returned %v, want errDestinationLocked", err)
	}
	noError(t, active.Close())
	exportAll(t, s, standby)
	expectCursors(t, path, "c2")
}

// TestTakeoverWithoutLockFile waits for an exporter that could lock only the output, and that keeps writing to a renamed file.
func TestTakeoverWithoutLockFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	active, err := os.Create(path)
	noError(t, err)
	noError(t, lockFile(active))
	standby := &File{Path: path}
	if _, err := standby.Open(t.Context()); !errors.Is(err, errDestinationLocked) {
		t.Fatalf("the standby's Open returned %v, want errDestinationLocked", err)
	}
	noError(t, os.Rename(path, path+".1"))
	_, err = active.WriteString(`{"cursor":"c1"}` + "\n")
	noError(t, errors.Join(err, active.Close()))
	exportAll(t, newFakeStream(2), standby)
	expectCursors(t, path, "c2")
}

// TestReusedInodeIsIgnored gives the inode of a deleted output to a file of another exporter.
func TestReusedInodeIsIgnored(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	exportAll(t, newFakeStream(1), &File{Path: path})
	noError(t, os.WriteFile(path, []byte(`{"cursor":"c2"}`+"\n"), 0o600))
	noError(t, os.Rename(path, path+"-eu.cursor"))
	exportAll(t, newFakeStream(3), &File{Path: path})
	expectCursors(t, path, "c2 c3")
}
