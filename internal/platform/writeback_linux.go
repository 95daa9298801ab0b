package platform

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// WriteBack sends the changed pages of a file to the disk, and waits for that. It costs less than an fsync, and does
// not make the data durable.
func WriteBack(f *os.File) error {
	err := unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, os.ErrPermission) { // Some sandboxes lack the call.
		return f.Sync()
	}
	return os.NewSyscallError("sync_file_range", err)
}
