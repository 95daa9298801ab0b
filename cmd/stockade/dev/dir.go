package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"stockade/internal/platform"
)

// Without --data-dir, dev works in a temporary directory and removes it when it
// stops. If it was killed, the next dev removes it.
//
// A directory is removed only if its name is one of dev's, it belongs to the
// user, and it has a marker file whose lock is free. dev puts markers only into
// directories that it made, and the kernel frees the lock when the process ends.
// A directory given by --data-dir gets no marker, and loses one that it has.
//
// An empty marker counts for nothing. So one can be locked before it counts, and
// stop counting before it is unlocked: Windows renames and removes no open file.

const (
	dirPrefix      = "stockade-dev-"
	markerFileName = "stockade-dev-temporary"
	markerText     = "stockade dev removes this directory.\n"
)

// dataDir is the data directory of a dev.
type dataDir struct {
	path      string
	temporary bool
	marker    *os.File // holds the lock; nil for --data-dir
}

// openDataDir takes the named directory, or makes a temporary one if named is
// empty.
func openDataDir(named string) (*dataDir, error) {
	if named != "" {
		return &dataDir{path: named}, makePermanent(named)
	}
	path, err := os.MkdirTemp("", dirPrefix)
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary data directory: %w", err)
	}
	marker, err := os.OpenFile(filepath.Join(path, markerFileName), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		err = lockFile(marker)
	}
	if err == nil {
		_, err = marker.WriteString(markerText)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot mark the data directory as temporary: %w", err), removeTempDir(path, marker))
	}
	return &dataDir{path: path, temporary: true, marker: marker}, nil
}

// makePermanent removes the marker from a directory given by --data-dir, unless
// a running dev holds its lock.
func makePermanent(path string) error {
	marker, err := os.OpenFile(filepath.Join(path, markerFileName), os.O_RDWR, 0)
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

// close unlocks the directory, and removes it if it is temporary.
func (d *dataDir) close() {
	if d.temporary {
		_ = removeTempDir(d.path, d.marker) // the next dev removes what is left
	}
}

// removeTempDir removes a temporary directory, at last its marker, which this process has locked.
func removeTempDir(path string, marker *os.File) error {
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if e.Name() != markerFileName {
			err = errors.Join(err, os.RemoveAll(filepath.Join(path, e.Name())))
		}
	}
	if err = errors.Join(err, marker.Close()); err != nil {
		return err
	}
	return os.RemoveAll(path)
}

// removeLeftovers removes the temporary directories of devs that were killed,
// and returns those that could be removed.
func removeLeftovers() (removed []string) {
	found, _ := filepath.Glob(filepath.Join(os.TempDir(), dirPrefix+"*")) // the pattern is well-formed
	for _, path := range found {
		if removeLeftover(path) {
			removed = append(removed, path)
		}
	}
	return removed
}

func removeLeftover(path string) bool {
	info, err := os.Lstat(path) // a link may lead anywhere
	if err != nil || !info.IsDir() || platform.OfAnother(info) {
		return false
	}
	name := filepath.Join(path, markerFileName)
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

// lockFile locks a file for the life of this process, or until it is closed.
func lockFile(f *os.File) error {
	free, err := platform.TryLock(f)
	if err == nil && !free {
		err = errors.New("the file is locked by another process")
	}
	return err
}
