package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
)

// tempFilePattern is the name pattern of a file that is still being written.
const tempFilePattern = "stockade-unfinished-*.part"

// SaveFileAtomically saves content with atomicfile.WriteVia, which describes check. The temporary file has a unique name,
// because the directory belongs to the user, and other commands may be writing to it.
func SaveFileAtomically(path string, content io.Reader, check func(file string) error) error {
	// The rename must not replace a special file such as /dev/stdout.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", path)
	}
	if file, err := filepath.EvalSymlinks(path); err == nil {
		path = file
	}
	dir := filepath.Dir(path)
	removeAbandonedTempFiles(dir)
	f, err := os.CreateTemp(dir, tempFilePattern)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("directory %s does not exist", dir)
	}
	if err != nil {
		return err
	}
	// The lock marks the file as in use. On a file system without locks, removeAbandonedTempFiles cannot lock the
	// file either, and leaves it alone.
	_, _ = platform.TryLock(f)
	copyContent := func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	}
	return atomicfile.WriteVia(f, path, copyContent, check)
}

// removeAbandonedTempFiles deletes the temporary files that killed processes left in dir, so that they cannot fill
// the disk. A file is abandoned if it can be locked, because the kernel releases the locks of a dead process.
func removeAbandonedTempFiles(dir string) {
	names, _ := fs.Glob(os.DirFS(dir), tempFilePattern) // The pattern is valid.
	for _, name := range names {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
		if err != nil {
			continue
		}
		abandoned, _ := platform.TryLock(f)
		_ = f.Close() // Windows cannot delete an open file.
		if abandoned {
			_ = os.Remove(f.Name()) // If this fails, the next save tries again.
		}
	}
}
