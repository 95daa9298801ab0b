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
	const pathEnv = "SEGMENT_OF_TEST"
	if path := os.Getenv(pathEnv); path != "" {
		check(t, wal.OS{}.Create(path, 4*platform.PieceBytes, func() bool { return true }))
		return
	}
	path := filepath.Join(t.TempDir(), "000001.log")
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestSegmentIsCreatedInPieces$")
	cmd.Env = append(os.Environ(), pathEnv+"="+path)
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
	info, err := os.Stat(path)
	check(t, err)
	if info.Size() != platform.PieceBytes {
		t.Errorf("the first wait for the disk covers %d bytes, want %d", info.Size(), platform.PieceBytes)
	}
}
