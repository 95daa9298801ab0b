package raftgroup

import (
	"context"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/wal"
	"stockade/shard/transport/raftnet"
)

// Config is what a Group is made from.
type Config struct {
	Shard   allocator.ShardID
	Self    raft.ServerID // this replica; see formation.Member.Server
	Dir     string        // of its snapshots
	Formed  bool          // the group has begun before: if Dir is gone, the others fill the replica anew
	Journal *wal.Journal
	Net     *raftnet.Net
	Raft    raft.Config // how Raft works, but for names and the log
	// Before gives what the other nodes knew when this one started; see remembered.go.
	Before  func(context.Context) []shardrpc.Status
	Wall    func() time.Time // the time of day
	Metrics *Metrics
	Fatal   func(error) // ends the node
	Log     *slog.Logger
}
