package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerhttp"
)

const (
	// helloRetryInterval is the time between two attempts to contact a node while forming or joining a cluster.
	helloRetryInterval = 200 * time.Millisecond

	// requestTimeout limits one request to another node.
	requestTimeout = 2 * time.Second

	// progressLogInterval is how often a node logs that it is still waiting for other nodes.
	progressLogInterval = 5 * time.Second
)

// formCluster exchanges hello messages with the other initial nodes until the formation has a result or ctx ends.
func (m *Manager) formCluster(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	missing := &unreachablePeers{nodes: make(map[shardrpc.NodeID]failedContact)}
	var requests sync.WaitGroup
	defer requests.Wait()
	defer cancel()
	for _, p := range m.cfg.InitialPeers {
		if p.ID != m.cfg.NodeID {
			requests.Go(func() { m.helloUntilDone(ctx, p, missing) })
		}
	}
	ticker := time.NewTicker(progressLogInterval)
	defer ticker.Stop()
	for {
		select {
		case <-m.formation.done:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("the cluster has not formed: %w: %s", context.Cause(ctx), missing.describe(m.cfg.InitialPeers))
		case <-ticker.C:
			if m.discoverCluster(ctx) == nil { // The cluster may exist already, without the listed nodes.
				return nil
			}
			m.log.Info("forming the cluster: " + missing.describe(m.cfg.InitialPeers))
		}
	}
}

// helloUntilDone sends hello messages to p until the formation has a result or ctx ends.
func (m *Manager) helloUntilDone(ctx context.Context, p Peer, missing *unreachablePeers) {
	missing.recordAttempt(p.ID, errRequestTimeout)
	for {
		resp, err := m.sendHello(ctx, p)
		if err == nil {
			err = m.formation.processHelloResponse(p, resp)
		} else if ctx.Err() != nil {
			return // Keep the previous error, which is more informative.
		}
		missing.recordAttempt(p.ID, err)
		if rejection, ok := errors.AsType[*RejectedError](err); ok {
			_ = m.formation.fail(rejection)
		}
		timer := time.NewTimer(helloRetryInterval)
		select {
		case <-timer.C:
		case <-m.formation.done:
			timer.Stop()
			return
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

// unreachablePeers records which initial nodes have not responded successfully yet, and why.
type unreachablePeers struct {
	mu    sync.Mutex
	nodes map[shardrpc.NodeID]failedContact
}

// failedContact records since when attempts to contact a node have failed, and the latest error.
type failedContact struct {
	since time.Time
	err   error
}

// recordAttempt records the result of an attempt to contact a node.
func (m *unreachablePeers) recordAttempt(id shardrpc.NodeID, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		delete(m.nodes, id)
		return
	}
	a, ok := m.nodes[id]
	if !ok {
		a.since = time.Now()
	}
	a.err = err
	m.nodes[id] = a
}

// describe returns a message that says which of the nodes are unreachable, for how long and why.
func (m *unreachablePeers) describe(nodes []Peer) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var parts []string
	for _, p := range nodes {
		if a, ok := m.nodes[p.ID]; ok {
			parts = append(parts, fmt.Sprintf("waiting for %s at %s for %v: %v",
				p.ID, p.Addr, time.Since(a.since).Round(time.Second), a.err))
		}
	}
	if len(parts) == 0 {
		return "all nodes have responded; waiting for them to reach each other"
	}
	return strings.Join(parts, "; ")
}

// sendHello sends one hello message to p and returns the response.
func (m *Manager) sendHello(ctx context.Context, p Peer) (*response, error) {
	return callPeer(ctx, m.dialer, p, pathHello, m.formation.ownHello())
}

var errRequestTimeout = fmt.Errorf("no response within %v", requestTimeout)

// callPeer sends one request to p on a new connection. If p rejects the request, the error is a RejectedError.
func callPeer(ctx context.Context, d Dialer, p Peer, path string, request any) (*response, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errRequestTimeout)
	defer cancel()
	client := peerhttp.NewTransport(func(ctx context.Context) (net.Conn, error) { return d.Dial(ctx, string(p.ID), p.Addr) })
	defer client.CloseIdleConnections()
	resp, err := peerhttp.Call[response](ctx, client, path, request)
	if err == nil && resp.Rejection != nil {
		err = resp.Rejection
	}
	return &resp, err
}
