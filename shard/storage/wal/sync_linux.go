package wal

import (
	"errors"
	"os"
	"syscall"
)

// syncData syncs what was written, and not the times of the file: that takes half as long, since segments have their
// size from the start. It blocks a thread. Syncs by Linux AIO don't, and were 2 to 4 % slower under load.
func syncData(f *os.File) error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
