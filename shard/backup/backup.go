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
	cfg     Config
	server  server
	written prometheus.Gauge // when this node has last written a backup
}

// New begins to take part.
func New(cfg Config) *Backups {
	b := &Backups{cfg: cfg, written: prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "stockade_backup_timestamp_seconds",
		Help: "Time of the last cluster backup taken through this node, as a Unix timestamp. 0 if there has been none.",
	})}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(b.written)
	}
	if at := clusterconfig.LastBackup(cfg.DataDir); !at.IsZero() {
		b.written.Set(float64(at.Unix()))
	}
	b.server.cfg = &b.cfg
	cfg.Streams.HandleStreams(peernet.Backups, b.server.serve)
	return b
}

// OnSecret has renew called when the secret has changed that keys, buyers and ids are hashed with
// (Cluster.Secret). It returns when no request is in flight any more that was hashed with another.
func (b *Backups) OnSecret(renew func(context.Context) error) { b.server.renew.Store(&renew) }

// connect opens an exchange with a node.
func (b *Backups) connect(ctx context.Context, id shardrpc.NodeID, shard allocator.ShardID) (*exchange, error) {
	if id == b.cfg.Node {
		here, there := net.Pipe()
		return newExchange(here), b.cfg.Streams.Go(func(ctx context.Context) {
			defer func() { _ = there.Close() }()
			stop := context.AfterFunc(ctx, func() { _ = there.Close() })
			defer stop()
			b.server.serve(there, "", uint16(shard))
		})
	}
	m, ok := b.cfg.Cluster().Member(id)
	if !ok {
		return nil, fmt.Errorf("node %s is not a cluster member", id)
	}
	c, err := b.cfg.Streams.Open(ctx, m.Server(), peernet.Backups, uint16(shard))
	if err != nil {
		return nil, err
	}
	return newExchange(c), nil
}

// askLeader opens an exchange with the leader of a shard by a question, which it repeats
// until a leader answers or ctx ends. The error is an *shardrpc.UnavailableError.
func (b *Backups) askLeader(ctx context.Context, shard allocator.ShardID, q question) (*exchange, reply, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	directory, reason := b.cfg.Directory, shardrpc.ReasonNotLeader
	pause := time.NewTicker(leaderPause)
	defer pause.Stop()
	for {
		if id, _, ok := directory.Leader(shard); ok {
			x, err := b.connect(ctx, id, shard)
			var a reply
			if err == nil {
				if a, err = x.ask(ctx, q); err == nil && a.Reason == shardrpc.ReasonNone {
					return x, a, nil
				}
				_ = x.Close()
			}
			if reason = a.Reason; err != nil {
				reason = shardrpc.ReasonUnreachable
				b.cfg.Log.Debug("cannot reach shard leader", "shard", int(shard), "leader", string(id), "error", err)
			}
			if directory.Forget(shard, id); a.Leader != "" {
				directory.Learn(shard, a.Leader)
			}
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			return nil, reply{}, &shardrpc.UnavailableError{Shard: shard, Reason: reason}
		}
	}
}
