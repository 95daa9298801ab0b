package backup

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peernet"
)

// Config configures a Service.
type Config struct {
	Node      shardrpc.NodeID // The ID of this node.
	DataDir   string
	Version   string // The Stockade version, for the backup header.
	Clock     raftfsm.Clock
	Directory *shardrpc.Directory
	Streams   *peernet.Endpoint // The connections to the other nodes.

	Cluster func() *clusterconfig.Cluster
	// ChangeCluster changes the cluster configuration. It works only on the leader of shard 0.
	ChangeCluster func(context.Context, clusterconfig.Change) (clusterconfig.Transition, error)
	// RequestChange is like ChangeCluster, but forwards the change to the leader of shard 0.
	RequestChange func(context.Context, clusterconfig.Change) (clusterconfig.Transition, error)
	AdoptCluster  func(*clusterconfig.Cluster) error
	Replica       func(allocator.ShardID) *Replica // Returns nil if the shard has no local replica.
	Copy          func(allocator.ShardID) *Copy    // Returns nil if the node has no usable state of the shard.

	Metrics prometheus.Registerer // May be nil.
	Log     *slog.Logger
}

// Replica is this node's replica of a shard.
type Replica struct {
	Group   Group
	FSM     *raftfsm.FSM
	LogTime func() allocator.Millis // Returns the log time, or 0 if it is unknown.
	// CheckServing returns ReasonNone if the replica may serve a read. Otherwise, it returns the reason and the
	// current leader, if known. If strong is true, it waits until a read is linearizable.
	CheckServing func(ctx context.Context, strong bool) (shardrpc.Reason, shardrpc.NodeID)
	// ViewContext returns a context that ends when the replica needs the memory of a frozen view.
	ViewContext func(context.Context) (ctx context.Context, release func())
}

// Group is the part of raftgroup.Group that a restore needs. Its waits end when the replica stops.
type Group interface {
	raftfsm.Appender
	IsLeader() bool
	Barrier(context.Context) error
}
