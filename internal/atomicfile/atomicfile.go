// Package atomicfile writes small files and makes directories that survive a power failure:
// afterwards there is what was before or what was written, never a mixture.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"stockade/internal/platform"
)

// Only the owner may read: there is the secret of the cluster's hashes, and what
// customers bought.
const (
	FileMode = 0o600
	DirMode  = 0o700
)

// MaxFile bounds the files that ReadFile reads. A cluster of a thousand nodes needs some
// hundred KB.
const MaxFile = 1 << 20

// ErrTooLong: a file is longer than MaxFile.
var ErrTooLong = errors.New("the file exceeds the maximum size")

// ReadFile reads a file of at most MaxFile bytes.
func ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err == nil && info.Size() > MaxFile {
		err = ErrTooLong
	}
	if err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// WriteFile writes or replaces a file.
func WriteFile(path string, data []byte) error {
	tmp := path + ".tmp"
	if err := writeSynced(tmp, data); err != nil {
		return err
	}
	if err := os.Rename(tmp, path); err != nil {
		return err
	}
	return platform.SyncDir(filepath.Dir(path))
}

func writeSynced(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, FileMode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// MakeDir creates a directory, and missing ones above it. One that exists is synced all the
// same: a crash may have come before its name was durable. The path must be clean.
func MakeDir(path string) error {
	parent := filepath.Dir(path)
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) {
		if err := MakeDir(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(path, DirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return platform.SyncDir(parent)
}
