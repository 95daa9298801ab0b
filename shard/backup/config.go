package backup

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/raftgroup"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peernet"
)

// Config is what Backups are made from.
type Config struct {
	Node      shardrpc.NodeID // this one
	DataDir   string
	Version   string // of the program
	Clock     raftfsm.Clock
	Directory *shardrpc.Directory
	Streams   *peernet.Endpoint // to the other nodes; New handles those for backups

	Cluster func() *clusterconfig.Cluster
	Change  func(context.Context, clusterconfig.Change) (*clusterconfig.Cluster, error) // where shard 0 is led
	Adopt   func(*clusterconfig.Cluster) error
	Replica func(allocator.ShardID) *Replica // nil: there is none here

	Metrics prometheus.Registerer // may be nil
	Log     *slog.Logger
}

// Replica is this node's replica of a shard.
type Replica struct {
	Group *raftgroup.Group
	FSM   *raftfsm.FSM
	Now   func() allocator.Millis // log time; 0: unknown
	// Serves is why the replica may not answer for its shard, and who else to ask; ReasonNone: it may. A strong answer
	// includes everything that was answered before.
	Serves func(ctx context.Context, strong bool) (shardrpc.Reason, shardrpc.NodeID)
}
