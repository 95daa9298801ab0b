//go:build unix

package platform

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// TryLock tries to take an exclusive lock on f without blocking, and reports whether it succeeded. The lock is held
// until f is closed or the process ends. It is advisory, so other processes can still read and write the file.
func TryLock(f *os.File) (locked bool, err error) { return tryLock(f, unix.LOCK_EX) }

// TryRLock is like TryLock, but takes a shared lock that several processes can hold at once.
func TryRLock(f *os.File) (locked bool, err error) { return tryLock(f, unix.LOCK_SH) }

func tryLock(f *os.File, how int) (locked bool, err error) {
	err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, os.NewSyscallError("flock", err)
}

// CPUTime returns the user and system CPU time that this process has used.
func CPUTime() time.Duration {
	var u unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &u) != nil {
		return 0 // The call cannot fail for the current process.
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// ThreadCPUTime returns the CPU time that the calling thread has used. Two results are comparable only if the goroutine
// was locked to its thread in between.
func ThreadCPUTime() time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) != nil {
		return Monotonic() // The elapsed time is an upper bound.
	}
	return time.Duration(t.Nano())
}

// SyncDir makes the names in a directory durable.
func SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(Sync(d), d.Close())
}

// Monotonic returns the time since an arbitrary fixed point. Unlike Go's monotonic clock, it includes the time
// during which the machine was suspended.
func Monotonic() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(suspendAwareClock, &t); err != nil {
		panic(err) // Every kernel that Go supports has this clock.
	}
	return time.Duration(t.Nano())
}

// IsAddrInUse reports whether err means that a port could not be opened because it is in use.
func IsAddrInUse(err error) bool { return errors.Is(err, unix.EADDRINUSE) }

// IsOwnedByOtherUser reports whether a file belongs to a user other than this process's. It returns false if info
// has no owner.
func IsOwnedByOtherUser(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) != os.Getuid()
}

// Owner returns the ID of the user that owns a file. It returns false if info has no owner.
func Owner(info fs.FileInfo) (uid int, known bool) {
	s, known := info.Sys().(*syscall.Stat_t)
	if !known {
		return 0, false
	}
	return int(s.Uid), true
}

// CopyOwnerIfRoot gives f the owner and the group of the file at path, if that file exists and this process runs as
// root. It ignores errors, because root lacks that right in some containers and on some network file systems.
func CopyOwnerIfRoot(f *os.File, path string) {
	var stat unix.Stat_t
	if os.Geteuid() == 0 && unix.Stat(path, &stat) == nil {
		_ = f.Chown(int(stat.Uid), int(stat.Gid))
	}
}

// OpenDirLock opens the file on which TryLock locks a directory. It is the directory itself.
func OpenDirLock(dir string) (*os.File, error) { return os.Open(dir) }
