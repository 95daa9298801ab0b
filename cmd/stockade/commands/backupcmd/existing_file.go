package backupcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"stockade/cmd/stockade/cli"
	"stockade/raftfsm"
)

// This file protects the files at the destinations of "stockade backup" and "stockade cluster recover". A wrong file is
// kept instead of causing an error, because a backup job with a fixed name must continue to work after a restore.

// keptPrefix starts the name of a file that had to make way. With a suffix instead, the name would match the patterns
// that select backups and their lists.
const keptPrefix = "kept-"

// errOnlyChecking ends the trial of CheckDestination.
var errOnlyChecking = errors.New("the file was only a trial")

// CheckDestination returns an error if a backup must not or cannot be saved at path. It writes and deletes a temporary
// file, and changes nothing else.
func CheckDestination(path string) error {
	if err := cli.CheckNotNodeFile(path); err != nil {
		return err
	}
	// A full disk has room for an empty file.
	err := cli.SaveFileAtomically(path, strings.NewReader("trial"), func(string) error { return errOnlyChecking })
	if errors.Is(err, errOnlyChecking) {
		return nil
	}
	return err
}

// HasContent reports whether a file exists and is not empty.
func HasContent(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() > 0
}

// ReadHeader returns the header of the backup at path. It returns nil if the file has no readable header.
func ReadHeader(path string) *raftfsm.BackupHeader {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }()
	// The header is readable even if the backup has a newer format, so the error is ignored.
	backup, _ := raftfsm.NewBackupReader(file)
	if backup == nil {
		return nil
	}
	return &backup.Header
}

// Keep renames a file to kept-LABEL-NAME, or to kept-NAME if label is empty, and returns the new path. It replaces a
// file of that name, so the label must differ if the content matters. It returns "" if path is not a regular file.
func Keep(path, label string) (string, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return "", nil
	}
	file, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	name := filepath.Base(file)
	if label != "" {
		name = url.PathEscape(label) + "-" + name // The label comes from the file.
	}
	kept := filepath.Join(filepath.Dir(file), keptPrefix+name)
	if err := os.Rename(file, kept); err != nil {
		return "", fmt.Errorf("cannot keep the existing %s (move it, or choose another file): %w", path, err)
	}
	return kept, nil
}
