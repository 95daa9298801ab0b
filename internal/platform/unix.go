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

// TryLock locks a file until it is closed or the process ends, and reports whether it was
// free. Other processes can read and write a locked file all the same.
func TryLock(f *os.File) (free bool, err error) { return tryLock(f, unix.LOCK_EX) }

// TryRLock is TryLock for a lock that several processes may have at once.
func TryRLock(f *os.File) (free bool, err error) { return tryLock(f, unix.LOCK_SH) }

func tryLock(f *os.File, how int) (free bool, err error) {
	err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, os.NewSyscallError("flock", err)
}

// ProcessorTime is how long this process has used processors.
func ProcessorTime() time.Duration {
	var u unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &u) != nil {
		return 0 // can't fail for the own process
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// SyncDir makes the names in a directory durable.
func SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Monotonic is the time since a fixed moment, with the time that the machine slept: Go's
// clock stands still meanwhile.
func Monotonic() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(sleepClock, &t); err != nil {
		panic(err) // every kernel that Go supports has it
	}
	return time.Duration(t.Nano())
}

// PortTaken reports whether a port could not be opened because it is in use.
func PortTaken(err error) bool { return errors.Is(err, unix.EADDRINUSE) }

// OfAnother reports whether a file belongs to another user, as far as info tells.
func OfAnother(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) != os.Getuid()
}

// Owner is the id of the user that a file belongs to.
func Owner(info fs.FileInfo) (uid int, known bool) {
	s, known := info.Sys().(*syscall.Stat_t)
	if !known {
		return 0, false
	}
	return int(s.Uid), true
}
