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
	// helloPause is the time between two introductions to a node, helloTimeout
	// bounds one.
	helloPause   = 200 * time.Millisecond
	helloTimeout = 2 * time.Second

	// progressEvery is how often a node that waits for others says so.
	progressEvery = 5 * time.Second
)

// meet introduces this node to the other initial nodes until the agreement has a result.
func (f *Formation) meet(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	missing := &missing{nodes: make(map[shardrpc.NodeID]absence)}
	var talks sync.WaitGroup
	defer talks.Wait()
	defer cancel()
	for _, p := range f.cfg.Initial {
		if p.ID != f.cfg.NodeID {
			talks.Go(func() { f.talk(ctx, p, missing) })
		}
	}
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	for {
		select {
		case <-f.agreement.done:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("the cluster has not formed: %w: %s", context.Cause(ctx), missing.of(f.cfg.Initial))
		case <-ticker.C:
			if f.search(ctx) == nil { // it formed long ago, and the others of the list have left it
				return nil
			}
			f.log.Info("forming the cluster: " + missing.of(f.cfg.Initial))
		}
	}
}

// talk introduces this node to one other until the agreement has a result.
func (f *Formation) talk(ctx context.Context, p Peer, missing *missing) {
	missing.note(p.ID, errSlow)
	for {
		reply, err := f.hello(ctx, p)
		if err == nil {
			err = f.agreement.take(p, reply)
		} else if ctx.Err() != nil {
			return // what was noted before says more
		}
		missing.note(p.ID, err)
		if refused, ok := errors.AsType[*RefusedError](err); ok {
			_ = f.agreement.fail(refused)
		}
		timer := time.NewTimer(helloPause)
		select {
		case <-timer.C:
		case <-f.agreement.done:
			timer.Stop()
			return
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

// missing is which nodes have not been met yet, and why.
type missing struct {
	mu    sync.Mutex
	nodes map[shardrpc.NodeID]absence
}

type absence struct {
	since time.Time
	err   error
}

// note keeps how the last attempt to meet a node ended.
func (m *missing) note(id shardrpc.NodeID, err error) {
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

// of says which of the nodes are missing.
func (m *missing) of(nodes []Peer) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var parts []string
	for _, p := range nodes {
		if a, ok := m.nodes[p.ID]; ok {
			parts = append(parts, fmt.Sprintf("waiting for %s at %s for %v: %v", p.ID, p.Addr, time.Since(a.since).Round(time.Second), a.err))
		}
	}
	if len(parts) == 0 {
		return "all nodes have responded; waiting for them to reach each other"
	}
	return strings.Join(parts, "; ")
}

// hello introduces this node to another one, once.
func (f *Formation) hello(ctx context.Context, p Peer) (*reply, error) {
	return ask(ctx, f.dialer, p, pathHello, f.agreement.introduction())
}

var errSlow = fmt.Errorf("no response within %v", helloTimeout)

// ask asks a node something, over a connection of its own. The error may be a RefusedError.
func ask(ctx context.Context, d Dialer, p Peer, path string, request any) (*reply, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, helloTimeout, errSlow)
	defer cancel()
	client := peerhttp.NewClient(func(ctx context.Context) (net.Conn, error) { return d.Dial(ctx, string(p.ID), p.Addr) })
	defer client.CloseIdleConnections()
	in, err := peerhttp.Call[reply](ctx, client, path, request)
	if err == nil && in.Refused != nil {
		err = in.Refused
	}
	return &in, err
}
