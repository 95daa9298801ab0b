package shard

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// Peers tracks the other nodes of a cluster, with an address and an RPC client for each. It is safe for concurrent
// use.
type Peers struct {
	self           shardrpc.NodeID
	shardDirectory *shardrpc.Directory
	newClient      func(m clusterconfig.Member, addr string) *shardrpc.Client

	mu   sync.Mutex
	byID map[shardrpc.NodeID]peer
}

// NewPeers returns an empty set of peers for the node self. A standalone router passes an empty ID. The set
// registers each peer with directory.
func NewPeers(
	self shardrpc.NodeID, directory *shardrpc.Directory, connect func(m clusterconfig.Member, addr string) *shardrpc.Client,
) *Peers {
	return &Peers{self: self, shardDirectory: directory, newClient: connect, byID: make(map[shardrpc.NodeID]peer)}
}

// peer is another node and the client for it.
type peer struct {
	clusterconfig.Peer
	serverID string
	client   *shardrpc.Client
}

// SyncMembers creates clients for the new members of c, and closes the clients of removed or replaced members. New
// clients start to connect immediately. An address in known takes precedence over the address in c.
func (p *Peers) SyncMembers(c *clusterconfig.Cluster, known []clusterconfig.Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.shardDirectory.SetActiveShards(c.ActiveShards())
	p.shardDirectory.SetHosts(c.Hosts)
	p.shardDirectory.AdvanceLogTime(c.MinLogTime)
	for id, old := range p.byID {
		if m, ok := c.Member(id); !ok || m.ServerID() != old.serverID {
			delete(p.byID, id)
			p.shardDirectory.RemoveMember(id)
			old.client.Close()
		}
	}
	for _, target := range c.Peers(known) {
		if _, ok := p.byID[target.ID]; ok || target.ID == p.self {
			continue
		}
		m, _ := c.Member(target.ID)
		client := p.newClient(m, target.Addr)
		p.byID[target.ID] = peer{target, m.ServerID(), client}
		p.shardDirectory.SetMember(target.ID, client)
	}
}

// addr returns the address of a node's peer port.
func (p *Peers) addr(id shardrpc.NodeID) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer, ok := p.byID[id]
	return peer.Addr, ok
}

// SetAddress updates the address of a node, and reports whether it changed. Working connections stay open.
func (p *Peers) SetAddress(id shardrpc.NodeID, addr string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer, ok := p.byID[id]
	if !ok || peer.Addr == addr {
		return false
	}
	peer.Addr = addr
	p.byID[id] = peer
	peer.client.SetAddress(addr)
	return true
}

// list returns the peers, sorted by ID.
func (p *Peers) list() (others []peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, peer := range p.byID {
		others = append(others, peer)
	}
	slices.SortFunc(others, func(a, b peer) int { return cmp.Compare(a.ID, b.ID) })
	return others
}

// connectedIDs returns the IDs of the connected peers. It returns nil only if p is nil, which is the case while the
// node starts.
func (p *Peers) connectedIDs() []shardrpc.NodeID {
	if p == nil {
		return nil
	}
	all := []shardrpc.NodeID{}
	for _, peer := range p.list() {
		if peer.client.DisconnectedSince().IsZero() {
			all = append(all, peer.ID)
		}
	}
	return all
}

// undialableIDs returns the IDs of the connected peers to which this process cannot open connections. p may be nil.
func (p *Peers) undialableIDs() (ids []shardrpc.NodeID) {
	if p == nil {
		return nil
	}
	for _, peer := range p.list() {
		if peer.client.IsUndialable() {
			ids = append(ids, peer.ID)
		}
	}
	return ids
}

// disconnectedSince returns, for each disconnected peer, the time when the connection was lost. p may be nil.
func (p *Peers) disconnectedSince() map[shardrpc.NodeID]time.Time {
	if p == nil {
		return nil
	}
	all := make(map[shardrpc.NodeID]time.Time)
	for _, peer := range p.list() {
		if down := peer.client.DisconnectedSince(); !down.IsZero() {
			all[peer.ID] = down
		}
	}
	return all
}

// pathStats returns the measurements of the network path to each peer. p may be nil.
func (p *Peers) pathStats() map[shardrpc.NodeID]shardrpc.PathStats {
	if p == nil {
		return nil
	}
	all := make(map[shardrpc.NodeID]shardrpc.PathStats)
	for _, peer := range p.list() {
		all[peer.ID] = peer.client.PathStats()
	}
	return all
}

// Addresses returns the addresses of the peers. Disconnected peers come last, because a request to a dead machine
// waits for its timeout.
func (p *Peers) Addresses() (all []clusterconfig.Peer) {
	others := p.list()
	slices.SortStableFunc(others, func(a, b peer) int { return a.client.DisconnectedSince().Compare(b.client.DisconnectedSince()) })
	for _, peer := range others {
		all = append(all, peer.Peer)
	}
	return all
}

// fetchStatuses requests the status of the given nodes concurrently, and returns the responses that arrive before
// ctx ends. It advances the clocks in each response by the time spent waiting for the slower nodes.
func (p *Peers) fetchStatuses(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status {
	var mu sync.Mutex
	var all []shardrpc.Status
	var receivedAt []time.Time
	var requests sync.WaitGroup
	for _, peer := range p.list() {
		if !slices.Contains(nodes, peer.ID) {
			continue
		}
		requests.Go(func() {
			s, err := peer.client.Status(ctx)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, s)
			receivedAt = append(receivedAt, time.Now())
		})
	}
	requests.Wait()
	for i := range all {
		advanceStatusClocks(&all[i], time.Since(receivedAt[i]))
	}
	return all
}

// advanceStatusClocks adds elapsed to the wall clock and the log times in a status.
func advanceStatusClocks(s *shardrpc.Status, elapsed time.Duration) {
	if !s.WallClock.IsZero() {
		s.WallClock = s.WallClock.Add(elapsed)
	}
	for i := range s.Shards {
		if s.Shards[i].LogTime > 0 {
			s.Shards[i].LogTime += allocator.Millis(elapsed.Milliseconds())
		}
	}
}

// Close closes all clients.
func (p *Peers) Close() {
	for _, peer := range p.list() {
		peer.client.Close()
	}
}
