package atomicfile

import (
	"os"
	"path/filepath"
)

// KeepFile is the name of the file that KeepDir creates.
const KeepFile = "keep"

// keepText is the content of KeepFile. It is not empty, because cleanup jobs also delete empty files.
const keepText = "Stockade needs this directory. This file protects it from jobs that delete empty directories.\n"

// KeepDir durably puts a file into a directory, so that a cleanup of empty directories leaves the directory and its
// parents in place. It writes nothing if the file exists.
func KeepDir(dir string) error {
	if IsKept(dir) {
		return nil
	}
	return WriteFile(filepath.Join(dir, KeepFile), []byte(keepText))
}

// IsKept reports whether a directory has the file that KeepDir creates.
func IsKept(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, KeepFile))
	return err == nil
}
