// Package shardfsm creates the state machine of a shard from the cluster configuration. Running nodes and offline
// recovery both use it, so that a log gives the same state wherever it is replayed.
package shardfsm

import (
	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
)

// New returns the empty state machine of a shard. The function cluster returns the newest configuration.
//
// New sets every field of cfg that affects the state or the log. The caller sets only those that belong to its process:
// NewestFormat, Clock, Metrics, Fatal and the optional observers.
func New(cluster func() *clusterconfig.Cluster, shard allocator.ShardID, cfg raftfsm.FSMConfig) (*raftfsm.FSM, error) {
	cfg.ClusterID = cluster().ID
	cfg.Ledger = cluster().LedgerConfig(shard)
	cfg.ActiveShards = activeShardsInRecord
	cfg.Format = func() format.Version { return cluster().Format }
	cfg.ReturnWindow = func() allocator.Millis { return allocator.Millis(cluster().ReturnWindowMS) }
	cfg.SalesGeneration = func() allocator.SalesGeneration { return cluster().Sales.Generation }
	cfg.PartialSplit = func() int {
		if splitTo := cluster().SplitTo; shard > 0 && int(shard) < splitTo {
			return splitTo
		}
		return 0
	}
	return raftfsm.NewFSM(cfg)
}

// ParseRecord decodes the cluster configuration in the meta record of shard 0.
func ParseRecord(r raftfsm.MetaRecord) (*clusterconfig.Cluster, error) {
	return clusterconfig.Parse([]byte(r.Content), "the cluster configuration in shard 0")
}

// activeShardsInRecord returns the number of active shards in a meta record, or 0 if the record is invalid.
func activeShardsInRecord(r raftfsm.MetaRecord) int {
	c, err := ParseRecord(r)
	if err != nil {
		return 0 // The code that adopts the configuration reports the error.
	}
	return c.ActiveShards()
}
