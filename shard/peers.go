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

	mu  sync.Mutex
	all map[shardrpc.NodeID]peer
}

// NewPeers makes peers without any, for the node self, or for a router if that is empty. The directory
// is told who there is.
func NewPeers(self shardrpc.NodeID, directory *shardrpc.Directory, connect func(m clusterconfig.Member, addr string) *shardrpc.Client) *Peers {
	return &Peers{self: self, directory: directory, connect: connect, all: make(map[shardrpc.NodeID]peer)}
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
	for id, old := range p.all {
		if m, ok := c.Member(id); !ok || m.Server() != old.server {
			delete(p.all, id)
			p.directory.RemoveMember(id)
			old.client.Close() // nobody needs it any more
		}
	}
	for _, at := range c.Peers(known) {
		if _, ok := p.all[at.ID]; ok || at.ID == p.self {
			continue
		}
		m, _ := c.Member(at.ID)
		client := p.connect(m, at.Addr)
		p.all[at.ID] = peer{at, m.Server(), client}
		p.directory.SetMember(at.ID, client)
	}
}

// addr is the peer address of a node.
func (p *Peers) addr(id shardrpc.NodeID) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer, ok := p.all[id]
	return peer.Addr, ok
}

// Relocate notes another address of a node, and reports whether that is news. Connections that work stay.
func (p *Peers) Relocate(id shardrpc.NodeID, addr string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer, ok := p.all[id]
	if !ok || peer.Addr == addr {
		return false
	}
	peer.Addr = addr
	p.all[id] = peer
	peer.client.SetAddress(addr)
	return true
}

// others are the other nodes, in order.
func (p *Peers) others() (others []peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, peer := range p.all {
		others = append(others, peer)
	}
	slices.SortFunc(others, func(a, b peer) int { return cmp.Compare(a.ID, b.ID) })
	return others
}

// reached are the nodes that this one is connected with; nil: it has not met the others yet.
func (p *Peers) reached() []shardrpc.NodeID {
	if p == nil {
		return nil
	}
	all := []shardrpc.NodeID{}
	for _, peer := range p.others() {
		if peer.client.Down().IsZero() {
			all = append(all, peer.ID)
		}
	}
	return all
}

// lost are the other nodes, with the time when the connection was lost.
func (p *Peers) lost() map[shardrpc.NodeID]time.Time {
	if p == nil {
		return nil
	}
	all := make(map[shardrpc.NodeID]time.Time)
	for _, peer := range p.others() {
		if down := peer.client.Down(); !down.IsZero() {
			all[peer.ID] = down
		}
	}
	return all
}

// Addresses are where the other nodes are. Those that can't be reached come last: a machine that is gone lets who asks
// it wait.
func (p *Peers) Addresses() (all []clusterconfig.Peer) {
	others := p.others()
	slices.SortStableFunc(others, func(a, b peer) int { return a.client.Down().Compare(b.client.Down()) })
	for _, peer := range others {
		all = append(all, peer.Peer)
	}
	return all
}

// statuses asks nodes about themselves, all at once, and returns what was
// answered before ctx ended. While others are waited for, the clocks in an answer go on.
func (p *Peers) statuses(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status {
	var mu sync.Mutex
	var all []shardrpc.Status
	var came []time.Time
	var questions sync.WaitGroup
	for _, peer := range p.others() {
		if !slices.Contains(nodes, peer.ID) {
			continue
		}
		questions.Go(func() {
			s, err := peer.client.Status(ctx)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all, came = append(all, s), append(came, time.Now())
		})
	}
	questions.Wait()
	for i := range all {
		advance(&all[i], time.Since(came[i]))
	}
	return all
}

// advance sets the clocks in a status forward.
func advance(s *shardrpc.Status, by time.Duration) {
	if !s.WallClock.IsZero() {
		s.WallClock = s.WallClock.Add(by)
	}
	for i := range s.Shards {
		if s.Shards[i].LogTime > 0 {
			s.Shards[i].LogTime += allocator.Millis(by.Milliseconds())
		}
	}
}

// Close ends all clients.
func (p *Peers) Close() {
	for _, peer := range p.others() {
		peer.client.Close()
	}
}
