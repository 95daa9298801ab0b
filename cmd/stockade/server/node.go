package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"stockade/cmd/stockade/settings"
	"stockade/internal/platform"
	"stockade/internal/trace"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

var errNoDataDir = errors.New("a node requires its own persistent data directory: set --data-dir DIR")

// RunNode runs a node until ctx is canceled or the node fails.
func RunNode(ctx context.Context, load SettingsLoader, version string, log io.Writer) error {
	s, err := load()
	if err != nil {
		return err
	}
	platform.SetTimerSlack(s.Duration("timer-slack"))
	p := NewProcess(s, version, log)
	stop := p.reloadOnSIGHUP(load)
	defer stop()
	var started atomic.Pointer[shard.Node]
	ctx, release := p.postponeStop(ctx, &started)
	defer release()
	var id string // Set once the node is ready.
	err = p.Run(ctx, func(ctx context.Context) error {
		service, err := p.OpenNode(ctx, s)
		if err != nil {
			return err
		}
		if err := service.StartNode(ctx); err != nil {
			return err
		}
		started.Store(service.node)
		return nil
	}, func(context.Context) error {
		node := p.services[0]
		id = string(node.nodeConfig.NodeID)
		addrs := node.Addresses
		p.Log.Info("ready", "node", id, "http", addrs.HTTP, "ops", addrs.Ops, "peer", addrs.Peer, "gossip", addrs.Gossip,
			"version", version)
		return nil
	})
	// An operator who decommissions the machine may not know that stopping the node is not enough.
	if err == nil && id != "" {
		p.Log.Info("stopping a node does not remove it from the cluster; unless you have already removed this node, " +
			"run this command before you decommission it: stockade cluster remove " + id)
	}
	return err
}

// HasData reports whether a node has started before with its data directory. It also returns true if the directory is
// unreadable, because the node then reports that error.
func HasData(s settings.Values) bool {
	if s.Text("data-dir") == "" {
		return false
	}
	_, exists, err := clusterconfig.Inspect(s.Text("data-dir"))
	return exists || err != nil
}

// OpenNode validates a node's settings and opens its ports. The caller starts the node with Service.StartNode.
func (p *Process) OpenNode(ctx context.Context, s settings.Values) (*Service, error) {
	if s.Text("data-dir") == "" {
		return nil, errNoDataDir
	}
	cfg, err := buildNodeConfig(s)
	if err != nil {
		return nil, err
	}
	if s, err = withDefaultPeerAddr(s, cfg); err != nil {
		return nil, err
	}
	if err := checkNotExposedWithoutTLS(s, "http", "ops", "peer"); err != nil {
		return nil, err
	}
	tlsCerts, err := openCerts(s)
	if err != nil {
		return nil, err
	}
	if cfg.NodeID == "" {
		return nil, fmt.Errorf("data directory %s is new, so the node requires a permanent ID: set --id ID", cfg.DataDir)
	}
	if tlsCerts != nil {
		tlsCerts.SetNode(string(cfg.NodeID))
	}
	gossipSvc, err := newNodeGossip(s, cfg)
	if err != nil {
		return nil, err
	}
	if gossipSvc != nil && s.Text("join") != "" {
		cfg.FindPeers = gossipSvc.queryJoinAddrsForNodes
	}
	service, err := p.openService(ctx, Addresses{HTTP: s.Text("http"), Ops: s.Text("ops"), Peer: s.Text("peer")}, tlsCerts)
	if err != nil {
		return nil, err
	}
	cfg.Traces = trace.New(s.Text("otlp"), string(cfg.NodeID), p.version, p.Log)
	service.gossip = gossipSvc
	service.nodeConfig = cfg
	service.salesHistoryMaxBytes = s.Size("sales-history-size")
	return service, nil
}

// newNodeGossip creates the gossipService of a node. It returns nil if gossip is off.
func newNodeGossip(s settings.Values, cfg shard.Config) (*gossipService, error) {
	defaultAddr, err := defaultGossipAddr(s.Text("peer"))
	if err != nil {
		return nil, err
	}
	g, err := newGossipService(s, defaultAddr)
	if err != nil || g == nil {
		return nil, err
	}
	for _, p := range cfg.InitialPeers {
		if p.Addr == g.listenAddr {
			return nil, fmt.Errorf("the gossip address %s conflicts with the peer address of node %s: choose another address with --gossip ADDR", g.listenAddr, p.ID)
		}
	}
	return g, nil
}

// withDefaultPeerAddr returns the settings with --peer set to the address that other nodes use for this node,
// unless the user has set --peer. That address comes from --initial-cluster or, on a restart, from the data
// directory.
func withDefaultPeerAddr(s settings.Values, cfg shard.Config) (settings.Values, error) {
	if s.IsSet("peer") {
		return s, nil
	}
	for _, p := range cfg.InitialPeers {
		if p.ID == cfg.NodeID {
			return s.With("peer", p.Addr), nil
		}
	}
	found, _, err := clusterconfig.Inspect(cfg.DataDir)
	if err != nil || found.PeerAddr == "" {
		return s, err
	}
	return s.With("peer", found.PeerAddr), nil
}

// buildNodeConfig builds a node's configuration from its settings. For settings that the user has not set, the values
// stored in the data directory override the defaults.
func buildNodeConfig(s settings.Values) (shard.Config, error) {
	cfg := shard.DefaultConfig()
	cfg.DataDir = s.Text("data-dir")
	cfg.Shards, cfg.InUse = s.Int("shards"), s.Int("in-use")
	if s.IsSet("replicas") { // Otherwise, a node that joins or restarts uses the number of its cluster.
		cfg.Replicas = s.Int("replicas")
	}
	cfg.Retention = s.Duration("retention")
	cfg.ReturnWindow = s.Duration("returns-for")
	if s.Text("snapshot-entries") != settings.Auto {
		policy := &cfg.Storage.Snapshots
		policy.Adaptive = false
		policy.Entries = uint64(s.Int("snapshot-entries"))
		policy.Trailing = policy.Entries
	}
	cfg.EventHistory.MaxAge = s.Duration("event-history-age")
	cfg.EventHistory.MaxBytes = s.Size("event-history-size")
	cfg.NodeID = shardrpc.NodeID(s.Text("id"))
	cfg.InitialPeers, cfg.Zone = s.Members("initial-cluster"), s.Text("zone")
	cfg.DataAddr, cfg.AdminAddr = s.Text("http-advertise"), s.Text("ops-advertise")
	found, ok, err := clusterconfig.Inspect(cfg.DataDir)
	if err != nil || !ok {
		return cfg, err
	}
	if !s.IsSet("shards") {
		cfg.Shards = found.Shards
	}
	if !s.IsSet("in-use") && found.Cluster != nil {
		cfg.InUse = found.Cluster.AnchorShards()
	}
	if !s.IsSet("retention") && found.Retention > 0 {
		cfg.Retention = found.Retention
	}
	if !s.IsSet("zone") {
		cfg.Zone = found.Zone
	}
	if cfg.NodeID == "" || string(found.NodeID) == s["id"].YAMLNormalizedText {
		cfg.NodeID = found.NodeID
	}
	return cfg, nil
}
