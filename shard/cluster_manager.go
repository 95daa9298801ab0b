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

// reconcileInterval is how often a node looks whether it has the replicas that it should have.
const reconcileInterval = time.Second

// notifyPeersTimeout bounds how long a change waits until the other nodes know of it.
const notifyPeersTimeout = 500 * time.Millisecond

// clusterManager is a node's part in the cluster that its members agree on.
type clusterManager struct {
	clusterConfig  *clusterconfig.Formation
	network        peerport.Network
	newestFormat   format.Version    // that this node knows
	rollbackWindow rollbackWindow    // from that to the format that the cluster uses
	peers          *Peers            // these are set before a replica runs
	streams        *peernet.Endpoint // to the other nodes
	replicas       *replicaSet
	localStatus    func(context.Context) (shardrpc.Status, error) // of this node
	fatal          func(error)
	log            *slog.Logger

	wakeCh       chan struct{}  // the cluster may have changed
	running      sync.WaitGroup // follow
	changePermit chan struct{}  // has a place for the one who changes the cluster here
	adoptMu      sync.Mutex     // held while it adopts one
}

// Cluster is the newest cluster that the node knows.
func (m *clusterManager) Cluster() *clusterconfig.Cluster { return m.clusterConfig.Cluster() }

// Change changes the cluster, here or by asking the other nodes. The error is a
// clusterconfig.RefusedError if the change can't work.
func (m *clusterManager) Change(ctx context.Context, change clusterconfig.Change) (*clusterconfig.Cluster, error) {
	c, err := m.changeAsLeader(ctx, change)
	if !errors.Is(err, clusterconfig.ErrNotHere) {
		return c, err
	}
	if c, err = clusterconfig.Ask(ctx, m.network, m.peers.Addresses(), change); err == nil {
		err = m.adoptConfig(c)
	}
	return c, err
}

// changeAsLeader changes the cluster if this node leads shard 0, also while that is being restored.
func (m *clusterManager) changeAsLeader(ctx context.Context, change clusterconfig.Change) (*clusterconfig.Cluster, error) {
	select {
	case m.changePermit <- struct{}{}:
		defer func() { <-m.changePermit }()
	case <-ctx.Done():
		return nil, fmt.Errorf("another cluster change is in progress: %w", context.Cause(ctx))
	}
	r := m.replicas.get(0)
	if r == nil || !r.group.Leading() || r.group.Barrier(ctx) != nil {
		return nil, clusterconfig.ErrNotHere
	}
	current, err := m.committedConfig(r)
	if err == nil {
		err = m.checkChange(ctx, current, change)
	}
	if err != nil {
		return nil, err
	}
	next, err := current.Changed(change)
	if err != nil || next == current {
		return next, err
	}
	record := raftfsm.Record{Revision: next.Revision, Content: string(next.Record())}
	changed := make(chan error, 1)
	go func() { changed <- raftfsm.SetRecord(r.group.Raft, current.Format, record) }() // ends with the term, or with Raft
	select {
	case err = <-changed:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("the outcome of the cluster change is unknown: %w", err)
	}
	m.log.Info("cluster configuration changed", "change", string(change.Op), "of", string(change.Node)+string(change.Member.ID)+change.Token.Name, "revision", next.Revision)
	if err = m.adoptConfig(next); err == nil {
		m.notifyPeers(ctx)
	}
	return next, err
}

// notifyPeers has the nodes that can be reached adopt the cluster: who makes a token wants to use it anywhere.
func (m *clusterManager) notifyPeers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, notifyPeersTimeout)
	defer cancel()
	var connected []clusterconfig.Peer
	for _, p := range m.peers.list() {
		if p.client.Down().IsZero() {
			connected = append(connected, p.Peer)
		}
	}
	m.clusterConfig.Tell(ctx, connected)
}

// committedConfig is the cluster as the log of shard 0 has it. Until it is changed that has none.
func (m *clusterManager) committedConfig(r *replica) (*clusterconfig.Cluster, error) {
	if record := r.fsm.Record(); record.Revision > 0 {
		return clusterconfig.Parse([]byte(record.Content), "the cluster configuration in shard 0")
	}
	return m.Cluster(), nil
}

// checkChange refuses a change that does not fit how the nodes and shards are now.
func (m *clusterManager) checkChange(ctx context.Context, current *clusterconfig.Cluster, change clusterconfig.Change) error {
	if change.Op == clusterconfig.Replace && m.isReachable(change.Node) {
		return clusterconfig.Refuse("cannot replace node %s because it is running: replace is only for a node that has lost its data; to decommission a node, use stockade cluster remove", change.Node)
	}
	if change.Format > current.Format && m.commonFormat(ctx, current) < change.Format {
		return clusterconfig.Refuse("not all nodes support format %d", change.Format)
	}
	if known, _ := current.Member(change.Member.ID); change.Op == clusterconfig.Join && known.Incarnation != change.Member.Incarnation {
		if err := clusterconfig.Meet(ctx, m.network, change.Member); err != nil {
			return err
		}
	}
	// A node that knows a changed cluster leaves the first entries of its groups to others. So all
	// groups must have begun before the first change. For a restore they have: it closes them first.
	// And a split needs one that can take over.
	if current.Revision > 0 && change.Op != clusterconfig.Split || change.Op == clusterconfig.NewSecret {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	hasLeader := make(map[allocator.ShardID]bool)
	for _, s := range m.collectStatuses(ctx) {
		for _, shard := range s.Shards {
			hasLeader[shard.Shard] = hasLeader[shard.Shard] || shard.Ready
		}
	}
	for shard := range current.Shards {
		if !hasLeader[allocator.ShardID(shard)] {
			return fmt.Errorf("shard %d has no leader yet", shard)
		}
	}
	return nil
}

// isReachable reports whether a node is there.
func (m *clusterManager) isReachable(id shardrpc.NodeID) bool {
	return id == m.clusterConfig.Self().ID || slices.ContainsFunc(m.peers.list(), func(p peer) bool { return p.ID == id && p.client.Down().IsZero() })
}

// collectStatuses is what all nodes that can be reached say of themselves.
func (m *clusterManager) collectStatuses(ctx context.Context) []shardrpc.Status {
	self, _ := m.localStatus(ctx) // it never fails
	return append(m.peers.fetchStatuses(ctx, m.peers.connectedIDs()), self)
}

// Relocate says where another node's peer port is now. Connections that work stay.
func (m *clusterManager) Relocate(id shardrpc.NodeID, addr string) {
	if m.peers.Relocate(id, addr) {
		m.log.Info("node address changed", "peer", string(id), "address", addr)
	}
}

// fetchConfigByID fetches the cluster of a node that says that it knows a newer one.
func (m *clusterManager) fetchConfigByID(ctx context.Context, from shardrpc.NodeID) {
	for _, p := range m.peers.list() {
		if p.ID == from {
			m.fetchConfig(ctx, p.Peer)
		}
	}
}

// fetchConfig asks a node that knows a newer cluster for it.
func (m *clusterManager) fetchConfig(ctx context.Context, from clusterconfig.Peer) {
	c, err := clusterconfig.LookUp(ctx, m.network, []clusterconfig.Peer{from}, 0)
	if err == nil {
		err = m.adoptConfig(c)
	}
	if err != nil {
		m.log.Debug("cannot fetch the newer cluster configuration", "from", string(from.ID), "error", err)
	}
}

// adoptConfig takes over a cluster if it is newer than the one that the node knows. A node that is no member
// of it can't go on.
func (m *clusterManager) adoptConfig(c *clusterconfig.Cluster) error {
	m.adoptMu.Lock()
	defer m.adoptMu.Unlock()
	oldFormat := m.Cluster().Format
	adopted, err := m.clusterConfig.Adopt(c)
	if err == nil && adopted {
		m.peers.Follow(c, nil)
	}
	if err == nil && c.Format > oldFormat {
		m.log.Info("cluster format upgraded; rollback to older versions is no longer possible", "format", c.Format)
	}
	if err != nil {
		m.fatal(err)
	}
	if adopted {
		m.wake()
	}
	return err
}

// wake makes follow look at once.
func (m *clusterManager) wake() {
	select {
	case m.wakeCh <- struct{}{}:
	default:
	}
}

// run keeps the node in step with the cluster until ctx ends.
func (m *clusterManager) run(ctx context.Context) {
	tick := time.NewTicker(reconcileInterval)
	defer tick.Stop()
	for {
		if r := m.replicas.get(0); r != nil && r.fsm.Record().Revision > m.Cluster().Revision {
			if c, err := m.committedConfig(r); err != nil {
				m.fatal(err)
			} else {
				_ = m.adoptConfig(c) // it has told
			}
		}
		if err := m.reconcileReplicas(ctx); err != nil && ctx.Err() == nil {
			m.fatal(err)
			return
		}
		m.finishRemovals(ctx)
		m.upgradeIfDue(ctx)
		m.reportZoneChange(ctx)
		select {
		case <-tick.C:
		case <-m.wakeCh:
		case <-ctx.Done():
			return
		}
	}
}

// waitUntilStopped returns when follow has, or when ctx ends: it may wait for a disk that hangs.
func (m *clusterManager) waitUntilStopped(ctx context.Context) {
	stopped := make(chan struct{})
	go func() { m.running.Wait(); close(stopped) }()
	select {
	case <-stopped:
	case <-ctx.Done():
	}
}

// reconcileReplicas opens the replicas that the node shall have and has not, and ends the others when their
// groups don't need them any more.
func (m *clusterManager) reconcileReplicas(ctx context.Context) error {
	self := string(m.clusterConfig.Self().ID)
	for s, hosts := range m.Cluster().Hosts {
		shard := allocator.ShardID(s)
		r, assigned := m.replicas.get(shard), slices.Contains(hosts, self)
		var err error
		switch {
		case assigned && r == nil:
			err = m.replicas.add(shard, hosts)
		case !assigned && r != nil && m.hasLeftGroup(ctx, r):
			err = m.replicas.remove(ctx, r)
		}
		if err != nil {
			return err
		}
	}
	m.closeUnusedConnections()
	return nil
}

// closeUnusedConnections ends the connections to who is neither a member nor in a group that has a replica here.
func (m *clusterManager) closeUnusedConnections() {
	m.adoptMu.Lock() // nobody becomes a member meanwhile
	defer m.adoptMu.Unlock()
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

// hasLeftGroup reports whether a replica has left its group. The group's leader must say so, by a configuration that is
// at least as new as the replica's own: one that left and came back may have entries that others need.
func (m *clusterManager) hasLeftGroup(ctx context.Context, r *replica) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	_, ownConfigIndex := r.group.Servers()
	for _, s := range m.collectStatuses(ctx) {
		for i := range s.Shards {
			shardStatus := &s.Shards[i]
			if shardStatus.Shard == r.shard && len(shardStatus.Servers) > 0 && shardStatus.Configuration >= ownConfigIndex && !slices.Contains(shardStatus.Servers, m.clusterConfig.Self().Server()) {
				return true
			}
		}
	}
	return false
}

// reportZoneChange tells the cluster in which zone this node was started, if that is another one than before. An older
// leader of shard 0 leaves it as it is, and is asked again. A node that was removed must not ask: it would join.
func (m *clusterManager) reportZoneChange(ctx context.Context) {
	self := m.clusterConfig.Self()
	if known, _ := m.Cluster().Member(self.ID); known.Incarnation != self.Incarnation || known.Zone == self.Zone {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if _, err := m.Change(ctx, clusterconfig.Change{Op: clusterconfig.Join, Node: self.ID, Member: self}); err != nil {
		m.log.Info("cannot record this node's new zone yet", "zone", self.Zone, "error", err)
	}
}

// finishRemovals ends the membership of nodes that were removed, when no group has them any more. The
// leader of shard 0 does it.
func (m *clusterManager) finishRemovals(ctx context.Context) {
	if r := m.replicas.get(0); r == nil || !r.isReadyLeader() {
		return
	}
	cluster := m.Cluster()
	i := slices.IndexFunc(cluster.Members, func(m clusterconfig.Member) bool { return m.State == clusterconfig.Leaving })
	if i < 0 {
		return
	}
	statusCtx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if leaving := cluster.Members[i]; isAbsentFromAllGroups(m.collectStatuses(statusCtx), cluster.Shards, leaving.Server()) {
		if _, err := m.changeAsLeader(ctx, clusterconfig.Forget(leaving.ID)); err != nil {
			m.log.Info("cannot complete node removal yet", "of", string(leaving.ID), "error", err)
		}
	}
}

// isAbsentFromAllGroups reports whether the leaders of all shards say that a server is in none of their groups.
func isAbsentFromAllGroups(all []shardrpc.Status, shards int, server string) bool {
	type leaderReport struct {
		term uint64
		has  bool
	}
	newest := make(map[allocator.ShardID]leaderReport)
	for _, status := range all {
		for _, s := range status.Shards {
			if len(s.Servers) > 0 && s.Term >= newest[s.Shard].term {
				newest[s.Shard] = leaderReport{s.Term, slices.Contains(s.Servers, server)}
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
