package recovery

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// findServers returns the server IDs of all readable Raft configurations in a data directory. It skips damaged data, which the
// replay reports.
func findServers(dir string, shards int) (ids []string, err error) {
	log, err := wal.Salvage(filepath.Join(dir, clusterconfig.WALDir), shards)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // The log was only read.
	var servers []raft.Server
	for shard, runs := range log.Runs {
		servers = append(servers, serversInSnapshots(clusterconfig.ReplicaDir(dir, shard))...)
		for _, run := range runs {
			servers = append(servers, serversInRun(run)...)
		}
	}
	for _, server := range servers {
		ids = append(ids, string(server.ID))
	}
	return ids, nil
}

func serversInSnapshots(replicaDir string) (servers []raft.Server) {
	stored, _ := snapshots.Find(replicaDir)
	for _, snapshot := range stored {
		var meta raft.SnapshotMeta
		text, err := os.ReadFile(filepath.Join(filepath.Dir(snapshot.StatePath), "meta.json"))
		if snapshot.Err == nil && err == nil && json.Unmarshal(text, &meta) == nil {
			servers = append(servers, meta.Configuration.Servers...)
		}
	}
	return servers
}

func serversInRun(run *wal.Run) (servers []raft.Server) {
	for index := run.First; index <= run.Last; index++ {
		var entry raft.Log
		if run.Entry(index, &entry) == nil && entry.Type == raft.LogConfiguration {
			servers = append(servers, raft.DecodeConfiguration(entry.Data).Servers...)
		}
	}
	return servers
}
