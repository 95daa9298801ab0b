//go:build windows

package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

// TryLock tries to take an exclusive lock on f without blocking, and reports whether it succeeded. The lock is held
// until f is closed or the process ends. Other processes can still read and write the file.
func TryLock(f *os.File) (locked bool, err error) { return tryLock(f, windows.LOCKFILE_EXCLUSIVE_LOCK) }

// TryRLock is like TryLock, but takes a shared lock that several processes can hold at once.
func TryRLock(f *os.File) (locked bool, err error) { return tryLock(f, 0) }

func tryLock(f *os.File, how uint32) (locked bool, err error) {
	// Windows prevents other processes from reading a locked range, so lock a byte beyond the end of any file.
	last := windows.Overlapped{Offset: ^uint32(0), OffsetHigh: ^uint32(0)}
	err = windows.LockFileEx(windows.Handle(f.Fd()), how|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, &last)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) || errors.Is(err, windows.ERROR_IO_PENDING) {
		return false, nil
	}
	return err == nil, os.NewSyscallError("LockFileEx", err)
}

// CPUTime returns the user and kernel CPU time that this process has used.
func CPUTime() time.Duration {
	var started, ended, kernel, user windows.Filetime
	if windows.GetProcessTimes(windows.CurrentProcess(), &started, &ended, &kernel, &user) != nil {
		return 0 // The call cannot fail for the current process.
	}
	const unit = 100 * time.Nanosecond
	ticks := func(t windows.Filetime) time.Duration {
		return time.Duration(t.HighDateTime)<<32 | time.Duration(t.LowDateTime)
	}
	return (ticks(kernel) + ticks(user)) * unit
}

// ThreadCPUTime returns the elapsed time as an upper bound of the calling thread's CPU time, which Windows counts only in
// steps of several milliseconds.
func ThreadCPUTime() time.Duration { return Monotonic() }

// SyncDir does nothing, because Windows cannot fsync a directory. NTFS journals directory changes in order, so a
// power failure can lose only the most recent ones.
func SyncDir(string) error { return nil }

// Monotonic returns the time since an arbitrary fixed point, including the time during which the machine was
// suspended.
func Monotonic() time.Duration { return time.Since(monotonicOrigin) }

// monotonicOrigin is the origin of Monotonic. On Windows, Go's clock keeps running while the machine is suspended.
var monotonicOrigin = time.Now()

// IsAddrInUse reports whether err means that a port could not be opened because it is in use.
func IsAddrInUse(err error) bool { return errors.Is(err, windows.WSAEADDRINUSE) }

// IsOwnedByOtherUser always returns false on Windows, where a FileInfo has no owner.
func IsOwnedByOtherUser(fs.FileInfo) bool { return false }

// Owner always returns false on Windows, which has no numeric user IDs.
func Owner(fs.FileInfo) (uid int, known bool) { return 0, false }

// CopyOwnerIfRoot does nothing, because a new file inherits its permissions from its directory.
func CopyOwnerIfRoot(*os.File, string) {}

// OpenDirLock opens the file on which TryLock locks a directory. Windows cannot lock the directory itself.
func OpenDirLock(dir string) (*os.File, error) {
	return os.OpenFile(filepath.Join(dir, ".lock"), os.O_RDWR|os.O_CREATE, 0o600)
}
