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
	// readyRetryInterval is the time between a new leader's attempts to become ready.
	readyRetryInterval = 20 * time.Millisecond
	// notReadyWarnAfter is how long a new leader may be not ready before it logs the reason.
	notReadyWarnAfter = time.Second
)

// leadership tracks the terms in which a replica is the leader. It reads Raft's leadership notifications
// immediately, so that Raft never blocks on them, and passes only the latest term on to forEachTerm. Every
// notification cancels the previous term, so losing and regaining leadership is never mistaken for one
// uninterrupted term.
type leadership struct {
	readyTerm atomic.Uint64 // The term in which the replica is the ready leader, or 0.

	mu                 sync.Mutex
	endTerm            context.CancelFunc   // Cancels the current term. It is nil unless the replica leads.
	pendingTermContext chan context.Context // Holds the latest term until forEachTerm takes it.
}

func newLeadership() *leadership {
	return &leadership{pendingTermContext: make(chan context.Context, 1)}
}

// watchNotifications processes Raft's leadership notifications until ctx ends.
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

// setLeading records that the replica has won an election or lost leadership.
func (l *leadership) setLeading(won bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setLeadingLocked(won)
}

// restartLeaderDuties makes a ready leader run its leader duties again from the start, in the same Raft term. A
// restore needs this because it replaces the state.
func (l *leadership) restartLeaderDuties() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.readyTerm.Load() != 0 {
		l.setLeadingLocked(true)
	}
}

// setLeadingLocked cancels the current term, and starts another if won is true. The caller must hold l.mu.
func (l *leadership) setLeadingLocked(won bool) {
	l.readyTerm.Store(0)
	if l.endTerm != nil {
		l.endTerm()
		l.endTerm = nil
	}
	select {
	case <-l.pendingTermContext: // Drop a term that ended before forEachTerm took it.
	default:
	}
	if won {
		var term context.Context
		term, l.endTerm = context.WithCancel(context.Background())
		l.pendingTermContext <- term
	}
}

// setReady marks the replica as the ready leader of term. The argument ctx is the context of that term. setReady
// returns false if the term has already ended.
func (l *leadership) setReady(ctx context.Context, term uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	l.readyTerm.Store(term)
	return true
}

// forEachTerm calls lead for each term that the replica wins, one at a time, until ctx ends. The context that lead
// receives is canceled when the term ends.
func (l *leadership) forEachTerm(ctx context.Context, lead func(term context.Context)) {
	for {
		select {
		case term := <-l.pendingTermContext:
			lead(term)
		case <-ctx.Done():
			return
		}
	}
}

// leadTerm performs the leader's duties until the term ends. It applies the entries of earlier terms, initializes
// log time, starts to accept proposals, and then runs the placer and the stock management. The watchdog runs from
// the start, because a leader that is stuck in a leadership transfer never becomes ready.
func (r *replica) leadTerm(ctx context.Context) {
	term := r.group.Term()
	start := time.Now()
	r.log.Info("won the election; applying earlier log entries", "term", term)
	defer r.log.Info("no longer the leader", "term", term)
	r.proposer.StopLeading(r.notReadyReason())
	defer r.proposer.StopLeading(shardrpc.ReasonNotLeader)
	ctx, end := context.WithCancel(ctx)
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() {
		defer end() // The watchdog also returns when it stops the node.
		r.group.RunWatchdog(ctx, r.fetchAppliedIndex)
	})
	if !r.prepareToLead(ctx, term) {
		return
	}
	r.log.Info("leader", "term", term, "ready_after", time.Since(start))
	r.env.onLeaderReady(r.shard, term)
	background.Go(func() { newPlacer(r, term).run(ctx) })
	r.frontend.Run(ctx) // This blocks until the term ends.
}

// fetchAppliedIndex implements raftgroup.AppliedIndexFunc.
func (r *replica) fetchAppliedIndex(ctx context.Context, node shardrpc.NodeID) uint64 {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for _, status := range r.env.fetchStatuses(ctx, []shardrpc.NodeID{node}) {
		for _, s := range status.Shards {
			if s.Shard == r.shard {
				return s.AppliedIndex
			}
		}
	}
	return 0
}

// prepareToLead retries tryPrepareToLead until the replica is ready to serve as the leader. It returns false if the
// term ends first.
func (r *replica) prepareToLead(ctx context.Context, term uint64) bool {
	nextWarning := time.Now().Add(notReadyWarnAfter)
	var err error
	for {
		// Each attempt appends a log entry, and a closed shard cannot compact its log.
		if isStillClosed := errors.Is(err, errRestoring) && r.fsm.IsRestoring(); !isStillClosed {
			err = r.tryPrepareToLead(ctx, term)
		}
		if err == nil {
			return r.leadership.setReady(ctx, term)
		}
		if now := time.Now(); now.After(nextWarning) {
			r.log.Warn("elected leader but not ready; the shard is unavailable", "term", term, "why", err)
			nextWarning = now.Add(10 * notReadyWarnAfter)
			if errors.Is(err, errLogTimeUnknown) {
				_ = r.handOverLeadership(ctx, func() {}) // Another replica may be able to reach more nodes.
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

// errRestoring means that the shard is closed until a restore completes.
var errRestoring = errors.New("a restore is in progress or was interrupted (if it was interrupted, run it again)")

// notReadyReason returns the reason to give to clients while the leader is not ready.
func (r *replica) notReadyReason() shardrpc.Reason {
	if r.fsm.IsRestoring() {
		return shardrpc.ReasonRestoring
	}
	return shardrpc.ReasonNotReady
}

// tryPrepareToLead waits until all committed entries are applied, initializes log time and starts the proposer. It
// fails if term is no longer current or a restore has closed the shard.
func (r *replica) tryPrepareToLead(ctx context.Context, term uint64) error {
	if err := r.group.Barrier(ctx); err != nil {
		return err
	}
	if currentTerm := r.group.Term(); currentTerm != term || ctx.Err() != nil {
		return fmt.Errorf("the term has advanced to %d", currentTerm)
	}
	if err := r.logTime.initForLeader(ctx, r.Voters()); err != nil {
		return err
	}
	if reason := r.notReadyReason(); reason == shardrpc.ReasonRestoring {
		r.proposer.StopLeading(reason)
		return errRestoring
	}
	return r.proposer.StartLeading(term)
}
