package clusterconfig

import (
	"os"
	"path/filepath"
	"slices"
)

// ownEntries are the files and directories that a node keeps in its data directory.
var ownEntries = []string{nodeFile, clusterFile, lockFile, WALDir, ShardsDir, FaultFile, lastBackupTimeFile}

// FindOwningDataDir returns the data directory of the node to which a file belongs. It returns "" for any other file,
// including one that an operator has put in a data directory. otherEntries names the entries that other packages keep
// there. The path must be absolute, and must have no symbolic links.
func FindOwningDataDir(path string, otherEntries ...string) string {
	names := slices.Concat(ownEntries, otherEntries)
	for entry := path; entry != filepath.Dir(entry); entry = filepath.Dir(entry) {
		if dir := filepath.Dir(entry); slices.Contains(names, filepath.Base(entry)) && isDataDir(dir) {
			return dir
		}
	}
	return ""
}

// isDataDir also recognizes a damaged directory that has lost one of its two identifying files.
func isDataDir(dir string) bool {
	return slices.ContainsFunc([]string{nodeFile, clusterFile}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}
