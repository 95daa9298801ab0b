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

// What a node notes in its data directory for people, and needs for nothing itself. Either file may be deleted.
const (
	// FaultFile has why the node ended when its data was damaged, or differed from that of the others. The node
	// deletes it when damage is mended; else whoever has seen to it does.
	FaultFile = "fault.json"
	// backupFile has when the node has last given a backup of the cluster.
	backupFile = "backup.json"
)

// KeepFault notes a fault of the node with a data directory.
func KeepFault(dataDir string, f *shardrpc.Fault) error {
	return writeStatusFile(dataDir, FaultFile, f)
}

// Fault gives the last fault of the node with a data directory; nil: there was none, or it was seen to.
func Fault(dataDir string) *shardrpc.Fault {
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

// KeepBackup notes that the node with a data directory has given a backup.
func KeepBackup(dataDir string, at time.Time) error { return writeStatusFile(dataDir, backupFile, at) }

// LastBackup is when the node with a data directory has last given a backup; zero: never, as far as is known.
func LastBackup(dataDir string) (at time.Time) {
	_, _ = readStatusFile(dataDir, backupFile, &at) // then it is not known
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
