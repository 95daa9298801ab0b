package clusterconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
)

// maxLockFileLen is an upper bound for the length of a process ID and a newline.
const maxLockFileLen = 20

// lockDir locks a directory and writes the process ID to the lock file. The kernel releases the lock when the
// returned file is closed or the process exits.
func lockDir(path string) (*os.File, error) {
	name := filepath.Join(path, lockFile)
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, atomicfile.FileMode)
	if err != nil {
		return nil, fmt.Errorf("open lock file: %w", err)
	}
	free, err := platform.TryLock(f)
	switch {
	case err != nil:
		err = fmt.Errorf("lock data directory %s: %w", path, err)
	case free:
		err = writeLockHolder(f)
	default:
		err = fmt.Errorf("data directory %s is in use by process %s: stop it first, or choose another directory with --data-dir", path, readLockHolder(f))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// LockHolder returns the ID of the process that has locked a data directory, or "" if it is not locked. It modifies
// nothing, but briefly takes a shared lock.
func LockHolder(path string) (process string, err error) {
	f, err := os.Open(filepath.Join(path, lockFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	free, err := platform.TryRLock(f)
	if !free && err == nil {
		process = readLockHolder(f)
	}
	return process, errors.Join(err, f.Close())
}

// readLockHolder returns the process ID in a lock file, or "unknown" if the file is empty.
func readLockHolder(f *os.File) string {
	var buf [maxLockFileLen]byte
	n, _ := f.ReadAt(buf[:], 0)
	if pid := strings.TrimSpace(string(buf[:n])); pid != "" {
		return pid
	}
	return "unknown"
}

func writeLockHolder(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return err
}

// checkLockFile returns an error if writeLockHolder cannot have written the file. The file is never fsynced, so it
// may be truncated or contain zeros after a power failure.
func checkLockFile(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return fmt.Errorf("inspect lock file: %w", err)
	}
	foreign := fmt.Errorf("%s is not a Stockade lock file: set --data-dir to an empty or new directory", path)
	if !info.Mode().IsRegular() || info.Size() > maxLockFileLen {
		return foreign
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("open lock file: %w", err)
	}
	holder := strings.TrimSuffix(strings.TrimRight(string(content), "\x00"), "\n")
	if _, err := strconv.ParseUint(holder, 10, 32); holder != "" && err != nil {
		return foreign
	}
	return nil
}
