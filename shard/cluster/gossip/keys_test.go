package gossip

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/crashdisk"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
)

// TestWrittenKeysSurvivePowerFailure records the system calls of a child process, and keeps only what it has fsynced.
func TestWrittenKeysSurvivePowerFailure(t *testing.T) {
	const dirEnv, name = "RECORDED_KEYS_DIR", "gossip.keys"
	if dir := os.Getenv(dirEnv); dir != "" {
		keys, err := NewKeys(NewKey())
		if err == nil {
			err = keys.Write(filepath.Join(dir, name))
		}
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	suite.RequireProgram(t, "strace")
	dir := t.TempDir()
	trace := filepath.Join(t.TempDir(), "trace")
	args := crashdisk.StraceCommand(trace, os.Args[0], "-test.run", "^"+t.Name()+"$")
	child := exec.CommandContext(t.Context(), args[0], args[1:]...)
	child.Env = append(os.Environ(), dirEnv+"="+dir)
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("the child process failed with %v, want it to pass: %s", err, out)
	}
	recording, err := crashdisk.ParseRecording(strings.NewReader(testfile.Read(t, trace)), dir)
	if err != nil {
		t.Fatal(err)
	}
	disk := recording.NewDisk()
	image := filepath.Join(t.TempDir(), "image")
	if err := errors.Join(disk.ReplayTo(recording.Len()), disk.WriteCrashImage(image, crashdisk.KeepSyncedOnly, nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadKeys(filepath.Join(image, name)); err != nil {
		t.Errorf("after a power failure, ReadKeys returned %v, want the keys", err)
	}
}
