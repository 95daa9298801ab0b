// Package atomicfile writes files atomically and creates directories durably. After a power failure, a file
// has either its old or its new content, never a mixture.
package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"stockade/internal/platform"
)

// FileMode and DirMode give access only to the owner, because the data includes the secret key of the cluster's
// hashes and customers' purchases.
const (
	FileMode = 0o600
	DirMode  = 0o700
)

// MaxReadBytes limits the files that ReadFile reads, in bytes. The configuration of a cluster with a thousand nodes
// takes a few hundred KB.
const MaxReadBytes = 1 << 20

// ErrFileTooLarge is returned by ReadFile for a file that is larger than MaxReadBytes.
var ErrFileTooLarge = errors.New("the file exceeds the maximum size")

// ReadFile reads a file of at most MaxReadBytes bytes.
func ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err == nil && info.Size() > MaxReadBytes {
		err = ErrFileTooLarge
	}
	if err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// WriteFile atomically and durably creates or replaces a file. Only one caller at a time may write to a path.
// A file that root replaces keeps its owner, so that a service can still read it.
func WriteFile(path string, data []byte) error {
	return Write(path, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// Write is like WriteFile, but streams the content from a function. If that function fails, the file stays unchanged.
func Write(path string, writeContent func(io.Writer) error) error {
	tmp := path + ".tmp"
	// A leftover file could have wider permissions, or be a link to another file. If it stays, OpenFile fails.
	_ = syscall.Unlink(tmp)
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, FileMode)
	if err != nil {
		return err
	}
	platform.CopyOwnerIfRoot(f, path)
	return WriteVia(f, path, writeContent, nil)
}

// WriteVia is like Write, but uses an empty temporary file that the caller has created in the directory of path. If check
// is not nil, the complete file must pass it before it replaces path. WriteVia closes tmp, and removes it after a failure.
func WriteVia(tmp *os.File, path string, writeContent func(io.Writer) error, check func(file string) error) error {
	err := writeContent(tmp)
	if err == nil {
		err = platform.Sync(tmp)
	}
	err = errors.Join(err, tmp.Close())
	if err == nil && check != nil {
		err = check(tmp.Name())
	}
	if err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		_ = syscall.Unlink(tmp.Name()) // If this fails, the next write tries again.
		return err
	}
	return platform.SyncDir(filepath.Dir(path))
}

// MakeDir durably creates a directory and any missing parents. It fsyncs the parent even if the directory exists,
// because a crash may have occurred before its name was durable. The path must be clean.
func MakeDir(path string) error {
	parent := filepath.Dir(path)
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) {
		if err := MakeDir(parent); err != nil {
			return err
		}
	}
	return MakeSubdir(path)
}

// MakeSubdir is like MakeDir, but fails if the parent is missing.
func MakeSubdir(path string) error {
	if err := os.Mkdir(path, DirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	parent := filepath.Dir(path)
	return platform.SyncDir(parent)
}
