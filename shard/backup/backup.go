// Package backup writes the state of a whole cluster to one file, and restores such a file into an empty cluster.
//
// The node that receives the request acts as the coordinator. For a backup, it has the leaders of all shards freeze
// mutually consistent states (cut.go). For a restore, it has them load the states from the file (restore.go). The
// coordinator talks to each node in a session (session.go), and server.go implements the other end.
//
// If a shard has lost its quorum, copies.go reads the memory of nodes that have lost their data files. Package recovery
// builds a backup offline, from the data directories.
package backup

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peernet"
)

// Service coordinates backups and restores, and takes part in those that other nodes coordinate.
type Service struct {
	cfg            Config
	server         server
	lastBackupTime prometheus.Gauge // The time of the last backup through this node.
	recording      sync.Mutex       // It serializes the calls of RecordBackup.
	runningRestore atomic.Pointer[progressTracker]
}

// New returns a Service and registers its handler for backup streams from other nodes.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, lastBackupTime: prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "stockade_backup_timestamp_seconds",
		Help: "Time of the last cluster backup taken through this node, as a Unix timestamp. A backup that `stockade backup` writes to a file counts once it is stored. 0 if there has been none.",
	})}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(s.lastBackupTime)
	}
	if at := clusterconfig.LastBackupTime(cfg.DataDir); !at.IsZero() {
		s.lastBackupTime.Set(float64(at.Unix()))
	}
	s.server.cfg = &s.cfg
	cfg.Streams.HandleStreams(peernet.PurposeBackup, s.server.serve)
	return s
}

// OnHashSecretChange sets the function that a restore calls after it has changed the cluster's hash secret
// (clusterconfig.Cluster.HashSecret). The function must return only when no request that was hashed with the old secret
// is in flight.
func (s *Service) OnHashSecretChange(callback func(context.Context) error) {
	s.server.onHashSecretChange.Store(&callback)
}

// connect opens a session with a node for a shard. It uses an in-memory pipe if the node is this one.
func (s *Service) connect(ctx context.Context, id shardrpc.NodeID, shard allocator.ShardID) (*session, error) {
	if id == s.cfg.Node {
		local, remote := net.Pipe()
		return newSession(local), s.cfg.Streams.Go(func(ctx context.Context) {
			defer func() { _ = remote.Close() }()
			stop := context.AfterFunc(ctx, func() { _ = remote.Close() })
			defer stop()
			s.server.serve(remote, "", uint16(shard))
		})
	}
	m, ok := s.cfg.Cluster().Member(id)
	if !ok {
		return nil, fmt.Errorf("node %s is not a cluster member", id)
	}
	c, err := s.cfg.Streams.OpenStream(ctx, m.ServerID(), peernet.PurposeBackup, uint16(shard))
	if err != nil {
		return nil, err
	}
	return newSession(c), nil
}

// openLeaderSession opens a session with the leader of a shard and sends req as its first request. It retries until
// a leader responds, ctx ends or leaderWaitTimeout passes. Any error is a *shardrpc.UnavailableError.
func (s *Service) openLeaderSession(ctx context.Context, shard allocator.ShardID, req request) (*session, response, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWaitTimeout)
	defer cancel()
	directory, reason := s.cfg.Directory, shardrpc.ReasonNotLeader
	pause := time.NewTicker(leaderPollInterval)
	defer pause.Stop()
	for {
		if id, _, ok := directory.Leader(shard); ok {
			sess, err := s.connect(ctx, id, shard)
			var resp response
			if err == nil {
				if resp, err = sess.call(ctx, req); err == nil && resp.UnavailableReason == shardrpc.ReasonNone {
					return sess, resp, nil
				}
				_ = sess.Close()
			}
			reason = resp.UnavailableReason
			if err != nil {
				reason = shardrpc.ReasonUnreachable
				s.cfg.Log.Debug("cannot reach shard leader", "shard", int(shard), "leader", string(id), "error", err)
			}
			directory.ForgetLeader(shard, id)
			if resp.Leader != "" {
				directory.LearnLeader(shard, resp.Leader)
			}
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			return nil, response{}, &shardrpc.UnavailableError{Shard: shard, Reason: reason}
		}
	}
}
