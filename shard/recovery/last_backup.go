package recovery

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"stockade/raftfsm"
)

// useLastBackupIfBetter makes a backup file the backup of the recovery, unless the cut contains all of its data.
func (r *Recovery) useLastBackupIfBetter(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	backup, err := raftfsm.NewBackupReader(file)
	if err != nil {
		return err
	}
	header := &backup.Header
	isOwn := header.ClusterID == r.Cluster.ID
	secret := r.Cluster.HashSecretKey()
	wasRestoredHere := header.EarliestLogTime() == r.Cluster.RestoredBackupAt
	if !isOwn && !wasRestoredHere || !bytes.Equal(header.HashSecret, secret[:]) || len(header.Shards) != len(r.Shards) {
		return fmt.Errorf("it is from cluster %s, and does not match the data of cluster %s: pass that cluster's newest backup",
			header.ClusterID, r.Cluster.ID)
	}
	if r.CutProblem == nil {
		r.CutProblem = r.checkCutIncludes(header)
	}
	if r.CutProblem == nil {
		return nil
	}
	for i := range r.Shards {
		r.Shards[i].inBackup = shardState{} // This frees the memory of a rewound state.
		snapshot, state, err := raftfsm.ReadCompressedSnapshot(backup.NextShard())
		if err != nil {
			return err
		}
		if !isOwn {
			snapshot.Index = 0 // The index refers to the log of another cluster.
		}
		r.Shards[i].inBackup = shardState{snapshot, state}
	}
	r.Header, r.lastBackupPath = header, path
	return backup.Close()
}

// checkCutIncludes returns an error if a backup has a newer state of an active shard than the cut.
func (r *Recovery) checkCutIncludes(backup *raftfsm.BackupHeader) error {
	for i, s := range r.ActiveShards() {
		if backup.Shards[i].LogTime > s.inBackup.ledger.LogTime() {
			return fmt.Errorf("the last backup has newer data of shard %d than the directories can provide", i)
		}
	}
	return nil
}

func (r *Recovery) copyLastBackup(w io.Writer) error {
	file, err := os.Open(r.lastBackupPath)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, file)
	return errors.Join(err, file.Close())
}
