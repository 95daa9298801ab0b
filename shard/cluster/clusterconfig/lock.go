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

// maxLockFileLen is more than a process id and the end of its line take.
const maxLockFileLen = 20

// lockDir locks a directory for the life of this process: the kernel unlocks it when the
// process ends. The lock file names the process.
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

// User tells which process uses a data directory; "" for none. It changes nothing, but shares the
// lock for an instant.
func User(path string) (process string, err error) {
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

// readLockHolder reads which process wrote the lock file.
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

// checkLockFile refuses a file that writeLockHolder can't have written. It is never synced, so
// after a power failure it may be cut off or have zeros.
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
