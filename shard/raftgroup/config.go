package raftgroup

import (
	"context"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/filewatch"
	"stockade/shard/storage/wal"
	"stockade/shard/transport/raftnet"
)

// Config configures a Group.
type Config struct {
	Shard allocator.ShardID
	Self  raft.ServerID // This replica's ID. See clusterconfig.Member.ServerID.
	Dir   string        // The replica's directory, which holds its snapshots.
	// Bootstrapped is true if the group existed before this start. If Dir is missing then, the replica is rebuilt
	// from the other replicas.
	Bootstrapped bool
	WAL          *wal.WAL
	Watcher      *filewatch.Watcher // Watches Dir and the newest snapshot. It may be nil.
	Net          *raftnet.Net
	Raft         raft.Config // The group sets LocalID, Logger, NotifyCh and the snapshot settings itself.
	Snapshots    SnapshotPolicy
	SnapshotTurn SnapshotTurn // Shared by the replicas of a node.
	// PeerStatusesAtStartup returns the statuses that the other nodes reported when this node started. See
	// peer_acks.go.
	PeerStatusesAtStartup func(context.Context) []shardrpc.Status
	// Ranking returns server IDs in the order in which they should win an election if their logs are equal. It must not
	// block, and should return the same on every node.
	Ranking   func() []string
	WallClock func() time.Time
	Metrics   *Metrics
	Fatal     func(error) // Stops the node.
	Log       *slog.Logger
}
