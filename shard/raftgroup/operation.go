package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"stockade/raftfsm"
)

// Raft may never complete an operation that is in flight when it shuts down. Raft's futures therefore stay in this
// package, and every caller waits in Group.waitFor. The exception is the proposer, which completes its own items when it
// is closed.

// raftEnqueueTimeout limits how long Raft's main loop may take to accept a request. It allows for one slow write.
const raftEnqueueTimeout = time.Second

// operation is a call to Raft whose result any number of callers can wait for.
type operation struct {
	done chan struct{}
	err  error // Set before done is closed.
}

func newOperation() *operation { return &operation{done: make(chan struct{})} }

func (o *operation) complete(err error) {
	o.err = err
	close(o.done)
}

// waitFor returns the result of an operation. It stops waiting when ctx ends or the group begins to shut down, and the
// outcome is then unknown.
func (g *Group) waitFor(ctx context.Context, o *operation) error {
	select {
	case <-o.done:
		return o.err
	case <-g.ctx.Done():
		return raft.ErrRaftShutdown
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// await runs a blocking call to Raft as an operation, and waits for it. It does not start the call if ctx has ended.
func (g *Group) await(ctx context.Context, call func() error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	o := newOperation()
	go func() { o.complete(call()) }() // Unless Raft shuts down, the call returns at the latest when the term ends.
	return g.waitFor(ctx, o)
}

// Append implements raftfsm.Appender. It blocks for at most raftEnqueueTimeout.
func (g *Group) Append(entry []byte) raftfsm.PendingEntry {
	future := g.raft.Apply(entry, raftEnqueueTimeout)
	return func(ctx context.Context) (any, error) {
		if err := g.await(ctx, future.Error); err != nil {
			return nil, err
		}
		return future.Response(), nil
	}
}

// NewProposer returns a proposer that appends to the group's log. It sets cfg.Raft and cfg.FSM itself.
func (g *Group) NewProposer(cfg raftfsm.ProposerConfig) (*raftfsm.Proposer, error) {
	cfg.Raft = g.raft
	cfg.FSM = g.fsm
	return raftfsm.NewProposer(cfg)
}

// TakeSnapshot writes a snapshot regardless of the snapshot policy, and waits until it is durable.
func (g *Group) TakeSnapshot(ctx context.Context) error {
	return g.await(ctx, func() error { return g.raft.Snapshot().Error() })
}
