package shard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"stockade/shard/shardrpc"
)

const (
	// readyRetry is the pause between two attempts to become ready.
	readyRetry = 20 * time.Millisecond
	// readyPatience is after how long a leader that is not ready says why.
	readyPatience = time.Second
)

// leadership is what a replica knows of the terms in which it leads. Raft's notices are read at
// once, so that Raft never waits for them, and only the newest term is led. Every notice ends the
// term before it, so that "lost and won again" never counts as uninterrupted.
type leadership struct {
	ready atomic.Uint64 // the term in which the replica leads and is ready; 0: none

	mu  sync.Mutex
	end context.CancelFunc   // of the current term; nil: not elected
	won chan context.Context // the newest term, until it is led; capacity 1
}

func newLeadership() *leadership { return &leadership{won: make(chan context.Context, 1)} }

// watch takes Raft's notices until ctx ends.
func (l *leadership) watch(ctx context.Context, notices <-chan bool) {
	for {
		select {
		case won := <-notices:
			l.change(won)
		case <-ctx.Done():
			l.change(false)
			return
		}
	}
}

// change notes that an election was won, or the leadership lost.
func (l *leadership) change(won bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changeTo(won)
}

// restart runs lead again in the same term, because a restore has replaced the state.
func (l *leadership) restart() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ready.Load() != 0 {
		l.changeTo(true)
	}
}

// changeTo is change; l.mu is held.
func (l *leadership) changeTo(won bool) {
	l.ready.Store(0)
	if l.end != nil {
		l.end()
		l.end = nil
	}
	select {
	case <-l.won: // over before it was led
	default:
	}
	if won {
		var term context.Context
		term, l.end = context.WithCancel(context.Background())
		l.won <- term
	}
}

// setReady says that the replica is ready to lead in a term, whose context this is; false: the
// term has ended.
func (l *leadership) setReady(ctx context.Context, term uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	l.ready.Store(term)
	return true
}

// each calls lead for one term after the other until ctx ends. The context that lead gets ends
// with the term.
func (l *leadership) each(ctx context.Context, lead func(term context.Context)) {
	for {
		select {
		case term := <-l.won:
			lead(term)
		case <-ctx.Done():
			return
		}
	}
}

// lead makes use of a term until it ends: it applies what came before, sets the clock, lets
// proposals in, and looks after the stock. The group is watched from the beginning, because a
// leader that hangs in a transfer never becomes ready.
func (r *replica) lead(ctx context.Context) {
	term := r.group.Raft.CurrentTerm()
	began := time.Now()
	r.log.Info("won the election; applying earlier log entries", "term", term)
	defer r.log.Info("no longer the leader", "term", term)
	r.proposer.Stop(r.notReady())
	defer r.proposer.Stop(shardrpc.ReasonNotLeader)
	ctx, end := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	watch.Go(func() {
		defer end() // also when it ends the node
		r.group.Watch(ctx)
	})
	if !r.prepare(ctx, term) {
		return
	}
	r.log.Info("leader", "term", term, "ready_after", time.Since(began))
	r.env.led(r.shard, term)
	watch.Go(func() { newPlacer(r, term).run(ctx) })
	r.stock.Run(ctx) // until the term ends
}

// prepare makes the replica ready to lead in term. False: the term has ended.
func (r *replica) prepare(ctx context.Context, term uint64) bool {
	complain := time.Now().Add(readyPatience)
	for {
		err := r.tryPrepare(ctx, term)
		if err == nil {
			return r.leadership.setReady(ctx, term)
		}
		if now := time.Now(); now.After(complain) {
			r.log.Warn("elected leader but not ready; the shard is unavailable", "term", term, "why", err)
			complain = now.Add(10 * readyPatience)
			if errors.Is(err, errNoTime) {
				_ = r.group.HandOver(ctx, "") // another replica may reach the nodes that this one can't ask
			}
		}
		timer := time.NewTimer(readyRetry)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return false
		}
	}
}

// errRestoring: the shard is closed until a restore is complete.
var errRestoring = errors.New("a restore is in progress or was interrupted (if it was interrupted, run it again)")

// notReady is why a leader does not serve yet.
func (r *replica) notReady() shardrpc.Reason {
	if r.fsm.Restoring() {
		return shardrpc.ReasonRestoring
	}
	return shardrpc.ReasonNotReady
}

func (r *replica) tryPrepare(ctx context.Context, term uint64) error {
	if err := r.group.Barrier(ctx); err != nil {
		return err
	}
	if now := r.group.Raft.CurrentTerm(); now != term || ctx.Err() != nil {
		return fmt.Errorf("the term has advanced to %d", now)
	}
	if err := r.time.set(ctx, r.Voters()); err != nil {
		return err
	}
	if why := r.notReady(); why == shardrpc.ReasonRestoring {
		r.proposer.Stop(why)
		return errRestoring
	}
	return r.proposer.Start(term)
}
