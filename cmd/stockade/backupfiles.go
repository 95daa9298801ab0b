package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"stockade/internal/platform"
	"stockade/raftfsm"
)

const (
	// In a directory a backup is stockade-TIME-CLUSTER.backup; released versions left the cluster out.
	backupPrefix     = "stockade-"
	backupTimeLayout = "20060102T150405Z" // sorts
	backupSuffix     = ".backup"
	// clusterIDPrefixLen is how much of its id tells clusters apart that share a directory.
	clusterIDPrefixLen = 8

	// tempFilePattern is the name of a file until it is complete.
	tempFilePattern = "stockade-unfinished-*.part"
)

// backupNameSuffix is what follows the time in the name of a cluster's backups.
func backupNameSuffix(clusterID string) string {
	return "-" + clusterID[:min(clusterIDPrefixLen, len(clusterID))] + backupSuffix
}

func backupFileName(at time.Time, clusterID string) string {
	return backupPrefix + at.UTC().Format(backupTimeLayout) + backupNameSuffix(clusterID)
}

// saveFileAtomically writes a file that has its name only when all of it is on the disk, and when it has passed a check, if there is one.
func saveFileAtomically(path string, content io.Reader, check func(file string) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // such as /dev/stdout, whose place it would take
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
	_, _ = platform.TryLock(f) // where there are no locks, nobody takes it for a leftover
	_, err = io.Copy(f, content)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil && check != nil {
		err = check(f.Name())
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return platform.SyncDir(dir)
}

// removeAbandonedTempFiles removes what killed processes left, so that they can't fill the disk. The kernel
// has unlocked it.
func removeAbandonedTempFiles(dir string) {
	names, _ := fs.Glob(os.DirFS(dir), tempFilePattern) // the pattern is correct
	for _, name := range names {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
		if err != nil {
			continue
		}
		abandoned, _ := platform.TryLock(f)
		if _ = f.Close(); abandoned { // Windows removes no open file
			_ = os.Remove(f.Name()) // the next one tries it again
		}
	}
}

// removeOldBackups removes the oldest backups of a cluster that are beside the last one, which counts as
// kept whatever the clock says. All other files are somebody else's.
func removeOldBackups(justSaved, clusterID string, keep int) error {
	dir := filepath.Dir(justSaved)
	old, err := fs.Glob(os.DirFS(dir), backupPrefix+"*"+backupSuffix)
	if err != nil {
		return err
	}
	old = slices.DeleteFunc(old, func(name string) bool {
		return name == filepath.Base(justSaved) || !isBackupOfCluster(dir, name, clusterID)
	})
	slices.Sort(old)
	for _, name := range old[:max(0, len(old)-keep+1)] {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// newestBackups gives the newest backup of each cluster in a directory, as their names tell.
func newestBackups(dir string) (newest []string, err error) {
	names, err := fs.Glob(os.DirFS(dir), backupPrefix+"*"+backupSuffix)
	slices.Sort(names)
	slices.Reverse(names)
	var seen []string
	for _, name := range names {
		if suffix, ok := parseBackupName(name); ok && !slices.Contains(seen, suffix) {
			seen, newest = append(seen, suffix), append(newest, filepath.Join(dir, name))
		}
	}
	if err == nil && len(newest) == 0 {
		err = fmt.Errorf("no backup found in %s", dir)
	}
	return newest, err
}

// parseBackupName is what follows the time in a name that "stockade backup" has given; false: this is another one.
func parseBackupName(name string) (suffix string, ok bool) {
	text := strings.TrimPrefix(name, backupPrefix)
	n := min(len(backupTimeLayout), len(text))
	_, err := time.Parse(backupTimeLayout, text[:n])
	return text[n:], err == nil
}

// isBackupOfCluster reports whether a file was named by "stockade backup", and is a backup of the cluster.
func isBackupOfCluster(dir, name, clusterID string) bool {
	if suffix, ok := parseBackupName(name); !ok || suffix != backupSuffix && suffix != backupNameSuffix(clusterID) {
		return false
	}
	file, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	backup, _ := raftfsm.NewBackupReader(file) // what has a newer format has a header too
	return backup != nil && backup.Header.ClusterID == clusterID
}
