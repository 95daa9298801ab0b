package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/cmd/stockade/settings"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/gossip"
	"stockade/shard/shardrpc"
)

// gossipService connects a node or router to the cluster's gossip. A nil *gossipService means that gossip is off,
// and the methods that a Service calls accept a nil receiver. Only the goroutine that starts and stops the service
// may use it, except for reading the view of a service that has started.
type gossipService struct {
	settings   settings.Values
	listenAddr string
	keys       *gossip.Keys // Nil if gossip is not encrypted.

	port         *gossip.Port       // Nil until openPort is called.
	members      *gossip.Membership // Nil until start is called.
	stopWatching context.CancelFunc // Cancels ctx, which ends watchMembership.
	ctx          context.Context
	watchers     sync.WaitGroup
}

// GossipKeysFile is the name of the file in a certificate directory that holds the gossip encryption keys.
const GossipKeysFile = "gossip-keys"

// newGossipService creates a gossipService from the settings. It listens on defaultAddr unless --gossip is set. It
// returns nil, which turns gossip off, if gossip would have no way to find other members. That is the case if neither
// --gossip nor --join is set, and defaultAddr is a loopback address or has a random port.
func newGossipService(s settings.Values, defaultAddr string) (*gossipService, error) {
	g := &gossipService{settings: s, listenAddr: s.Text("gossip")}
	if g.listenAddr == "" {
		if s.Text("join") == "" && (isLoopback(defaultAddr) || strings.HasSuffix(defaultAddr, ":0")) {
			return nil, nil
		}
		g.listenAddr = defaultAddr
	}
	if path := gossipKeyFile(s); path != "" {
		keys, err := gossip.ReadKeys(path)
		if err != nil {
			return nil, err
		}
		g.keys = keys
	}
	if g.keys == nil && !isLoopback(g.listenAddr) && !s.Bool("insecure") && !s.Bool("accept-plain") {
		if dir := s.Text("certs"); dir != "" {
			return nil, fmt.Errorf("the gossip key file %s is missing: copy it from another member's certificate directory, or from the machine that has ca.key", filepath.Join(dir, GossipKeysFile))
		}
		return nil, fmt.Errorf("--gossip %s is reachable from other machines, but gossip is not encrypted: set --gossip-key-file FILE, or pass --insecure if you trust every host on the network", g.listenAddr)
	}
	return g, nil
}

// gossipKeyFile returns the path of the gossip key file, or "" if gossip is not encrypted. With --accept-plain, it
// ignores the file in the certificate directory, because members that have not migrated to TLS could not decrypt
// the gossip.
func gossipKeyFile(s settings.Values) string {
	path := s.Text("gossip-key-file")
	if path != "" || s.Text("certs") == "" || s.Bool("accept-plain") {
		return path
	}
	path = filepath.Join(s.Text("certs"), GossipKeysFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return path
}

// defaultGossipAddr returns a node's default gossip address, which is its peer port plus 1. Nodes can therefore
// find each other from their peer addresses, even if --join is not set or its members are gone.
func defaultGossipAddr(peer string) (string, error) { return AddToPort(peer, 1) }

// openPort opens the gossip port. It is called long before start, so that a port conflict is reported early.
func (g *gossipService) openPort(ctx context.Context) (err error) {
	if g == nil {
		return nil
	}
	g.port, err = gossip.Listen(ctx, g.listenAddr)
	if err != nil {
		return listenError("gossip", g.listenAddr, err)
	}
	return nil
}

// start joins the gossip of a cluster and announces this member's metadata.
func (g *gossipService) start(s *Service, cluster string, meta gossip.Meta, nodes func() map[string]string) error {
	members, err := gossip.Start(gossip.Config{
		Meta: meta, ClusterID: cluster, NodeIncarnations: nodes, Port: g.port, AdvertiseAddr: g.settings.Text("gossip-advertise"), SeedAddrs: g.settings.List("join"),
		Keys: g.keys, AllowedNetworks: g.settings.Networks("gossip-allow"), Log: s.log, Metrics: s.Metrics,
	})
	if err != nil {
		return err
	}
	g.members = members
	g.ctx, g.stopWatching = context.WithCancel(context.Background())
	s.Addresses.Gossip = members.Addr()
	if g.keys != nil { // Reloading allows key rotation without a restart.
		go s.reloadPeriodically("gossip keys", func() ([]any, error) {
			changed, err := g.keys.Reload(gossipKeyFile(g.settings))
			if !changed {
				return nil, err
			}
			return []any{"keys", len(g.keys.All()), "sends_with", gossip.KeyFingerprint(g.keys.All()[0])}, err
		})
	}
	return members.UpdateMeta(func(f *gossip.Meta) {
		f.PeerAddr = fillUnspecifiedHost(f.PeerAddr, members.Addr())
		f.DataAddr = fillUnspecifiedHost(f.DataAddr, members.Addr())
		f.AdminAddr = fillUnspecifiedHost(f.AdminAddr, members.Addr())
	})
}

// fillUnspecifiedHost returns addr with the host of other if the host of addr is empty or unspecified, such as
// 0.0.0.0. Otherwise, it returns addr unchanged.
func fillUnspecifiedHost(addr, other string) string {
	host, port, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	if err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return addr
	}
	reached, _, err := net.SplitHostPort(other)
	if err != nil {
		return addr
	}
	return net.JoinHostPort(reached, port)
}

// startForNode starts gossip for a node. Gossip announces which shards the node leads, and updates the node with
// the addresses of the other nodes and the leaders of the shards. The addresses in initial override those in the
// cluster configuration.
func (g *gossipService) startForNode(s *Service, node *shard.Node, initial []clusterconfig.Peer) error {
	if g == nil {
		return nil
	}
	cluster := node.Cluster()
	nodes := func() map[string]string {
		nodes := make(map[string]string)
		for _, m := range node.Cluster().Members {
			nodes[string(m.ID)] = m.ShortIncarnation()
		}
		return nodes
	}
	id := string(node.ID())
	meta := gossip.Meta{
		ID:              id,
		Role:            gossip.Node,
		Incarnation:     nodes()[id],
		ClusterSettings: cluster.SettingsFingerprint(),
		PeerAddr:        s.Addresses.Peer,
	}
	if err := g.start(s, cluster.ID, meta, nodes); err != nil {
		return err
	}
	// If this node's peer port is random, the gossip ports of the other nodes cannot be derived either.
	randomPorts := strings.HasSuffix(g.settings.Text("peer"), ":0")
	g.searchForNodes(func() []clusterconfig.Peer { return node.Cluster().Peers(initial) }, func(string) bool { return !randomPorts })
	node.OnLeaderReady(func(shard allocator.ShardID, term uint64) {
		g.members.AnnounceLeadership(gossip.LeaderClaim{Shard: uint16(shard), Term: term})
	})
	g.watchMembership(node.Dispatcher().Directory(), node.Cluster, node.SetPeerAddress)
	return nil
}

// searchForNodes makes gossip search for the missing ones among the cluster's nodes. It assumes the default gossip port for
// each configured peer address that isUseful accepts.
func (g *gossipService) searchForNodes(configured func() []clusterconfig.Peer, isUseful func(peerAddr string) bool) {
	if g == nil {
		return
	}
	g.members.SearchForNodes(func() map[string]string {
		addrs := make(map[string]string)
		for _, node := range configured() {
			addr, err := defaultGossipAddr(node.Addr)
			if err != nil || !isUseful(node.Addr) {
				addr = ""
			}
			addrs[string(node.ID)] = addr
		}
		return addrs
	})
}

// hasHostName reports whether the host of addr is a name, which can follow a node to a new IP address.
func hasHostName(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host != "" && net.ParseIP(host) == nil
}

// startForRouter starts gossip for a standalone router. It gets the cluster ID from the members in --join, and
// waits until it has discovered a live node.
func (g *gossipService) startForRouter(ctx context.Context, s *Service) error {
	if g == nil {
		return nil
	}
	if err := g.openPort(ctx); err != nil {
		return err
	}
	var cluster string
	err := retryUntilSuccess(ctx, discoveryRetryInterval, func() (err error) {
		cluster, err = gossip.DiscoverClusterID(ctx, g.settings.List("join"))
		return err
	}, func(err error) {
		s.log.Warn("cluster not found yet; if its nodes have moved or were removed, update the setting join and restart", "error", err)
	})
	if err != nil {
		return err
	}
	id := cmp.Or(g.settings.Text("id"), generateRouterID())
	meta := gossip.Meta{
		ID:        id,
		Role:      gossip.Router,
		DataAddr:  s.Addresses.HTTP,
		AdminAddr: s.Addresses.Ops,
		Version:   s.process.version,
	}
	if err := g.start(s, cluster, meta, nil); err != nil {
		return err
	}
	s.log.Info("discovering cluster nodes", "cluster", cluster, "router", id)
	return retryUntilSuccess(ctx, discoveryRetryInterval, func() error {
		if len(g.liveNodes()) == 0 {
			return errors.New("no live node is known")
		}
		return nil
	}, func(err error) {
		s.log.Warn("no cluster node found yet", "cluster", cluster, "error", err)
	})
}

// queryJoinAddrsForNodes asks the members in --join for the IDs and peer addresses of the cluster's nodes.
func (g *gossipService) queryJoinAddrsForNodes(ctx context.Context) ([]clusterconfig.Peer, error) {
	found, err := gossip.FindNodes(ctx, g.settings.List("join"))
	var nodes []clusterconfig.Peer
	for _, f := range found {
		nodes = append(nodes, clusterconfig.Peer{ID: shardrpc.NodeID(f.ID), Addr: f.PeerAddr})
	}
	return nodes, err
}

// maxHostnameLenInID limits the hostname in a generated router ID, to leave space for the random suffix.
const maxHostnameLenInID = settings.MaxIDLen - 9

// generateRouterID returns a unique router ID that consists of the hostname and a random suffix.
func generateRouterID() string {
	host, _ := os.Hostname()
	host = strings.Map(func(r rune) rune {
		if settings.ValidID(string(r)) {
			return r
		}
		return '-'
	}, host)
	return host[:min(len(host), maxHostnameLenInID)] + "-" + strings.ToLower(rand.Text()[:8])
}

// liveNodes returns the nodes that gossip considers alive. It returns nil if gossip is off or has not started.
func (g *gossipService) liveNodes() (known []clusterconfig.Peer) {
	if g == nil || g.members == nil {
		return nil
	}
	for _, m := range g.members.View().Alive(gossip.Node) {
		known = append(known, clusterconfig.Peer{ID: shardrpc.NodeID(m.ID), Addr: m.PeerAddr})
	}
	return known
}

// addressRefreshInterval is how often watchMembership repeats the addresses of an unchanged view. A router ignores the address
// of a node until it has fetched a cluster configuration with that node.
const addressRefreshInterval = time.Second

// watchMembership starts a goroutine that applies gossip updates until the service stops. The goroutine records
// shard leaders in directory, and calls onAddress with the peer address of each live node of the cluster.
func (g *gossipService) watchMembership(
	directory *shardrpc.Directory, cluster func() *clusterconfig.Cluster, onAddress func(id shardrpc.NodeID, addr string),
) {
	if g == nil {
		return
	}
	g.watchers.Go(func() {
		lastClaims := make(map[uint16]gossip.LeaderClaim)
		refresh := time.NewTicker(addressRefreshInterval)
		defer refresh.Stop()
		for {
			changed := g.members.Changed()
			view := g.members.View()
			for _, m := range view.Alive(gossip.Node) {
				// A replaced node can still seem alive, and its address must not be used for its replacement.
				if member, ok := cluster().Member(shardrpc.NodeID(m.ID)); ok && member.ShortIncarnation() == m.Incarnation {
					onAddress(member.ID, m.PeerAddr)
				}
			}
			for _, c := range view.Leaders {
				// Apply each claim only once. Repeating a claim would restore a leader that has failed since.
				if lastClaims[c.Shard] != c {
					lastClaims[c.Shard] = c
					directory.LearnLeaderInTerm(allocator.ShardID(c.Shard), shardrpc.NodeID(c.Node), c.Term)
				}
			}
			select {
			case <-changed:
			case <-refresh.C:
			case <-g.ctx.Done():
				return
			}
		}
	})
}

// AddGossipPeer makes the service contact the gossip member at addr. It does nothing if gossip is off.
func (s *Service) AddGossipPeer(addr string) {
	if s.gossip != nil {
		s.gossip.members.AddSeeds(addr)
	}
}

// close leaves the gossip and closes the gossip port.
func (g *gossipService) close() error {
	switch {
	case g == nil || g.port == nil:
		return nil
	case g.members == nil:
		return g.port.Close()
	}
	g.stopWatching()
	g.watchers.Wait()
	return g.members.Close()
}
