// Package backup brings what a whole cluster has into one file, and back.
//
// A node that is asked for a backup has the leaders of all shards freeze states that fit together
// (cut.go), and for a restore has them take those states (restore.go). It talks with them by exchanges
// (exchange.go); serve.go is the other side. From the data directories of a cluster that can't run any more
// recover.go makes a backup.
package backup

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peernet"
)

// Backups makes backups of the cluster and restores them, and takes part in those that other nodes
// make.
type Backups struct {
	cfg            Config
	server         server
	lastBackupTime prometheus.Gauge // when this node has last written a backup
}

// New begins to take part.
func New(cfg Config) *Backups {
	s := &Backups{cfg: cfg, lastBackupTime: prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "stockade_backup_timestamp_seconds",
		Help: "Time of the last cluster backup taken through this node, as a Unix timestamp. 0 if there has been none.",
	})}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(s.lastBackupTime)
	}
	if at := clusterconfig.LastBackup(cfg.DataDir); !at.IsZero() {
		s.lastBackupTime.Set(float64(at.Unix()))
	}
	s.server.cfg = &s.cfg
	cfg.Streams.HandleStreams(peernet.Backups, s.server.serve)
	return s
}

// OnSecret has renew called when the secret has changed that keys, buyers and ids are hashed with
// (Cluster.Secret). It returns when no request is in flight any more that was hashed with another.
func (s *Backups) OnSecret(callback func(context.Context) error) {
	s.server.onSecretChange.Store(&callback)
}

// connect opens an exchange with a node.
func (s *Backups) connect(ctx context.Context, id shardrpc.NodeID, shard allocator.ShardID) (*session, error) {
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
	c, err := s.cfg.Streams.Open(ctx, m.Server(), peernet.Backups, uint16(shard))
	if err != nil {
		return nil, err
	}
	return newSession(c), nil
}

// openLeaderSession opens an exchange with the leader of a shard by a question, which it repeats
// until a leader answers or ctx ends. The error is an *shardrpc.UnavailableError.
func (s *Backups) openLeaderSession(ctx context.Context, shard allocator.ShardID, req request) (*session, response, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	directory, reason := s.cfg.Directory, shardrpc.ReasonNotLeader
	pause := time.NewTicker(leaderPollInterval)
	defer pause.Stop()
	for {
		if id, _, ok := directory.Leader(shard); ok {
			sess, err := s.connect(ctx, id, shard)
			var resp response
			if err == nil {
				if resp, err = sess.call(ctx, req); err == nil && resp.Reason == shardrpc.ReasonNone {
					return sess, resp, nil
				}
				_ = sess.Close()
			}
			if reason = resp.Reason; err != nil {
				reason = shardrpc.ReasonUnreachable
				s.cfg.Log.Debug("cannot reach shard leader", "shard", int(shard), "leader", string(id), "error", err)
			}
			if directory.Forget(shard, id); resp.Leader != "" {
				directory.Learn(shard, resp.Leader)
			}
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			return nil, response{}, &shardrpc.UnavailableError{Shard: shard, Reason: reason}
		}
	}
}
