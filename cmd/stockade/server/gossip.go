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

	"stockade/allocator"
	"stockade/cmd/stockade/settings"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/gossip"
	"stockade/shard/shardrpc"
)

// gossipService is a service's part in the gossip: its settings and, once the cluster is known,
// its membership. A nil gossip does nothing. Only the goroutine that starts and stops the
// service uses it.
type gossipService struct {
	settings   settings.Values
	listenAddr string
	keys       *gossip.Keys // nil: nothing is encrypted

	port      *gossip.Port       // nil until it is open
	members   *gossip.Membership // nil until it is started
	stop      context.CancelFunc // ends follow
	ctx       context.Context
	followers sync.WaitGroup
}

// GossipKeys is the file beside certificates that encrypts the gossip.
const GossipKeys = "gossip-keys"

// newGossipService reads the settings. def is where to listen if no address is set. It returns nil,
// for no gossip, if then nobody could be found: no members are named, and def can't be
// reached or known by others.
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
	if g.keys == nil && !isLoopback(g.listenAddr) && !s.Yes("insecure") && !s.Yes("accept-plain") {
		if dir := s.Text("certs"); dir != "" {
			return nil, fmt.Errorf("the gossip key file %s is missing: copy it from another member's certificate directory, or run stockade certs create again", filepath.Join(dir, GossipKeys))
		}
		return nil, fmt.Errorf("--gossip %s is reachable from other machines, but gossip is not encrypted: set --gossip-key-file FILE, or pass --insecure if you trust every host on the network", g.listenAddr)
	}
	return g, nil
}

// gossipKeyFile is where the keys are; "" for none. While a cluster changes to TLS, those beside the
// certificates are not used yet: members without keys would not understand the others.
func gossipKeyFile(s settings.Values) string {
	path := s.Text("gossip-key-file")
	if path != "" || s.Text("certs") == "" || s.Yes("accept-plain") {
		return path
	}
	path = filepath.Join(s.Text("certs"), GossipKeys)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return path
}

// defaultGossipAddr is a node's default gossip address: one port above its peer port. So nodes
// find each other by the list of initial nodes, even if no member is named or the named
// ones are gone.
func defaultGossipAddr(peer string) (string, error) { return PortAbove(peer, 1) }

// open opens the port. Called long before start, it reports a port in use early.
func (g *gossipService) open(ctx context.Context) (err error) {
	if g == nil {
		return nil
	}
	if g.port, err = gossip.Listen(ctx, g.listenAddr); err != nil {
		return listenError("gossip", g.listenAddr, err)
	}
	return nil
}

func (g *gossipService) start(s *Service, cluster string, facts gossip.Facts, nodes func() map[string]string) error {
	members, err := gossip.Start(gossip.Config{
		Facts: facts, Cluster: cluster, Nodes: nodes, Port: g.port, Advertise: g.settings.Text("gossip-advertise"), Join: g.settings.List("join"),
		Keys: g.keys, Allow: g.settings.Networks("gossip-allow"), Log: s.log, Metrics: s.Metrics,
	})
	if err != nil {
		return err
	}
	g.members = members
	g.ctx, g.stop = context.WithCancel(context.Background())
	s.Addresses.Gossip = members.Addr()
	if g.keys != nil { // so that they can be rotated without restarts
		go s.reloadPeriodically("gossip keys", func() ([]any, error) {
			changed, err := g.keys.Reload(gossipKeyFile(g.settings))
			if !changed {
				return nil, err
			}
			return []any{"keys", len(g.keys.All()), "sends_with", gossip.KeyName(g.keys.All()[0])}, err
		})
	}
	return members.Update(func(f *gossip.Facts) { f.Peer = fillUnspecifiedHost(f.Peer, members.Addr()) })
}

// fillUnspecifiedHost replaces an unspecified host such as 0.0.0.0 by the host of another address at
// which others reach this machine.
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

// startForNode starts gossip for a node: it announces which shards the node leads, and tells
// the node where the others are.
func (g *gossipService) startForNode(s *Service, node *shard.Node) error {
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
	facts := gossip.Facts{ID: id, Role: gossip.Node, Incarnation: nodes()[id], Fingerprint: cluster.Settings(), Peer: s.Addresses.Peer}
	if err := g.start(s, cluster.ID, facts, nodes); err != nil {
		return err
	}
	randomPorts := strings.HasSuffix(g.settings.Text("peer"), ":0") // then the others' ports are anywhere too
	for _, m := range cluster.Members {
		if addr, err := defaultGossipAddr(m.Address); err == nil && !randomPorts && m.ID != node.ID() {
			g.members.Meet(addr)
		}
	}
	node.OnLead(func(shard allocator.ShardID, term uint64) {
		g.members.Lead(gossip.Claim{Shard: uint16(shard), Term: term})
	})
	g.followMembership(node.Dispatcher().Directory(), node.Relocate)
	return nil
}

// startForRouter starts gossip for a router: it asks the named members which cluster this is, and
// waits until it has found a node.
func (g *gossipService) startForRouter(ctx context.Context, s *Service) error {
	if g == nil {
		return nil
	}
	if err := g.open(ctx); err != nil {
		return err
	}
	var cluster string
	err := retry(ctx, discoveryRetryInterval, func() (err error) {
		cluster, err = gossip.Discover(ctx, g.settings.List("join"))
		return err
	}, func(err error) { s.log.Warn("cluster not found yet", "error", err) })
	if err != nil {
		return err
	}
	id := cmp.Or(g.settings.Text("id"), generateRouterID())
	if err := g.start(s, cluster, gossip.Facts{ID: id, Role: gossip.Router}, nil); err != nil {
		return err
	}
	s.log.Info("discovering cluster nodes", "cluster", cluster, "router", id)
	return retry(ctx, discoveryRetryInterval, func() error {
		if len(g.liveNodes()) == 0 {
			return errors.New("no live node is known")
		}
		return nil
	}, func(err error) {
		s.log.Warn("no cluster node found yet", "cluster", cluster, "error", err)
	})
}

// findNodes asks the members that were named where nodes are.
func (g *gossipService) findNodes(ctx context.Context) ([]clusterconfig.Peer, error) {
	found, err := gossip.FindNodes(ctx, g.settings.List("join"))
	var nodes []clusterconfig.Peer
	for _, f := range found {
		nodes = append(nodes, clusterconfig.Peer{ID: shardrpc.NodeID(f.ID), Addr: f.Peer})
	}
	return nodes, err
}

// maxHostChars leaves room for the random part of a router's name.
const maxHostChars = settings.MaxIDLen - 9

// generateRouterID makes a unique name that begins with the host's.
func generateRouterID() string {
	host, _ := os.Hostname()
	host = strings.Map(func(r rune) rune {
		if settings.ValidID(string(r)) {
			return r
		}
		return '-'
	}, host)
	return host[:min(len(host), maxHostChars)] + "-" + strings.ToLower(rand.Text()[:8])
}

// liveNodes lists the nodes that are alive.
func (g *gossipService) liveNodes() (known []clusterconfig.Peer) {
	if g == nil || g.members == nil {
		return nil
	}
	for _, m := range g.members.View().Alive(gossip.Node) {
		known = append(known, clusterconfig.Peer{ID: shardrpc.NodeID(m.ID), Addr: m.Peer})
	}
	return known
}

// followMembership keeps the directory up to date with who leads, and calls moved with the nodes'
// addresses, until the service stops.
func (g *gossipService) followMembership(directory *shardrpc.Directory, onAddress func(id shardrpc.NodeID, addr string)) {
	if g == nil {
		return
	}
	g.followers.Go(func() {
		lastClaims := make(map[uint16]gossip.Claim)
		for {
			changed := g.members.Changed()
			view := g.members.View()
			for _, m := range view.Alive(gossip.Node) {
				onAddress(shardrpc.NodeID(m.ID), m.Peer)
			}
			for _, c := range view.Leaders {
				if lastClaims[c.Shard] != c { // repeating it would bring back a leader that has failed since
					lastClaims[c.Shard] = c
					directory.LearnTerm(allocator.ShardID(c.Shard), shardrpc.NodeID(c.Node), c.Term)
				}
			}
			select {
			case <-changed:
			case <-g.ctx.Done():
				return
			}
		}
	})
}

// Meet adds a member of the gossip to contact.
func (s *Service) Meet(addr string) {
	if s.gossip != nil {
		s.gossip.members.Meet(addr)
	}
}

// close leaves the gossip.
func (g *gossipService) close() error {
	switch {
	case g == nil || g.port == nil:
		return nil
	case g.members == nil:
		return g.port.Close()
	}
	g.stop()
	g.followers.Wait()
	return g.members.Close()
}
