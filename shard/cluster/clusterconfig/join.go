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
func (f *Formation) OnChange(change func(context.Context, Change) (*Cluster, error)) {
	f.agreement.make = change
}

// OnNews has fetch ask a node for its cluster, which is newer.
func (f *Formation) OnNews(fetch func(context.Context, shardrpc.NodeID)) {
	f.agreement.mu.Lock()
	defer f.agreement.mu.Unlock()
	f.agreement.fetch = fetch
}

// Tell tells nodes of the cluster that this one knows, all at once, and returns when they have adopted it or
// ctx ends. The others learn of it later.
func (f *Formation) Tell(ctx context.Context, nodes []Peer) {
	var told sync.WaitGroup
	for _, node := range nodes {
		told.Go(func() {
			if _, err := f.hello(ctx, node); err != nil {
				f.log.Info("cannot notify node of the cluster change; it will catch up later", "peer", string(node.ID), "error", err)
			}
		})
	}
	told.Wait()
}

// change makes a change, and answers with the cluster as it is then. While the cluster turns secure, processes without
// a certificate are let in; they may not make tokens, which would still be good afterwards.
func (a *agreement) change(ctx context.Context, by Change) (reply, error) {
	if from, ok := ctx.Value(callerKey{}).(Caller); ok && by.Token.Name != "" && from.Unproven() {
		return reply{}, Refuse("node %s does not accept API token changes from a process without a certificate: send the request to a node or router that runs with --certs", a.self.ID)
	}
	c, err := a.make(ctx, by)
	return reply{introduction: introduction{Member: a.self}, Cluster: c}, err
}

// Ask asks nodes for a change, one after the other until one makes or refuses it, and gives the cluster
// as it is then.
func Ask(ctx context.Context, d Dialer, nodes []Peer, change Change) (*Cluster, error) {
	errs := []error{errors.New("no node could apply the cluster change")}
	for _, node := range nodes {
		c, err := askCluster(ctx, d, node, pathChange, change)
		if _, refused := errors.AsType[*RefusedError](err); err == nil || refused {
			return c, err
		}
		errs = append(errs, fmt.Errorf("node %s at %s: %w", node.ID, node.Addr, err))
	}
	return nil, errors.Join(errs...)
}

// Meet returns an error if a node that wants to join does not answer at the address that it has given: it could send
// to the others, and would hear nothing.
func Meet(ctx context.Context, d Dialer, m Member) error {
	in, err := ask(ctx, d, Peer{ID: m.ID, Addr: m.Address}, pathCluster, struct{}{})
	if err != nil {
		return fmt.Errorf("node %s is unreachable at its advertised peer address %s: %w", m.ID, m.Address, err)
	}
	if in.ID != m.ID || in.Incarnation != m.Incarnation {
		return Refuse("node %s advertises peer address %s, but a different node responds there: set --peer ADDR to an address where the other nodes can reach it", m.ID, m.Address)
	}
	return nil
}

// search looks once for a cluster that has formed.
func (f *Formation) search(ctx context.Context) error {
	nodes := f.cfg.Initial
	if f.cfg.Find != nil {
		found, err := f.cfg.Find(ctx)
		if err != nil && len(nodes) == 0 {
			return err
		}
		nodes = append(found, nodes...)
	}
	c, err := LookUp(ctx, f.dialer, nodes, 0)
	if err == nil {
		f.agreement.mu.Lock()
		defer f.agreement.mu.Unlock()
		f.agreement.end(c, nil)
	}
	return err
}

// enter makes this node a member. It takes over what is fixed for the cluster before it has the
// cluster's file, so that a start after a crash asks for the same.
func (f *Formation) enter(ctx context.Context, c *Cluster) (*Cluster, error) {
	if err := c.knownTo(f.cfg.Newest); err != nil {
		return nil, err
	}
	f.dir.id.Shards = c.Shards
	if err := f.dir.saveIdentity(); err != nil {
		return nil, err
	}
	self := f.Self()
	err := f.insist(ctx, "the node has not joined cluster "+c.ID, func() (err error) {
		next, err := Ask(ctx, f.dialer, c.Peers(f.cfg.Initial), Change{Op: Join, Node: self.ID, Member: self})
		if err == nil {
			c = next
		}
		return err
	})
	if err == nil {
		f.agreement.follow(c)
	}
	return c, err
}

// insist repeats an attempt until it succeeds, is refused, or ctx ends.
func (f *Formation) insist(ctx context.Context, what string, attempt func() error) error {
	pause := time.NewTicker(helloPause)
	defer pause.Stop()
	said := time.Now()
	for {
		err := attempt()
		var refused *RefusedError
		if err == nil || errors.As(err, &refused) {
			return err
		}
		if time.Since(said) >= progressEvery {
			said = time.Now()
			f.log.Info(what+" yet", "error", err)
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w: %w", what, context.Cause(ctx), err)
		}
	}
}
