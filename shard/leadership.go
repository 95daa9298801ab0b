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
	// readyRetryInterval is the pause between two attempts to become ready.
	readyRetryInterval = 20 * time.Millisecond
	// notReadyWarnAfter is after how long a leader that is not ready says why.
	notReadyWarnAfter = time.Second
)

// leadership is what a replica knows of the terms in which it leads. Raft's notices are read at
// once, so that Raft never waits for them, and only the newest term is led. Every notice ends the
// term before it, so that "lost and won again" never counts as uninterrupted.
type leadership struct {
	readyTerm atomic.Uint64 // the term in which the replica leads and is ready; 0: none

	mu          sync.Mutex
	endTerm     context.CancelFunc   // of the current term; nil: not elected
	pendingTerm chan context.Context // the newest term, until it is led; capacity 1
}

func newLeadership() *leadership { return &leadership{pendingTerm: make(chan context.Context, 1)} }

// watchNotifications takes Raft's notices until ctx ends.
func (l *leadership) watchNotifications(ctx context.Context, notifications <-chan bool) {
	for {
		select {
		case won := <-notifications:
			l.setLeading(won)
		case <-ctx.Done():
			l.setLeading(false)
			return
		}
	}
}

// setLeading notes that an election was won, or the leadership lost.
func (l *leadership) setLeading(won bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setLeadingLocked(won)
}

// restartTerm runs lead again in the same term, because a restore has replaced the state.
func (l *leadership) restartTerm() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.readyTerm.Load() != 0 {
		l.setLeadingLocked(true)
	}
}

// setLeadingLocked is change; l.mu is held.
func (l *leadership) setLeadingLocked(won bool) {
	l.readyTerm.Store(0)
	if l.endTerm != nil {
		l.endTerm()
		l.endTerm = nil
	}
	select {
	case <-l.pendingTerm: // over before it was led
	default:
	}
	if won {
		var term context.Context
		term, l.endTerm = context.WithCancel(context.Background())
		l.pendingTerm <- term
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
	l.readyTerm.Store(term)
	return true
}

// forEachTerm calls lead for one term after the other until ctx ends. The context that lead gets ends
// with the term.
func (l *leadership) forEachTerm(ctx context.Context, lead func(term context.Context)) {
	for {
		select {
		case term := <-l.pendingTerm:
			lead(term)
		case <-ctx.Done():
			return
		}
	}
}

// leadTerm makes use of a term until it ends: it applies what came before, sets the clock, lets
// proposals in, and looks after the stock. The group is watched from the beginning, because a
// leader that hangs in a transfer never becomes ready.
func (r *replica) leadTerm(ctx context.Context) {
	term := r.group.Raft.CurrentTerm()
	began := time.Now()
	r.log.Info("won the election; applying earlier log entries", "term", term)
	defer r.log.Info("no longer the leader", "term", term)
	r.proposer.Stop(r.notReadyReason())
	defer r.proposer.Stop(shardrpc.ReasonNotLeader)
	ctx, end := context.WithCancel(ctx)
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() {
		defer end() // also when it ends the node
		r.group.Watch(ctx)
	})
	if !r.prepareToLead(ctx, term) {
		return
	}
	r.log.Info("leader", "term", term, "ready_after", time.Since(began))
	r.env.onLeaderReady(r.shard, term)
	background.Go(func() { newPlacer(r, term).run(ctx) })
	r.stock.Run(ctx) // until the term ends
}

// prepareToLead makes the replica ready to lead in term. False: the term has ended.
func (r *replica) prepareToLead(ctx context.Context, term uint64) bool {
	nextWarning := time.Now().Add(notReadyWarnAfter)
	for {
		err := r.tryPrepareToLead(ctx, term)
		if err == nil {
			return r.leadership.setReady(ctx, term)
		}
		if now := time.Now(); now.After(nextWarning) {
			r.log.Warn("elected leader but not ready; the shard is unavailable", "term", term, "why", err)
			nextWarning = now.Add(10 * notReadyWarnAfter)
			if errors.Is(err, errLogTimeUnknown) {
				_ = r.group.HandOver(ctx, "") // another replica may reach the nodes that this one can't ask
			}
		}
		timer := time.NewTimer(readyRetryInterval)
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

// notReadyReason is why a leader does not serve yet.
func (r *replica) notReadyReason() shardrpc.Reason {
	if r.fsm.Restoring() {
		return shardrpc.ReasonRestoring
	}
	return shardrpc.ReasonNotReady
}

func (r *replica) tryPrepareToLead(ctx context.Context, term uint64) error {
	if err := r.group.Barrier(ctx); err != nil {
		return err
	}
	if currentTerm := r.group.Raft.CurrentTerm(); currentTerm != term || ctx.Err() != nil {
		return fmt.Errorf("the term has advanced to %d", currentTerm)
	}
	if err := r.logTime.initForLeader(ctx, r.Voters()); err != nil {
		return err
	}
	if reason := r.notReadyReason(); reason == shardrpc.ReasonRestoring {
		r.proposer.Stop(reason)
		return errRestoring
	}
	return r.proposer.Start(term)
}
