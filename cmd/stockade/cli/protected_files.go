package cli

import (
	"fmt"
	"os"
	"path/filepath"

	"stockade/internal/certs"
	"stockade/raftfsm"
	"stockade/router/history"
	"stockade/shard/cluster/clusterconfig"
)

// CheckNotNodeFile returns an error if path is a file without which a node cannot run.
func CheckNotNodeFile(path string) error {
	file, err := resolvePath(path)
	if err != nil {
		return nil //nolint:nilerr // A file that does not exist needs no protection.
	}
	if dir := clusterconfig.FindOwningDataDir(file, history.FileName); dir != "" {
		return fmt.Errorf("%s belongs to the node whose data directory is %s: choose another file", path, dir)
	}
	if certs.IsCertificateFile(path) || certs.IsCertificateFile(file) || filepath.Base(path) == "gossip-keys" {
		return fmt.Errorf("%s is a certificate or a key of the cluster: choose another file", path)
	}
	return nil
}

// CheckReplaceable returns an error if an export or a report must not replace the file at path, because that file is
// a backup or belongs to a node.
func CheckReplaceable(path string) error {
	if isBackup(path) {
		return fmt.Errorf("%s is a backup, which this command does not replace: choose another file", path)
	}
	return CheckNotNodeFile(path)
}

func isBackup(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // Reading a pipe would block.
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	backup, _ := raftfsm.NewBackupReader(file) // The header of a newer format is readable despite the error.
	return backup != nil
}

// resolvePath returns the absolute path of an existing file, without symbolic links.
func resolvePath(path string) (string, error) {
	file, err := filepath.EvalSymlinks(path)
	if err != nil || filepath.IsAbs(file) {
		return file, err
	}
	workDir, err := os.Getwd()
	if err == nil {
		workDir, err = filepath.EvalSymlinks(workDir)
	}
	return filepath.Join(workDir, file), err
}
