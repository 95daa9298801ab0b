package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// This file lets a node join an existing cluster, and forwards configuration changes to the leader of shard 0.

// ErrNotLeader means that a node cannot change the configuration, because it is not the leader of shard 0.
var ErrNotLeader = errors.New("the node is not the leader of shard 0")

// SetChangeHandler sets the function that executes the changes that other processes request. It must be called
// before RegisterHandlers.
func (m *Manager) SetChangeHandler(change func(context.Context, Change) (Transition, error)) {
	m.formation.changeHandler = change
}

// OnNewerRevision sets the function to call when another node announces a newer revision. The function should fetch
// the configuration from that node, which may be a member that this node does not know yet.
func (m *Manager) OnNewerRevision(fetch func(context.Context, Member)) {
	m.formation.mu.Lock()
	defer m.formation.mu.Unlock()
	m.formation.fetchConfig = fetch
}

// SharePeerAddresses sets the function that returns the current addresses of the other members. A joining node needs them,
// because the configuration keeps the address with which each member joined.
func (m *Manager) SharePeerAddresses(addresses func() []Peer) {
	m.formation.mu.Lock()
	defer m.formation.mu.Unlock()
	m.formation.peerAddresses = addresses
}

// AnnounceRevision announces this node's revision to the given nodes in parallel. It returns when they have adopted the
// revision or ctx ends. A node that misses the announcement catches up later. A node that does not know this one
// fetches the configuration from ownAddress.
func (m *Manager) AnnounceRevision(ctx context.Context, ownAddress string, nodes []Peer) {
	hello := m.formation.ownHello()
	hello.Address = ownAddress
	var requests sync.WaitGroup
	for _, node := range nodes {
		requests.Go(func() {
			if _, err := callPeer(ctx, m.dialer, node, pathHello, hello); err != nil {
				m.log.Info("cannot notify node of the cluster change; it will catch up later",
					"peer", string(node.ID), "error", err)
			}
		})
	}
	requests.Wait()
}

// handleChange executes a requested change, and responds with the resulting configuration. While a cluster is
// migrating to TLS, the peer port accepts processes without a certificate. They must not change API tokens, which
// would remain valid after the migration.
func (f *clusterFormation) handleChange(ctx context.Context, change Change) (response, error) {
	if from, ok := ctx.Value(peerConnKey{}).(PeerConn); ok && change.Token.Name != "" && from.IsUnauthenticated() {
		return response{}, Reject("node %s does not accept API token changes from a process without a certificate: send the request to a node or router that has TLS certificates", f.self.ID)
	}
	t, err := f.changeHandler(ctx, change)
	return response{helloMessage: helloMessage{Member: f.self}, Cluster: t.After, Previous: t.Before}, err
}

// RequestChange sends a change to each node in turn until one applies or rejects it.
func RequestChange(ctx context.Context, d Dialer, nodes []Peer, change Change) (Transition, error) {
	errs := []error{errors.New("no node could apply the cluster change")}
	for _, node := range nodes {
		resp, err := requestCluster(ctx, d, node, pathChange, change)
		if err == nil {
			return Transition{Before: resp.Previous, After: resp.Cluster}, nil
		}
		if _, rejection := errors.AsType[*RejectedError](err); rejection {
			return Transition{}, err
		}
		errs = append(errs, fmt.Errorf("node %s at %s: %w", node.ID, node.Addr, err))
	}
	return Transition{}, errors.Join(errs...)
}

// CheckMemberAddress returns an error if a node that wants to join does not respond at its advertised address. Such
// a node could send messages but never receive any.
func CheckMemberAddress(ctx context.Context, d Dialer, m Member) error {
	resp, err := callPeer(ctx, d, Peer{ID: m.ID, Addr: m.Address}, pathCluster, struct{}{})
	if err != nil {
		return fmt.Errorf("node %s is unreachable at its advertised peer address %s: %w", m.ID, m.Address, err)
	}
	if resp.ID != m.ID || resp.Incarnation != m.Incarnation {
		return Reject("node %s advertises peer address %s, but a different node responds there: set --peer ADDR to an address where the other nodes can reach it", m.ID, m.Address)
	}
	return nil
}

// discoverCluster makes one attempt to fetch the configuration of an existing cluster. On success, it ends the
// formation with that configuration.
func (m *Manager) discoverCluster(ctx context.Context) error {
	nodes := m.cfg.InitialPeers
	if m.cfg.FindPeers != nil {
		found, err := m.cfg.FindPeers(ctx)
		if err != nil && len(nodes) == 0 {
			return err
		}
		nodes = append(found, nodes...)
	}
	c, err := FetchCluster(ctx, m.dialer, nodes, 0)
	if err == nil {
		m.formation.mu.Lock()
		defer m.formation.mu.Unlock()
		m.formation.finish(c, nil)
	}
	return err
}

// requestMembership asks the cluster c to add this node, and returns the resulting configuration. It first saves
// the cluster's number of shards in node.json, so that a restart after a crash uses the same number.
func (m *Manager) requestMembership(ctx context.Context, c *Cluster) (*Cluster, error) {
	if err := c.checkFormatSupported(m.cfg.NewestFormat); err != nil {
		return nil, err
	}
	if err := c.checkReplicas(m.cfg.Replicas); err != nil {
		return nil, err
	}
	m.dir.id.Shards = c.Shards
	if err := m.dir.saveIdentity(); err != nil {
		return nil, err
	}
	self := m.Self()
	err := m.retry(ctx, "the node has not joined cluster "+c.ID, func() error {
		joined, err := RequestChange(ctx, m.dialer, m.locateMembers(ctx, c), Change{Op: Join, Node: self.ID, Member: self})
		if err == nil {
			c = joined.After
		}
		return err
	})
	if err == nil {
		m.formation.setCluster(c)
	}
	return c, err
}

// locateMembers returns the addresses of the members of c. It asks every node for which it has an address where the other
// members are now, so one working address leads to the leader of shard 0, wherever that node has moved. Addresses that did
// not respond come last, because each can cost a timeout.
func (m *Manager) locateMembers(ctx context.Context, c *Cluster) []Peer {
	var found []Peer
	if m.cfg.FindPeers != nil {
		found, _ = m.cfg.FindPeers(ctx) // The other addresses may still work.
	}
	contacts := distinctPeers(found, c.Peers(m.cfg.InitialPeers))
	responses, errs := make([]*response, len(contacts)), make([]error, len(contacts))
	var requests sync.WaitGroup
	for i, p := range contacts {
		requests.Go(func() { responses[i], errs[i] = callPeer(ctx, m.dialer, p, pathCluster, clusterRequest{}) })
	}
	requests.Wait()
	var responding, reported, silent []Peer
	for i, p := range contacts {
		switch {
		case errs[i] != nil:
			silent = append(silent, p)
		case responses[i].ClusterID == c.ID: // Another cluster may have taken over an old address.
			responding = append(responding, p)
			reported = append(reported, responses[i].Peers...)
		}
	}
	reported = slices.DeleteFunc(reported, func(p Peer) bool { return slices.Contains(contacts, p) })
	return distinctPeers(responding, reported, silent)
}

// distinctPeers concatenates the lists, and omits repeated entries.
func distinctPeers(lists ...[]Peer) (distinct []Peer) {
	for _, p := range slices.Concat(lists...) {
		if !slices.Contains(distinct, p) {
			distinct = append(distinct, p)
		}
	}
	return distinct
}

// retry calls attempt until it succeeds, returns a RejectedError, or ctx ends. description says what is still
// pending, for the log and the error.
func (m *Manager) retry(ctx context.Context, description string, attempt func() error) error {
	pause := time.NewTicker(helloRetryInterval)
	defer pause.Stop()
	loggedAt := time.Now()
	for {
		err := attempt()
		if _, ok := errors.AsType[*RejectedError](err); err == nil || ok {
			return err
		}
		if time.Since(loggedAt) >= progressLogInterval {
			loggedAt = time.Now()
			m.log.Info(description+" yet", "error", err)
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w: %w", description, context.Cause(ctx), err)
		}
	}
}
