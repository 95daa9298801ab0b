package exporter

import (
	"errors"
	"fmt"
	"os"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
)

// lockFile locks a file until it is closed or the process exits. It returns errDestinationLocked if another process
// holds the lock.
func lockFile(f *os.File) error {
	free, err := platform.TryLock(f)
	if err == nil && !free {
		return errDestinationLocked
	}
	return err
}

func lockPathOf(path string) string { return path + ".lock" }

// acquireLockFile locks a file that stands for path. The lock stays in effect when path is replaced or renamed.
func acquireLockFile(path string) (*os.File, error) {
	f, err := os.OpenFile(lockPathOf(path), os.O_RDWR|os.O_CREATE, atomicfile.FileMode)
	if err != nil {
		return nil, err
	}
	if err := lockFile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// versionOfFiles returns a string that changes when one of the files is written.
func versionOfFiles(paths ...string) string {
	var times []int64
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			times = append(times, info.ModTime().UnixNano())
		}
	}
	return fmt.Sprint(times)
}

// closeFile closes a file, unless it is nil.
func closeFile(f *os.File) error {
	if f == nil {
		return nil
	}
	return f.Close()
}
