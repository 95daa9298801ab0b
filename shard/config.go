package shard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/trace"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/wal"
	"stockade/shard/transport/peerport"
)

const (
	// DefaultShards has each of three nodes lead two, and leaves something to lead for three more.
	// Each further shard makes entries smaller, and it is their number that costs.
	DefaultShards = 6
)

// Config is what a Node is made from. It does not change afterwards. Start from
// DefaultConfig.
type Config struct {
	clusterconfig.Config        // who the node is, and its cluster
	Listen               string // address of the peer port

	Timing  Timing
	Storage Storage

	ReturnsFor time.Duration // how long sold units can be returned at least, until it is set for the cluster

	Version, HTTP, Ops string // what Status says of this node

	// Samples tells what the process has seen in each second after one; see shardrpc.Node. It may be
	// nil.
	Samples func(after int64) []byte

	// History keeps and tells a part of the cluster's history; see shardrpc.Node. nil: there is none.
	History func(ctx context.Context, question []byte) ([]byte, error)

	// Memory tells which part is used of what may live in the process's memory. From 1 on the shards that have
	// a replica here take no new reservations. nil: there is always room.
	Memory func() float64

	// Movable: the others learn where this node is by gossip (Node.Relocate), so that its
	// address may be another than they were started with: Listen.
	Movable bool
	Network peerport.Network      // nil: TCP
	Files   wal.Files             // for the journal's segments; nil: the machine's
	Clock   raftfsm.Clock         // nil: the machine's
	Logger  *slog.Logger          // nil: slog.Default()
	Metrics prometheus.Registerer // of this node alone; nil: metrics are kept and not registered
	Traces  *trace.Exporter       // nil: nothing is traced
}

// Timing holds the times of a node. They may differ between nodes, but should
// not differ much.
type Timing struct {
	// Election is Raft's heartbeat and election timeout: a follower that heard
	// nothing for one to two of these stands for election. Below a few hundred
	// milliseconds a slow sync looks like a dead leader.
	Election time.Duration
	// Lease is how long a leader goes on without hearing from a majority; at
	// most Election.
	Lease time.Duration
	// Commit is how often an idle leader repeats its commit index. Followers normally learn of
	// a commit much sooner, from the next entry or from a commit notice (see package group).
	Commit time.Duration
	// Write bounds one write to the journal; then the node stops.
	Write time.Duration
	// Close bounds a graceful stop.
	Close time.Duration
}

// Storage holds the sizes of logs and snapshots.
type Storage struct {
	// SnapshotEvery is the shortest pause between two checks whether to take a snapshot. Raft, which
	// makes them, waits up to twice as long.
	SnapshotEvery time.Duration
	SnapshotAfter uint64 // new entries after which a check takes a snapshot
	// Trailing is how many entries stay in the log behind a snapshot. A follower
	// that is behind by less catches up without one.
	Trailing    uint64
	SegmentSize int // bytes of a segment of the node's journal, allocated at once
	CacheSize   int // newest entries of each replica that are kept in memory
}

// DefaultConfig has every default. NodeID, DataDir, Listen and, for a first
// start, Initial are to be set.
func DefaultConfig() Config {
	return Config{
		Config: clusterconfig.Config{
			Shards:    DefaultShards,
			Retention: time.Duration(allocator.DefaultRetention) * time.Millisecond,
			Newest:    format.Newest,
		},
		ReturnsFor: 60 * 24 * time.Hour,
		Timing: Timing{
			Election: 500 * time.Millisecond,
			Lease:    500 * time.Millisecond,
			Commit:   2 * time.Second,
			Write:    10 * time.Second,
			Close:    10 * time.Second,
		},
		Storage: Storage{
			SnapshotEvery: 30 * time.Second,
			SnapshotAfter: 16_384,
			Trailing:      16_384,
			SegmentSize:   16 << 20,
			CacheSize:     64,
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

func (t Timing) validate() error {
	const minDuration = 5 * time.Millisecond // Raft's own
	switch {
	case t.Election < minDuration || t.Lease < minDuration || t.Commit < minDuration || t.Write <= 0 || t.Close <= 0:
		return fmt.Errorf("timing %+v: each duration must be at least %v", t, minDuration)
	case t.Lease > t.Election:
		return fmt.Errorf("a lease of %v is longer than the election timeout of %v: two leaders could serve at once", t.Lease, t.Election)
	}
	return nil
}

func (s Storage) validate() error {
	const minSegmentBytes = 64 << 10
	if s.SnapshotEvery < 5*time.Millisecond || s.SnapshotAfter < 1 || s.SegmentSize < minSegmentBytes || s.CacheSize < 1 {
		return fmt.Errorf("storage %+v: each size must be positive, and a segment must be at least %d bytes", s, minSegmentBytes)
	}
	return nil
}

// raftConfig sets everything that matters explicitly: some defaults of Raft are
// traps (shutting down when removed, logging at debug level).
func (c Config) raftConfig() raft.Config {
	return raft.Config{
		ProtocolVersion:    raft.ProtocolVersionMax,
		HeartbeatTimeout:   c.Timing.Election,
		ElectionTimeout:    c.Timing.Election,
		LeaderLeaseTimeout: c.Timing.Lease,
		CommitTimeout:      c.Timing.Commit,
		MaxAppendEntries:   maxAppendEntries,
		BatchApplyCh:       true,
		ShutdownOnRemove:   false, // a removed replica must stay to be asked why
		TrailingLogs:       c.Storage.Trailing,
		SnapshotInterval:   c.Storage.SnapshotEvery,
		SnapshotThreshold:  c.Storage.SnapshotAfter,
		LogLevel:           "INFO",
		NoLegacyTelemetry:  true,
		PreVoteDisabled:    false,
	}
}

// rpcTimeout bounds one Raft RPC; it must outlast a follower's slowest write
// (Timing.Write), or a slow disk would look like a broken connection. It is longer
// for snapshots, by their size.
const rpcTimeout = 10 * time.Second

// maxAppendEntries bounds the entries of one RPC. Entries are whole batches of
// up to a MiB: more of them gain nothing, and must fit rpcTimeout on a slow link.
const maxAppendEntries = 16
