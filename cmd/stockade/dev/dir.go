package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"stockade/internal/platform"
)

// Without --data-dir, "stockade dev" uses a temporary directory and deletes it on exit. If the process is killed,
// the next run deletes the directory.
//
// A leftover directory is deleted only if its name starts with tempDirPrefix, the current user owns it, and it contains
// a marker file that is not locked. A run writes a marker only into a directory that it created, and locks the
// marker until the process ends. A directory that is passed as --data-dir gets no marker, and loses an existing
// one.
//
// An empty marker is ignored. A run can therefore lock a marker before the marker takes effect, and disable a
// marker before unlocking it. Renaming or deleting a locked marker would not work, because Windows allows neither
// for an open file.

const (
	tempDirPrefix      = "stockade-dev-"
	tempMarkerFileName = "stockade-dev-temporary"
	tempMarkerText     = "stockade dev removes this directory.\n"
)

// dataDir is the data directory of a development cluster.
type dataDir struct {
	path             string
	temporary        bool
	lockedTempMarker *os.File // The locked marker file. Nil unless the directory is temporary.
}

// openDataDir opens userDir, which is the value of --data-dir. If userDir is empty, it creates a temporary directory
// instead.
func openDataDir(userDir string) (*dataDir, error) {
	if userDir != "" {
		return &dataDir{path: userDir}, makePermanent(userDir)
	}
	path, err := os.MkdirTemp("", tempDirPrefix)
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary data directory: %w", err)
	}
	marker, err := os.OpenFile(filepath.Join(path, tempMarkerFileName), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		err = lockFile(marker)
	}
	if err == nil {
		_, err = marker.WriteString(tempMarkerText)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot mark the data directory as temporary: %w", err), removeTempDir(path, marker))
	}
	return &dataDir{path: path, temporary: true, lockedTempMarker: marker}, nil
}

// makePermanent removes the marker file from a directory that was passed as --data-dir, so that no later run
// deletes the directory. It returns an error if a running "stockade dev" has locked the marker.
func makePermanent(path string) error {
	marker, err := os.OpenFile(filepath.Join(path, tempMarkerFileName), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot check whether %s (--data-dir) is temporary: %w", path, err)
	}
	if lockFile(marker) != nil {
		return errors.Join(fmt.Errorf("%s (--data-dir) is the temporary directory of another running stockade dev: stop that process or choose a different directory", path), marker.Close())
	}
	if err := errors.Join(marker.Truncate(0), marker.Close(), os.Remove(marker.Name())); err != nil {
		return fmt.Errorf("cannot make %s (--data-dir) permanent: %w", path, err)
	}
	return nil
}

// removeIfTemporary deletes the directory if it is temporary.
func (d *dataDir) removeIfTemporary() {
	if d.temporary {
		_ = removeTempDir(d.path, d.lockedTempMarker) // If this fails, the next run deletes what is left.
	}
}

// removeTempDir deletes a temporary directory whose marker this process has locked. It deletes the marker last, so
// that the next run can finish an interrupted deletion.
func removeTempDir(path string, marker *os.File) error {
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if e.Name() != tempMarkerFileName {
			err = errors.Join(err, os.RemoveAll(filepath.Join(path, e.Name())))
		}
	}
	if err = errors.Join(err, marker.Close()); err != nil {
		return err
	}
	return os.RemoveAll(path)
}

// removeAbandonedTempDirs deletes the temporary directories of killed runs, and returns the paths that it deleted.
func removeAbandonedTempDirs() (removed []string) {
	found, _ := filepath.Glob(filepath.Join(os.TempDir(), tempDirPrefix+"*")) // The pattern is valid.
	for _, path := range found {
		if removeIfAbandoned(path) {
			removed = append(removed, path)
		}
	}
	return removed
}

// removeIfAbandoned deletes the directory at path if a killed run has left it behind, and reports whether it did.
func removeIfAbandoned(path string) bool {
	info, err := os.Lstat(path) // Do not follow a symbolic link, which could point anywhere.
	if err != nil || !info.IsDir() || platform.IsOwnedByOtherUser(info) {
		return false
	}
	name := filepath.Join(path, tempMarkerFileName)
	if info, err = os.Lstat(name); err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	marker, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	if lockFile(marker) != nil {
		_ = marker.Close()
		return false
	}
	return removeTempDir(path, marker) == nil
}

// lockFile locks a file until the file is closed or the process ends. It fails if another process holds the lock.
func lockFile(f *os.File) error {
	free, err := platform.TryLock(f)
	if err == nil && !free {
		err = errors.New("the file is locked by another process")
	}
	return err
}
