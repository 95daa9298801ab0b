package shard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peernet"
	"stockade/shard/transport/peerport"
)

// How a node follows the cluster while nodes come and go. What the cluster is stands in the log of
// shard 0, as its record; each node keeps a copy. The leader of shard 0 changes it (Change). A node
// adopts what is newer, opens the replicas that it shall have, and deletes those that it had; groups
// are changed by their leaders (placer.go).

// followEvery is how often a node looks whether it has the replicas that it should have.
const followEvery = time.Second

// tellTimeout bounds how long a change waits until the other nodes know of it.
const tellTimeout = 500 * time.Millisecond

// members is a node's part in the cluster that its members agree on.
type members struct {
	formation *clusterconfig.Formation
	network   peerport.Network
	newest    format.Version    // that this node knows
	wayBack   wayBack           // from that to the format that the cluster uses
	peers     *Peers            // these are set before a replica runs
	streams   *peernet.Endpoint // to the other nodes
	replicas  *replicas
	status    func(context.Context) (shardrpc.Status, error) // of this node
	fatal     func(error)
	log       *slog.Logger

	news      chan struct{}  // the cluster may have changed
	following sync.WaitGroup // follow
	changing  chan struct{}  // has a place for the one who changes the cluster here
	adopting  sync.Mutex     // held while it adopts one
}

// Cluster is the newest cluster that the node knows.
func (m *members) Cluster() *clusterconfig.Cluster { return m.formation.Cluster() }

// Change changes the cluster, here or by asking the other nodes. The error is a
// clusterconfig.RefusedError if the change can't work.
func (m *members) Change(ctx context.Context, change clusterconfig.Change) (*clusterconfig.Cluster, error) {
	c, err := m.change(ctx, change)
	if !errors.Is(err, clusterconfig.ErrNotHere) {
		return c, err
	}
	if c, err = clusterconfig.Ask(ctx, m.network, m.peers.Addresses(), change); err == nil {
		err = m.adopt(c)
	}
	return c, err
}

// change changes the cluster if this node leads shard 0, also while that is being restored.
func (m *members) change(ctx context.Context, change clusterconfig.Change) (*clusterconfig.Cluster, error) {
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	case <-ctx.Done():
		return nil, fmt.Errorf("another cluster change is in progress: %w", context.Cause(ctx))
	}
	r := m.replicas.of(0)
	if r == nil || !r.group.Leading() || r.group.Barrier(ctx) != nil {
		return nil, clusterconfig.ErrNotHere
	}
	now, err := m.recorded(r)
	if err == nil {
		err = m.permits(ctx, now, change)
	}
	if err != nil {
		return nil, err
	}
	next, err := now.Changed(change)
	if err != nil || next == now {
		return next, err
	}
	record := raftfsm.Record{Revision: next.Revision, Content: string(next.Record())}
	changed := make(chan error, 1)
	go func() { changed <- raftfsm.SetRecord(r.group.Raft, now.Format, record) }() // ends with the term, or with Raft
	select {
	case err = <-changed:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("the outcome of the cluster change is unknown: %w", err)
	}
	m.log.Info("cluster configuration changed", "change", string(change.Op), "of", string(change.Node)+string(change.Member.ID)+change.Token.Name, "revision", next.Revision)
	if err = m.adopt(next); err == nil {
		m.tell(ctx)
	}
	return next, err
}

// tell has the nodes that can be reached adopt the cluster: who makes a token wants to use it anywhere.
func (m *members) tell(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	var there []clusterconfig.Peer
	for _, p := range m.peers.others() {
		if p.client.Down().IsZero() {
			there = append(there, p.Peer)
		}
	}
	m.formation.Tell(ctx, there)
}

// recorded is the cluster as the log of shard 0 has it. Until it is changed that has none.
func (m *members) recorded(r *replica) (*clusterconfig.Cluster, error) {
	if record := r.fsm.Record(); record.Revision > 0 {
		return clusterconfig.Parse([]byte(record.Content), "the cluster configuration in shard 0")
	}
	return m.Cluster(), nil
}

// permits refuses a change that does not fit how the nodes and shards are now.
func (m *members) permits(ctx context.Context, now *clusterconfig.Cluster, change clusterconfig.Change) error {
	if change.Op == clusterconfig.Replace && m.answers(change.Node) {
		return clusterconfig.Refuse("cannot replace node %s because it is running: replace is only for a node that has lost its data; to decommission a node, use stockade cluster remove", change.Node)
	}
	if change.Format > now.Format && m.commonFormat(ctx, now) < change.Format {
		return clusterconfig.Refuse("not all nodes support format %d", change.Format)
	}
	if known, _ := now.Member(change.Member.ID); change.Op == clusterconfig.Join && known.Incarnation != change.Member.Incarnation {
		if err := clusterconfig.Meet(ctx, m.network, change.Member); err != nil {
			return err
		}
	}
	// A node that knows a changed cluster leaves the first entries of its groups to others. So all
	// groups must have begun before the first change. For a restore they have: it closes them first.
	// And a split needs one that can take over.
	if now.Revision > 0 && change.Op != clusterconfig.Split || change.Op == clusterconfig.NewSecret {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	led := make(map[allocator.ShardID]bool)
	for _, s := range m.everybody(ctx) {
		for _, shard := range s.Shards {
			led[shard.Shard] = led[shard.Shard] || shard.Ready
		}
	}
	for shard := range now.Shards {
		if !led[allocator.ShardID(shard)] {
			return fmt.Errorf("shard %d has no leader yet", shard)
		}
	}
	return nil
}

// answers reports whether a node is there.
func (m *members) answers(id shardrpc.NodeID) bool {
	return id == m.formation.Self().ID || slices.ContainsFunc(m.peers.others(), func(p peer) bool { return p.ID == id && p.client.Down().IsZero() })
}

// everybody is what all nodes that can be reached say of themselves.
func (m *members) everybody(ctx context.Context) []shardrpc.Status {
	self, _ := m.status(ctx) // it never fails
	return append(m.peers.statuses(ctx, m.peers.reached()), self)
}

// Relocate says where another node's peer port is now. Connections that work stay.
func (m *members) Relocate(id shardrpc.NodeID, addr string) {
	if m.peers.Relocate(id, addr) {
		m.log.Info("node address changed", "peer", string(id), "address", addr)
	}
}

// hear fetches the cluster of a node that says that it knows a newer one.
func (m *members) hear(ctx context.Context, from shardrpc.NodeID) {
	for _, p := range m.peers.others() {
		if p.ID == from {
			m.fetch(ctx, p.Peer)
		}
	}
}

// fetch asks a node that knows a newer cluster for it.
func (m *members) fetch(ctx context.Context, from clusterconfig.Peer) {
	c, err := clusterconfig.LookUp(ctx, m.network, []clusterconfig.Peer{from}, 0)
	if err == nil {
		err = m.adopt(c)
	}
	if err != nil {
		m.log.Debug("cannot fetch the newer cluster configuration", "from", string(from.ID), "error", err)
	}
}

// adopt takes over a cluster if it is newer than the one that the node knows. A node that is no member
// of it can't go on.
func (m *members) adopt(c *clusterconfig.Cluster) error {
	m.adopting.Lock()
	defer m.adopting.Unlock()
	before := m.Cluster().Format
	news, err := m.formation.Adopt(c)
	if err == nil && news {
		m.peers.Follow(c, nil)
	}
	if err == nil && c.Format > before {
		m.log.Info("cluster format upgraded; rollback to older versions is no longer possible", "format", c.Format)
	}
	if err != nil {
		m.fatal(err)
	}
	if news {
		m.wake()
	}
	return err
}

// wake makes follow look at once.
func (m *members) wake() {
	select {
	case m.news <- struct{}{}:
	default:
	}
}

// follow keeps the node in step with the cluster until ctx ends.
func (m *members) follow(ctx context.Context) {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	for {
		if r := m.replicas.of(0); r != nil && r.fsm.Record().Revision > m.Cluster().Revision {
			if c, err := m.recorded(r); err != nil {
				m.fatal(err)
			} else {
				_ = m.adopt(c) // it has told
			}
		}
		if err := m.settle(ctx); err != nil && ctx.Err() == nil {
			m.fatal(err)
			return
		}
		m.forgetRemoved(ctx)
		m.upgrade(ctx)
		m.tellZone(ctx)
		select {
		case <-tick.C:
		case <-m.news:
		case <-ctx.Done():
			return
		}
	}
}

// wait returns when follow has, or when ctx ends: it may wait for a disk that hangs.
func (m *members) wait(ctx context.Context) {
	followed := make(chan struct{})
	go func() { m.following.Wait(); close(followed) }()
	select {
	case <-followed:
	case <-ctx.Done():
	}
}

// settle opens the replicas that the node shall have and has not, and ends the others when their
// groups don't need them any more.
func (m *members) settle(ctx context.Context) error {
	self := string(m.formation.Self().ID)
	for s, hosts := range m.Cluster().Hosts {
		shard := allocator.ShardID(s)
		r, here := m.replicas.of(shard), slices.Contains(hosts, self)
		var err error
		switch {
		case here && r == nil:
			err = m.replicas.add(shard, hosts)
		case !here && r != nil && m.isOut(ctx, r):
			err = m.replicas.remove(ctx, r)
		}
		if err != nil {
			return err
		}
	}
	m.retain()
	return nil
}

// retain ends the connections to who is neither a member nor in a group that has a replica here.
func (m *members) retain() {
	m.adopting.Lock() // nobody becomes a member meanwhile
	defer m.adopting.Unlock()
	wanted := make(map[string]bool)
	for _, member := range m.Cluster().Members {
		wanted[member.Server()] = true
	}
	for _, r := range m.replicas.all() {
		servers, _ := r.group.Servers()
		for _, s := range servers {
			wanted[s.Name] = true
		}
	}
	m.streams.Retain(func(name string) bool { return wanted[name] })
}

// isOut reports whether a replica has left its group. The group's leader must say so, by a configuration that is
// at least as new as the replica's own: one that left and came back may have entries that others need.
func (m *members) isOut(ctx context.Context, r *replica) bool {
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	_, known := r.group.Servers()
	for _, s := range m.everybody(ctx) {
		for i := range s.Shards {
			of := &s.Shards[i]
			if of.Shard == r.shard && len(of.Servers) > 0 && of.Configuration >= known && !slices.Contains(of.Servers, m.formation.Self().Server()) {
				return true
			}
		}
	}
	return false
}

// tellZone tells the cluster in which zone this node was started, if that is another one than before. An older
// leader of shard 0 leaves it as it is, and is asked again. A node that was removed must not ask: it would join.
func (m *members) tellZone(ctx context.Context) {
	self := m.formation.Self()
	if known, _ := m.Cluster().Member(self.ID); known.Incarnation != self.Incarnation || known.Zone == self.Zone {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	if _, err := m.Change(ctx, clusterconfig.Change{Op: clusterconfig.Join, Node: self.ID, Member: self}); err != nil {
		m.log.Info("cannot record this node's new zone yet", "zone", self.Zone, "error", err)
	}
}

// forgetRemoved ends the membership of nodes that were removed, when no group has them any more. The
// leader of shard 0 does it.
func (m *members) forgetRemoved(ctx context.Context) {
	if r := m.replicas.of(0); r == nil || !r.ready() {
		return
	}
	cluster := m.Cluster()
	i := slices.IndexFunc(cluster.Members, func(m clusterconfig.Member) bool { return m.State == clusterconfig.Leaving })
	if i < 0 {
		return
	}
	asking, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	if gone := cluster.Members[i]; without(m.everybody(asking), cluster.Shards, gone.Server()) {
		if _, err := m.change(ctx, clusterconfig.Forget(gone.ID)); err != nil {
			m.log.Info("cannot complete node removal yet", "of", string(gone.ID), "error", err)
		}
	}
}

// without reports whether the leaders of all shards say that a server is in none of their groups.
func without(all []shardrpc.Status, shards int, server string) bool {
	type said struct {
		term uint64
		has  bool
	}
	newest := make(map[allocator.ShardID]said)
	for _, status := range all {
		for _, s := range status.Shards {
			if len(s.Servers) > 0 && s.Term >= newest[s.Shard].term {
				newest[s.Shard] = said{s.Term, slices.Contains(s.Servers, server)}
			}
		}
	}
	for _, s := range newest {
		if s.has {
			return false
		}
	}
	return len(newest) == shards
}
