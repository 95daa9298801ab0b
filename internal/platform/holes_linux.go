package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// statBlockBytes is the unit in which stat reports the allocated size, regardless of the file system.
const statBlockBytes = 512

// CheckHoleSupport returns nil if PunchHole can free each page of f without touching another page. It returns an error
// that matches errors.ErrUnsupported if the file system has no holes or larger blocks. The file must not grow meanwhile.
func CheckHoleSupport(f *os.File, pageBytes int64) error {
	var stat unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &stat); err != nil {
		return &fs.PathError{Op: "stat", Path: f.Name(), Err: err}
	}
	if blockBytes := max(int64(stat.Blksize), 1); pageBytes%blockBytes != 0 { //nolint:unconvert // Blksize is an int32 on arm64.
		return fmt.Errorf("%s has blocks of %d bytes: %w", f.Name(), blockBytes, errors.ErrUnsupported)
	}
	return PunchHole(f, stat.Size, pageBytes) // The range is beyond the end, so it has no data.
}

// PunchHole returns the disk space of a range of f to the file system. The range then reads as zeros, and the file keeps
// its length.
func PunchHole(f *os.File, offset, length int64) error {
	for {
		err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return &fs.PathError{Op: "fallocate", Path: f.Name(), Err: err}
		}
	}
}

// SkipHole returns the first position from offset on that may have data, or math.MaxInt64 if there is none. It moves the
// offset of f.
func SkipHole(f *os.File, offset int64) int64 {
	data, err := f.Seek(offset, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) {
		return math.MaxInt64
	}
	if err != nil {
		return offset
	}
	return data
}

// AllocatedBytes returns the disk space that a file takes, which excludes its holes.
func AllocatedBytes(info fs.FileInfo) int64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Blocks * statBlockBytes
	}
	return info.Size()
}
