package clusterconfig

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"stockade/internal/atomicfile"
	"stockade/shard/shardrpc"
)

// These files in the data directory are only for operators. The node does not depend on them, so they may be
// deleted.
const (
	// FaultFile records why the node exited if its data was corrupt or had diverged from the other replicas. The
	// node deletes the file once corruption is repaired. After other faults, the operator deletes it.
	FaultFile = "fault.json"
	// lastBackupTimeFile records the time of the last cluster backup that was taken through this node.
	lastBackupTimeFile = "backup.json"
)

// SaveFault writes a fault to the data directory.
func SaveFault(dataDir string, f *shardrpc.Fault) error {
	return writeStatusFile(dataDir, FaultFile, f)
}

// LoadFault returns the fault that is saved in the data directory, or nil if there is none.
func LoadFault(dataDir string) *shardrpc.Fault {
	f := new(shardrpc.Fault)
	found, err := readStatusFile(dataDir, FaultFile, f)
	if err != nil {
		f.Reason = FaultFile + " cannot be read: " + err.Error()
	}
	if !found {
		return nil
	}
	return f
}

// SaveBackupTime records in the data directory that a backup was taken through this node.
func SaveBackupTime(dataDir string, at time.Time) error {
	return writeStatusFile(dataDir, lastBackupTimeFile, at)
}

// LastBackupTime returns the time that SaveBackupTime recorded, or the zero time if it is unknown.
func LastBackupTime(dataDir string) (at time.Time) {
	_, _ = readStatusFile(dataDir, lastBackupTimeFile, &at) // After an error, the time is unknown.
	return at
}

func writeStatusFile(dataDir, name string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(filepath.Join(dataDir, name), append(text, '\n'))
}

func readStatusFile(dataDir, name string, v any) (found bool, err error) {
	text, err := atomicfile.ReadFile(filepath.Join(dataDir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		err = json.Unmarshal(text, v)
	}
	return true, err
}
