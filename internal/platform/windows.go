//go:build windows

package platform

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// TryLock locks a file until it is closed or the process ends, and reports whether it was
// free. Other processes can read and write a locked file all the same.
func TryLock(f *os.File) (free bool, err error) { return tryLock(f, windows.LOCKFILE_EXCLUSIVE_LOCK) }

// TryRLock is TryLock for a lock that several processes may have at once.
func TryRLock(f *os.File) (free bool, err error) { return tryLock(f, 0) }

func tryLock(f *os.File, how uint32) (free bool, err error) {
	// Windows keeps others from reading what is locked. So it is a byte that no file has.
	last := windows.Overlapped{Offset: ^uint32(0), OffsetHigh: ^uint32(0)}
	err = windows.LockFileEx(windows.Handle(f.Fd()), how|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, &last)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) || errors.Is(err, windows.ERROR_IO_PENDING) {
		return false, nil
	}
	return err == nil, os.NewSyscallError("LockFileEx", err)
}

// ProcessorTime is how long this process has used processors.
func ProcessorTime() time.Duration {
	var started, ended, kernel, user windows.Filetime
	if windows.GetProcessTimes(windows.CurrentProcess(), &started, &ended, &kernel, &user) != nil {
		return 0 // can't fail for the own process
	}
	const unit = 100 * time.Nanosecond
	ticks := func(t windows.Filetime) time.Duration {
		return time.Duration(t.HighDateTime)<<32 | time.Duration(t.LowDateTime)
	}
	return (ticks(kernel) + ticks(user)) * unit
}

// SyncDir does nothing: Windows syncs no directories. NTFS keeps their order in its own log,
// so that after a power failure the newest names may be missing.
func SyncDir(string) error { return nil }

// Monotonic is the time since a fixed moment, with the time that the machine slept.
func Monotonic() time.Duration { return time.Since(start) }

// start is a moment by Go's clock, which goes on here while the machine sleeps.
var start = time.Now()

// PortTaken reports whether a port could not be opened because it is in use.
func PortTaken(err error) bool { return errors.Is(err, windows.WSAEADDRINUSE) }

// OfAnother reports whether a file belongs to another user, as far as info tells: here it
// never does.
func OfAnother(fs.FileInfo) bool { return false }

// Owner is the id of the user that a file belongs to, which is no number here.
func Owner(fs.FileInfo) (uid int, known bool) { return 0, false }
