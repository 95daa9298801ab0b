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

// Peers are the other nodes of a cluster with their addresses, and a client to each, while nodes come
// and go. Methods may be called from any goroutine.
type Peers struct {
	self      shardrpc.NodeID
	directory *shardrpc.Directory
	connect   func(m clusterconfig.Member, addr string) *shardrpc.Client

	mu   sync.Mutex
	byID map[shardrpc.NodeID]peer
}

// NewPeers makes peers without any, for the node self, or for a router if that is empty. The directory
// is told who there is.
func NewPeers(self shardrpc.NodeID, directory *shardrpc.Directory, connect func(m clusterconfig.Member, addr string) *shardrpc.Client) *Peers {
	return &Peers{self: self, directory: directory, connect: connect, byID: make(map[shardrpc.NodeID]peer)}
}

// peer is another node.
type peer struct {
	clusterconfig.Peer
	server string
	client *shardrpc.Client
}

// Follow makes clients for nodes that are new in the cluster, which begin to connect, and ends those of
// nodes that are gone. Addresses in known count more than those in the cluster.
func (p *Peers) Follow(c *clusterconfig.Cluster, known []clusterconfig.Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.directory.SetSelling(c.Selling())
	for id, old := range p.byID {
		if m, ok := c.Member(id); !ok || m.Server() != old.server {
			delete(p.byID, id)
			p.directory.RemoveMember(id)
			old.client.Close() // nobody needs it any more
		}
	}
	for _, target := range c.Peers(known) {
		if _, ok := p.byID[target.ID]; ok || target.ID == p.self {
			continue
		}
		m, _ := c.Member(target.ID)
		client := p.connect(m, target.Addr)
		p.byID[target.ID] = peer{target, m.Server(), client}
		p.directory.SetMember(target.ID, client)
	}
}

// addr is the peer address of a node.
func (p *Peers) addr(id shardrpc.NodeID) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer, ok := p.byID[id]
	return peer.Addr, ok
}

// Relocate notes another address of a node, and reports whether that is news. Connections that work stay.
func (p *Peers) Relocate(id shardrpc.NodeID, addr string) bool {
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

// list are the other nodes, in order.
func (p *Peers) list() (others []peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, peer := range p.byID {
		others = append(others, peer)
	}
	slices.SortFunc(others, func(a, b peer) int { return cmp.Compare(a.ID, b.ID) })
	return others
}

// connectedIDs are the nodes that this one is connected with; nil: it has not met the others yet.
func (p *Peers) connectedIDs() []shardrpc.NodeID {
	if p == nil {
		return nil
	}
	all := []shardrpc.NodeID{}
	for _, peer := range p.list() {
		if peer.client.Down().IsZero() {
			all = append(all, peer.ID)
		}
	}
	return all
}

// disconnectedSince are the other nodes, with the time when the connection was lost.
func (p *Peers) disconnectedSince() map[shardrpc.NodeID]time.Time {
	if p == nil {
		return nil
	}
	all := make(map[shardrpc.NodeID]time.Time)
	for _, peer := range p.list() {
		if down := peer.client.Down(); !down.IsZero() {
			all[peer.ID] = down
		}
	}
	return all
}

// Addresses are where the other nodes are. Those that can't be reached come last: a machine that is gone lets who asks
// it wait.
func (p *Peers) Addresses() (all []clusterconfig.Peer) {
	others := p.list()
	slices.SortStableFunc(others, func(a, b peer) int { return a.client.Down().Compare(b.client.Down()) })
	for _, peer := range others {
		all = append(all, peer.Peer)
	}
	return all
}

// fetchStatuses asks nodes about themselves, all at once, and returns what was
// answered before ctx ended. While others are waited for, the clocks in an answer go on.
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
			all, receivedAt = append(all, s), append(receivedAt, time.Now())
		})
	}
	requests.Wait()
	for i := range all {
		advanceClocks(&all[i], time.Since(receivedAt[i]))
	}
	return all
}

// advanceClocks sets the clocks in a status forward.
func advanceClocks(s *shardrpc.Status, elapsed time.Duration) {
	if !s.WallClock.IsZero() {
		s.WallClock = s.WallClock.Add(elapsed)
	}
	for i := range s.Shards {
		if s.Shards[i].LogTime > 0 {
			s.Shards[i].LogTime += allocator.Millis(elapsed.Milliseconds())
		}
	}
}

// Close ends all clients.
func (p *Peers) Close() {
	for _, peer := range p.list() {
		peer.client.Close()
	}
}
