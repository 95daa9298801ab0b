package backupcmd

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// A backup in a directory is named stockade-TIME-CLUSTER.backup. The name of an old backup can lack the cluster ID.
	backupPrefix     = "stockade-"
	backupTimeLayout = "20060102T150405Z" // Names with this layout sort chronologically.
	backupSuffix     = ".backup"
	// clusterIDPrefixLen is the number of characters of the cluster ID in a file name. They distinguish clusters
	// that share a backup directory.
	clusterIDPrefixLen = 8
)

// shortClusterID returns the part of a cluster's ID that file names contain.
func shortClusterID(clusterID string) string {
	return clusterID[:min(clusterIDPrefixLen, len(clusterID))]
}

// backupNameSuffix returns the part of a cluster's backup file names that follows the timestamp.
func backupNameSuffix(clusterID string) string {
	return "-" + shortClusterID(clusterID) + backupSuffix
}

func backupFileName(at time.Time, clusterID string) string {
	return backupPrefix + at.UTC().Format(backupTimeLayout) + backupNameSuffix(clusterID)
}

// removeOldBackups deletes the oldest backups of a cluster from the directory of justSaved, until keep backups
// remain. It always keeps justSaved, even if other backups have later timestamps. It does not touch other files.
// It returns the number of remaining backups.
func removeOldBackups(justSaved, clusterID string, keep int) (int, error) {
	dir := filepath.Dir(justSaved)
	old, err := fs.Glob(os.DirFS(dir), backupPrefix+"*"+backupSuffix)
	if err != nil {
		return 0, err
	}
	old = slices.DeleteFunc(old, func(name string) bool {
		return name == filepath.Base(justSaved) || !isBackupOfCluster(dir, name, clusterID)
	})
	slices.Sort(old)
	for _, name := range old[:max(0, len(old)-keep+1)] {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			return 0, err
		}
	}
	return min(len(old)+1, keep), nil
}

// newestBackupPerCluster returns the path of each cluster's newest backup in dir, based on the file names. It returns
// an error if dir contains no backup.
func newestBackupPerCluster(dir string) (newest []string, err error) {
	names, err := fs.Glob(os.DirFS(dir), backupPrefix+"*"+backupSuffix)
	slices.Sort(names)
	slices.Reverse(names)
	var seen []string
	for _, name := range names {
		if suffix, ok := parseBackupName(name); ok && !slices.Contains(seen, suffix) {
			seen = append(seen, suffix)
			newest = append(newest, filepath.Join(dir, name))
		}
	}
	if err == nil && len(newest) == 0 {
		err = fmt.Errorf("no backup found in %s", dir)
	}
	return newest, err
}

// parseBackupName returns the part of a backup's file name that follows the timestamp. ok is false if the name has
// no timestamp, which means that "stockade backup" did not generate it.
func parseBackupName(name string) (suffix string, ok bool) {
	text := strings.TrimPrefix(name, backupPrefix)
	n := min(len(backupTimeLayout), len(text))
	_, err := time.Parse(backupTimeLayout, text[:n])
	return text[n:], err == nil
}

// isBackupOfCluster reports whether a file has a name that "stockade backup" generated and contains a backup of the
// given cluster.
func isBackupOfCluster(dir, name, clusterID string) bool {
	if suffix, ok := parseBackupName(name); !ok || suffix != backupSuffix && suffix != backupNameSuffix(clusterID) {
		return false
	}
	header := ReadHeader(filepath.Join(dir, name))
	return header != nil && header.ClusterID == clusterID
}
