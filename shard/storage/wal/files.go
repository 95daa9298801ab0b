package wal

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/shirou/gopsutil/v4/disk"

	"stockade/internal/platform"
)

// Files is the file system that holds the segments of the log and of the event history. Tests replace it with a disk
// that loses unsynced data. Implementations are safe for concurrent use.
type Files interface {
	// List returns the names of the files in a directory.
	List(dir string) ([]string, error)
	// Create creates a file filled with zeros, and fsyncs the file and its directory. Later writes then change only
	// the file's content, and no metadata. While hasTime returns true, Create waits for the disk after each piece, so that
	// it does not delay other fsyncs. If hasTime is nil, it hands the whole file to the disk at once.
	Create(path string, size int64, hasTime func() bool) error
	// Open opens a file for reading and writing.
	Open(path string) (File, error)
	// Remove removes a file.
	Remove(path string) error
	// SyncDir makes the earlier creations and removals in a directory durable.
	SyncDir(dir string) error
	// Rename renames a file within its directory, and fsyncs the directory. It replaces an existing file atomically.
	Rename(from, to string) error
	// Space returns the free and the total bytes of the file system that contains dir.
	Space(dir string) (free, total uint64, err error)
	// NoteExternalSyncs is called after fsyncs of the votes file, which bolt accesses directly. A simulated disk blocks
	// for the time that they would take.
	NoteExternalSyncs(count int)
}

// File is an open segment.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync blocks until all earlier writes are durable.
	Sync() error
	Size() (int64, error)
	Truncate(size int64) error
}

// OS implements Files with the operating system's file system.
type OS struct{}

// List implements Files.
func (OS) List(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// zeros is the content of one write to a new file. It is small, because Linux can cache a file in folios as large as the
// writes that created it. Each later append and fsync then visits all blocks of its folio.
var zeros = make([]byte, 32<<10)

// Create implements Files.
func (OS) Create(path string, size int64, hasTime func() bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	pieces := platform.NewPieceWriter(f, func() error {
		if hasTime == nil || !hasTime() {
			return nil
		}
		return platform.WriteBack(f)
	})
	for ; size > 0 && err == nil; size -= int64(len(zeros)) {
		_, err = pieces.Write(zeros[:min(size, int64(len(zeros)))])
	}
	if err == nil {
		err = platform.Sync(f)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return platform.SyncDir(filepath.Dir(path))
}

// Open implements Files.
func (OS) Open(path string) (File, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// Remove implements Files.
func (OS) Remove(path string) error { return os.Remove(path) }

// SyncDir implements Files.
func (OS) SyncDir(dir string) error { return platform.SyncDir(dir) }

// Rename implements Files.
func (OS) Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return platform.SyncDir(filepath.Dir(to))
}

// Space implements Files.
func (OS) Space(dir string) (free, total uint64, err error) {
	usage, err := disk.Usage(dir)
	if err != nil {
		return 0, 0, err
	}
	return usage.Free, usage.Total, nil
}

// NoteExternalSyncs implements Files. It does nothing.
func (OS) NoteExternalSyncs(int) {}

type osFile struct{ *os.File }

// Sync implements File. It skips the metadata that is not needed to read the data, such as timestamps.
func (f osFile) Sync() error { return platform.SyncData(f.File) }

// Size implements File.
func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
