package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"stockade/internal/platform"
	"stockade/internal/trace"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/levels"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerport"
)

// lookUpPause is the time between two rounds of asking all known nodes.
const lookUpPause = 200 * time.Millisecond

var errNoCluster = errors.New("a router requires the address of a cluster member: set --join ADDR to the gossip address of any member, or list nodes with --initial-cluster ID=PEER_ADDR,ID=PEER_ADDR")

var errNoMember = errors.New("a router with --gossip requires the address of a cluster member: set --join ADDR to the gossip address of any member")

// RunRouter runs a router until ctx ends.
func RunRouter(ctx context.Context, load Loader, version string, log io.Writer) error {
	s, err := load()
	if err != nil {
		return err
	}
	known := s.Members("initial-cluster")
	if len(known) == 0 && s.Text("join") == "" {
		return errNoCluster
	}
	if err := checkReach(s, "http", "ops"); err != nil {
		return err
	}
	own, err := openCerts(s)
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(s.Text("http")) // checked when loaded
	talk, err := gossipOf(s, net.JoinHostPort(host, "0"))
	if err != nil {
		return err
	}
	if talk != nil && s.Text("join") == "" {
		return errNoMember
	}
	platform.AllowLateWakeups(s.Span("timer-slack"))
	p := New(s, version, log)
	stop := p.onHangup(load)
	defer stop()
	return p.Run(ctx, func(ctx context.Context) error {
		service, err := p.open(ctx, Addresses{HTTP: s.Text("http"), Ops: s.Text("ops")}, own)
		if err != nil {
			return err
		}
		service.gossip = talk
		return service.startRouter(ctx, known, trace.New(s.Text("otlp"), cmp.Or(s.Text("id"), service.Addresses.HTTP), version, p.Log))
	}, func(context.Context) error {
		at := p.services[0].Addresses
		p.Log.Info("ready", "http", at.HTTP, "ops", at.Ops, "gossip", at.Gossip, "version", version)
		return nil
	})
}

// startRouter starts a router behind the HTTP servers: it looks up the cluster, connects to
// all its nodes, and serves. After an error the caller must still stop the service.
func (s *Service) startRouter(ctx context.Context, known []clusterconfig.Peer, traces *trace.Exporter) error {
	if err := s.gossip.find(ctx, s); err != nil {
		return err
	}
	cluster, nodes, err := s.lookUp(ctx, known)
	if err != nil {
		return err
	}
	metrics := shardrpc.NewMetrics(s.Metrics)
	directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: cluster.Shards, Metrics: metrics})
	dispatcher := shardrpc.NewDispatcher(shardrpc.DispatcherConfig{Directory: directory, Metrics: metrics})
	table := levels.NewTable(levels.Config{Directory: directory, Metrics: s.Metrics, Log: s.log})
	network := s.security.peers(nil)
	members := &clusterMembers{network: network, peers: shard.NewPeers("", directory, func(m clusterconfig.Member, addr string) *shardrpc.Client {
		return shardrpc.NewClient(shardrpc.ClientConfig{
			Node: m.ID, Cluster: cluster.ID, Address: addr, Dial: network.Dial, Metrics: metrics, Log: s.log,
		})
	})}
	following, stop := context.WithCancel(context.Background())
	s.closeParts = func(ctx context.Context) error {
		defer traces.Flush(ctx)
		stop()
		members.following.Wait()
		table.Close()
		dispatcher.Close()
		directory.Close()
		members.peers.Close()
		return nil
	}
	members.adopt(cluster, nodes)
	members.following.Go(func() { members.follow(following, s.log) })
	s.gossip.follow(directory, func(node shardrpc.NodeID, addr string) { members.peers.Relocate(node, addr) })
	return s.serve(backend{
		dispatcher: dispatcher, levels: table, members: members, traces: traces,
	})
}

// clusterMembers is what a router alone knows of the nodes of its cluster.
type clusterMembers struct {
	network   peerport.Network
	peers     *shard.Peers
	adopting  sync.Mutex // one cluster at a time
	now       atomic.Pointer[clusterconfig.Cluster]
	following sync.WaitGroup
}

// Cluster implements router.Members.
func (m *clusterMembers) Cluster() *clusterconfig.Cluster { return m.now.Load() }

// Change implements router.Members.
func (m *clusterMembers) Change(ctx context.Context, change clusterconfig.Change) (*clusterconfig.Cluster, error) {
	c, err := clusterconfig.Ask(ctx, m.network, m.peers.Addresses(), change)
	if err == nil {
		m.adopt(c, nil)
	}
	return c, err
}

// adopt takes over a cluster if it is newer than the one that is known, and reports whether it is.
func (m *clusterMembers) adopt(c *clusterconfig.Cluster, known []clusterconfig.Peer) bool {
	m.adopting.Lock()
	defer m.adopting.Unlock()
	if now := m.Cluster(); now != nil && (c.ID != now.ID || c.Revision <= now.Revision) {
		return false
	}
	m.now.Store(c)
	m.peers.Follow(c, known)
	return true
}

// membersEvery is how often a router asks whether nodes or tokens have come or gone. A node answers as soon as
// there is something new, or after as long.
const membersEvery = time.Second

// follow asks the nodes for news of the cluster, until ctx ends.
func (m *clusterMembers) follow(ctx context.Context, log *slog.Logger) {
	tick := time.NewTicker(membersEvery)
	defer tick.Stop()
	for {
		c, err := clusterconfig.LookUp(ctx, m.network, m.peers.Addresses(), m.Cluster().Revision+1)
		if err != nil {
			log.Debug("cannot fetch the node list", "error", err)
		} else if m.adopt(c, nil) {
			continue // there may be more
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// lookUp asks the known nodes for their cluster until one answers, and returns all its
// nodes. Addresses in known replace those from when the cluster was formed.
func (s *Service) lookUp(ctx context.Context, known []clusterconfig.Peer) (cluster *clusterconfig.Cluster, nodes []clusterconfig.Peer, err error) {
	err = retry(ctx, lookUpPause, func() (err error) {
		all := append(s.gossip.nodes(), known...)
		if cluster, err = clusterconfig.LookUp(ctx, s.security.peers(nil), all, 0); err == nil {
			nodes = cluster.Peers(all)
		}
		return err
	}, func(err error) { s.log.Warn("no cluster node is responding yet", "error", err) })
	return cluster, nodes, err
}
