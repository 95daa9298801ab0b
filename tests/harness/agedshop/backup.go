package agedshop

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
)

const clusterID = "aged-shop"

// BackupFile writes a backup to a temporary file, and returns its path. See WriteBackup.
func (s *Shop) BackupFile(t testing.TB) string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "shop.backup"))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.WriteBackup(file), file.Close()); err != nil {
		t.Fatalf("write the shop's backup: %v", err)
	}
	return file.Name()
}

// WriteBackup writes a backup that an empty cluster with default settings can restore.
func (s *Shop) WriteBackup(w io.Writer) error {
	header := raftfsm.BackupHeader{
		Format:              s.Format,
		BackupID:            1,
		ClusterID:           clusterID,
		TakenAt:             s.Now.UTC(),
		RetentionMS:         int64(allocator.DefaultRetention),
		HashSecret:          hashSecret,
		InitialActiveShards: s.ActiveShards,
	}
	for _, state := range s.Ledgers {
		header.Shards = append(header.Shards, raftfsm.ShardBackupInfo{LogTime: state.LogTime(), Vector: state.TransferVector()})
	}
	backup, err := raftfsm.NewBackupWriter(w, header)
	if err != nil {
		return err
	}
	for _, state := range s.Ledgers {
		if err := s.writeShard(backup, state); err != nil {
			return err
		}
	}
	return backup.Close()
}

func (s *Shop) writeShard(backup *raftfsm.BackupWriter, state *ledger.State) error {
	header := raftfsm.SnapshotHeader{
		Format:    s.Format,
		ClusterID: clusterID,
		Shard:     state.Config().Shard,
		Index:     1,
		Term:      1,
		Stamp:     state.LogTime(),
	}
	var snapshot bytes.Buffer
	if err := raftfsm.WriteCompressedSnapshot(&snapshot, header, state.Freeze()); err != nil {
		return err
	}
	return backup.WriteShard(&snapshot)
}
