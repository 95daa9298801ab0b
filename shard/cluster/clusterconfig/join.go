package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"stockade/shard/shardrpc"
)

// How a node joins a cluster that has formed, and how changes get to the node that makes them.

// ErrNotHere is returned by a node that can't make a change, because it does not lead shard 0.
var ErrNotHere = errors.New("the node is not the leader of shard 0")

// OnChange has change make the changes that this node is asked for. It is called before Register.
func (m *Formation) OnChange(change func(context.Context, Change) (*Cluster, error)) {
	m.bootstrap.changeHandler = change
}

// OnNews has fetch ask a node for its cluster, which is newer.
func (m *Formation) OnNews(fetch func(context.Context, shardrpc.NodeID)) {
	m.bootstrap.mu.Lock()
	defer m.bootstrap.mu.Unlock()
	m.bootstrap.fetchConfig = fetch
}

// Tell tells nodes of the cluster that this one knows, all at once, and returns when they have adopted it or
// ctx ends. The others learn of it later.
func (m *Formation) Tell(ctx context.Context, nodes []Peer) {
	var requests sync.WaitGroup
	for _, node := range nodes {
		requests.Go(func() {
			if _, err := m.sendHello(ctx, node); err != nil {
				m.log.Info("cannot notify node of the cluster change; it will catch up later", "peer", string(node.ID), "error", err)
			}
		})
	}
	requests.Wait()
}

// handleChange makes a change, and answers with the cluster as it is then. While the cluster turns secure, processes without
// a certificate are let in; they may not make tokens, which would still be good afterwards.
func (b *bootstrap) handleChange(ctx context.Context, change Change) (response, error) {
	if from, ok := ctx.Value(peerConnKey{}).(Caller); ok && change.Token.Name != "" && from.Unproven() {
		return response{}, Refuse("node %s does not accept API token changes from a process without a certificate: send the request to a node or router that runs with --certs", b.self.ID)
	}
	c, err := b.changeHandler(ctx, change)
	return response{helloMessage: helloMessage{Member: b.self}, Cluster: c}, err
}

// Ask asks nodes for a change, one after the other until one makes or refuses it, and gives the cluster
// as it is then.
func Ask(ctx context.Context, d Dialer, nodes []Peer, change Change) (*Cluster, error) {
	errs := []error{errors.New("no node could apply the cluster change")}
	for _, node := range nodes {
		c, err := requestCluster(ctx, d, node, pathChange, change)
		if _, rejection := errors.AsType[*RefusedError](err); err == nil || rejection {
			return c, err
		}
		errs = append(errs, fmt.Errorf("node %s at %s: %w", node.ID, node.Addr, err))
	}
	return nil, errors.Join(errs...)
}

// Meet returns an error if a node that wants to join does not answer at the address that it has given: it could send
// to the others, and would hear nothing.
func Meet(ctx context.Context, d Dialer, m Member) error {
	resp, err := callPeer(ctx, d, Peer{ID: m.ID, Addr: m.Address}, pathCluster, struct{}{})
	if err != nil {
		return fmt.Errorf("node %s is unreachable at its advertised peer address %s: %w", m.ID, m.Address, err)
	}
	if resp.ID != m.ID || resp.Incarnation != m.Incarnation {
		return Refuse("node %s advertises peer address %s, but a different node responds there: set --peer ADDR to an address where the other nodes can reach it", m.ID, m.Address)
	}
	return nil
}

// discoverCluster looks once for a cluster that has formed.
func (m *Formation) discoverCluster(ctx context.Context) error {
	nodes := m.cfg.Initial
	if m.cfg.Find != nil {
		found, err := m.cfg.Find(ctx)
		if err != nil && len(nodes) == 0 {
			return err
		}
		nodes = append(found, nodes...)
	}
	c, err := LookUp(ctx, m.dialer, nodes, 0)
	if err == nil {
		m.bootstrap.mu.Lock()
		defer m.bootstrap.mu.Unlock()
		m.bootstrap.finish(c, nil)
	}
	return err
}

// requestMembership makes this node a member. It takes over what is fixed for the cluster before it has the
// cluster's file, so that a start after a crash asks for the same.
func (m *Formation) requestMembership(ctx context.Context, c *Cluster) (*Cluster, error) {
	if err := c.checkFormatSupported(m.cfg.Newest); err != nil {
		return nil, err
	}
	m.dir.id.Shards = c.Shards
	if err := m.dir.saveIdentity(); err != nil {
		return nil, err
	}
	self := m.Self()
	err := m.retry(ctx, "the node has not joined cluster "+c.ID, func() (err error) {
		next, err := Ask(ctx, m.dialer, c.Peers(m.cfg.Initial), Change{Op: Join, Node: self.ID, Member: self})
		if err == nil {
			c = next
		}
		return err
	})
	if err == nil {
		m.bootstrap.setCluster(c)
	}
	return c, err
}

// retry repeats an attempt until it succeeds, is refused, or ctx ends.
func (m *Formation) retry(ctx context.Context, description string, attempt func() error) error {
	pause := time.NewTicker(helloRetryInterval)
	defer pause.Stop()
	loggedAt := time.Now()
	for {
		err := attempt()
		var rejection *RefusedError
		if err == nil || errors.As(err, &rejection) {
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
