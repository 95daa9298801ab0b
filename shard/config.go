package shard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/platform"
	"stockade/internal/trace"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/raftgroup"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/eventstore"
	"stockade/shard/storage/wal"
	"stockade/shard/transport/peerport"
)

const (
	// DefaultShards is the default number of shards. Only one is active at first, and the others are spares for a split.
	// More active shards mean smaller and more numerous log entries, and the cost of replication depends on the number
	// of entries.
	DefaultShards = 6
)

// Config configures a Node. It does not change after Open. Start from DefaultConfig.
type Config struct {
	clusterconfig.Config        // The identity of the node and its cluster.
	Listen               string // The address that the peer port listens on.

	Timing       Timing
	Storage      Storage
	EventHistory eventstore.Limits

	// ReturnWindow applies until a return window is set for the whole cluster.
	ReturnWindow time.Duration

	Version, DataAddr, AdminAddr string // The node reports these in its shardrpc.Status.

	// ConsoleSamples returns the encoded per-second statistics of this process that are newer than after. See
	// shardrpc.Node. It may be nil.
	ConsoleSamples func(after int64) []byte
	// AddConsoleSamples receives the encoded statistics of a standalone router. It may be nil.
	AddConsoleSamples func(samples []byte) error

	// HandleSalesHistoryRequest handles an encoded request for this node's part of the sales history. See
	// shardrpc.Node. It is nil if the node stores no sales history.
	HandleSalesHistoryRequest func(ctx context.Context, request []byte) ([]byte, error)

	// HistoryHandoverState returns shardrpc.Status.HistoryHandover. If it is nil, the node has nothing to hand over.
	HistoryHandoverState func() shardrpc.HandoverState

	// IsCopyingHistory returns shardrpc.Status.IsCopyingHistory. If it is nil, the node has nothing to copy.
	IsCopyingHistory func() bool

	// IsStopping returns shardrpc.Status.IsStopping. It may be nil.
	IsStopping func() bool

	// UncopiedPeers returns shardrpc.Status.UncopiedPeers. If it is nil, the node has nothing to copy.
	UncopiedPeers func() []shardrpc.NodeID

	// MemoryUsedRatio returns the size of the live data as a fraction of its limit. At 1 or above, the shards with a
	// replica on this node reject new reservations. See also CatalogFullRatio. If MemoryUsedRatio is nil, there is no
	// limit.
	MemoryUsedRatio func() float64
	// MemoryBudgetBytes is the limit to which MemoryUsedRatio refers, or 0 if it is unknown.
	MemoryBudgetBytes int64

	// MeasureCPU is platform.MeasureCPU in a real process. If it is nil, the node has no spare CPU time, but is not
	// saturated.
	MeasureCPU func() platform.CPULoad

	// ReadTCPStats returns the statistics of a connection to a peer. If it is nil, the node measures no packet loss.
	ReadTCPStats func(net.Conn) (platform.TCPStats, bool)

	// GossipsAddress is true if the other nodes learn this node's address through gossip (Node.SetPeerAddress).
	// Listen may then differ from the address in their configuration.
	GossipsAddress bool
	Network        peerport.Network      // Defaults to TCP.
	Files          wal.Files             // Stores the WAL segments and the event history. Defaults to real files.
	Clock          raftfsm.Clock         // Defaults to the system clock.
	Logger         *slog.Logger          // Defaults to slog.Default().
	Metrics        prometheus.Registerer // For this node only. If nil, no metrics are registered.
	Traces         *trace.Exporter       // If nil, tracing is off.
}

// Timing holds the timeouts of a node. They may differ between nodes, but should not differ much.
type Timing struct {
	// Election is Raft's heartbeat and election timeout. A follower starts an election after one such
	// period without a message from the leader. An election gets more time while disks are slow (see package
	// raftgroup).
	Election time.Duration
	// Lease is how long a leader remains the leader without contact to a quorum. It must not exceed Election.
	// Followers that respond slowly get more time (see package raftgroup).
	Lease time.Duration
	// Commit is how often an idle leader repeats its commit index. Followers normally learn of a commit much
	// sooner, from the next entry or from a commit notice (see package raftgroup).
	Commit time.Duration
	// Write is the timeout for one write to the write-ahead log. The node stops if a write takes longer.
	Write time.Duration
	// Close is the timeout for a graceful shutdown.
	Close time.Duration
}

// Storage holds the settings for the write-ahead log, snapshots and the event history.
type Storage struct {
	Snapshots   raftgroup.SnapshotPolicy
	SegmentSize int // The size of a preallocated WAL segment, in bytes.
	CacheSize   int // The number of recent entries that each replica keeps in memory.
	// EraseEvery is how long a replica collects erasures before one rewrite of its event history applies them all.
	EraseEvery time.Duration
}

// DefaultConfig returns the default configuration. The caller must set NodeID, DataDir and Listen, and InitialPeers
// for the first start.
func DefaultConfig() Config {
	return Config{
		Config: clusterconfig.Config{
			Shards:       DefaultShards,
			Retention:    time.Duration(allocator.DefaultRetention) * time.Millisecond,
			NewestFormat: format.Newest,
		},
		EventHistory: eventstore.DefaultLimits(),
		ReturnWindow: 60 * 24 * time.Hour,
		ReadTCPStats: platform.ReadTCPStats,
		Timing: Timing{
			Election: 500 * time.Millisecond,
			Lease:    500 * time.Millisecond,
			Commit:   2 * time.Second,
			Write:    10 * time.Second,
			Close:    10 * time.Second,
		},
		Storage: Storage{
			Snapshots:   raftgroup.SnapshotPolicy{CheckInterval: 30 * time.Second, Entries: 16_384, Adaptive: true},
			SegmentSize: wal.DefaultSegmentSize,
			CacheSize:   64,
			EraseEvery:  12 * time.Hour,
		},
	}
}

// Validate returns an error if the configuration is not usable. It changes nothing.
func (c Config) Validate() error {
	var listen error
	if c.Listen == "" {
		listen = errors.New("no peer address is configured")
	}
	return errors.Join(c.Config.Validate(), listen, c.Timing.validate(), c.Storage.validate())
}

// cpuLoad returns the result of MeasureCPU, which may be nil.
func (c *Config) cpuLoad() platform.CPULoad {
	if c.MeasureCPU == nil {
		return platform.CPULoad{}
	}
	return c.MeasureCPU()
}

func (t Timing) validate() error {
	const minDuration = 5 * time.Millisecond // Raft rejects shorter timeouts.
	switch {
	case t.Election < minDuration || t.Lease < minDuration || t.Commit < minDuration || t.Write <= 0 || t.Close <= 0:
		return fmt.Errorf("timing %+v: each duration must be at least %v", t, minDuration)
	case t.Lease > t.Election:
		return fmt.Errorf("a lease of %v is longer than the election timeout of %v, which Raft does not allow", t.Lease, t.Election)
	}
	return nil
}

func (s Storage) validate() error {
	const minSegmentBytes = 64 << 10
	if s.Snapshots.CheckInterval < 5*time.Millisecond || s.Snapshots.Entries < 1 || s.SegmentSize < minSegmentBytes ||
		s.CacheSize < 1 || s.EraseEvery <= 0 {
		return fmt.Errorf("storage %+v: each size must be positive, and a segment must be at least %d bytes", s, minSegmentBytes)
	}
	return nil
}

// raftConfig returns the configuration for hashicorp/raft. It sets every relevant field explicitly, because some
// defaults are harmful, such as shutting down on removal and logging at debug level.
func (c Config) raftConfig() raft.Config {
	return raft.Config{
		ProtocolVersion:    raft.ProtocolVersionMax,
		HeartbeatTimeout:   c.Timing.Election,
		ElectionTimeout:    c.Timing.Election,
		LeaderLeaseTimeout: c.Timing.Lease,
		CommitTimeout:      c.Timing.Commit,
		MaxAppendEntries:   raftgroup.MaxAppendEntries,
		BatchApplyCh:       true,
		ShutdownOnRemove:   false, // A removed replica must keep responding to requests.
		LogLevel:           "INFO",
		NoLegacyTelemetry:  true,
		PreVoteDisabled:    false,
	}
}

// raftRPCTimeout is the timeout for one Raft RPC. It must cover a follower's slowest write (Timing.Write), or a slow
// disk would look like a broken connection. Large requests and snapshots get more time.
const raftRPCTimeout = 10 * time.Second
