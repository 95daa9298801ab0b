package shard

import (
	"fmt"
	"path/filepath"

	"stockade/internal/atomicfile"
	"stockade/shard/cluster/clusterconfig"
)

// restoreEmptyReplicaDirs undoes a cleanup of empty directories in a data directory of an earlier release, which left
// the directory of a replica empty until its first snapshot or event.
//
// A missing directory otherwise asks for a rebuild, which erases the replica's log. After a cleanup on all nodes, no log
// would remain. A log that starts at the first entry needs no snapshot, so the replica is complete with an empty directory.
func (s *replicaSet) restoreEmptyReplicaDirs(shards int) error {
	dataDir := s.env.cfg.DataDir
	if atomicfile.IsKept(filepath.Join(dataDir, clusterconfig.ShardsDir)) {
		return nil // No replica's directory was empty.
	}
	fault := clusterconfig.LoadFault(dataDir)
	for shard := range shards {
		if fault != nil && fault.Shard != nil && int(*fault.Shard) == shard {
			continue // The error has told the operator to move the directory away.
		}
		first, err := s.env.groupConfig.WAL.Log(shard).FirstIndex()
		if first == 1 {
			err = atomicfile.MakeDir(clusterconfig.ReplicaDir(dataDir, shard))
		}
		if err != nil {
			return fmt.Errorf("create the directory of shard %d: %w", shard, err)
		}
	}
	return nil
}

// markReplicaDirsKept records that every replica's directory contains a file, which turns off restoreEmptyReplicaDirs.
func (s *replicaSet) markReplicaDirsKept() error {
	if err := atomicfile.KeepDir(filepath.Join(s.env.cfg.DataDir, clusterconfig.ShardsDir)); err != nil {
		return fmt.Errorf("write to the shard directory: %w", err)
	}
	return nil
}
