//go:build amd64 || arm64

package wal_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"stockade/internal/platform"
	"stockade/internal/testutil/syscallgate"
	"stockade/shard/storage/wal"
)

// TestSegmentIsCreatedInPieces runs a copy of the test binary, and stops it when it first waits for the disk.
func TestSegmentIsCreatedInPieces(t *testing.T) {
	const pathEnv, hasTimeEnv, size = "SEGMENT_OF_TEST", "TEST_HAS_TIME", 4 * platform.PieceBytes
	if path := os.Getenv(pathEnv); path != "" {
		check(t, wal.OS{}.Create(path, size, func() bool { return os.Getenv(hasTimeEnv) == "true" }))
		return
	}
	for hasTime, want := range map[string]int64{"true": platform.PieceBytes, "false": size} {
		path := filepath.Join(t.TempDir(), "000001.log")
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestSegmentIsCreatedInPieces$")
		cmd.Env = append(os.Environ(), pathEnv+"="+path, hasTimeEnv+"="+hasTime)
		runUntilFirstWaitForDisk(t, cmd)
		info, err := os.Stat(path)
		check(t, err)
		if info.Size() != want {
			t.Errorf("if hasTime is %s, the first wait for the disk covers %d bytes, want %d", hasTime, info.Size(), want)
		}
	}
}

func runUntilFirstWaitForDisk(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	gate, err := syscallgate.Start(cmd, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNC_FILE_RANGE)
	if errors.Is(err, syscallgate.ErrUnavailable) {
		t.Skip(err)
	}
	check(t, err)
	t.Cleanup(func() {
		_ = cmd.Wait() // The end of the test kills the process.
		gate.Close()
	})
	_, err = gate.Next()
	check(t, err)
}
