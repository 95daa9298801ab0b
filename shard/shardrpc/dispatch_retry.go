package shardrpc

import (
	"sync/atomic"
	"time"

	"stockade/allocator"
)

// This file decides what happens to a command after a failed attempt. Each proposal here is a group of one.

const (
	// stockRetryPause is the pause before new demand asks again for the units of a shard that is down.
	stockRetryPause = 250 * time.Millisecond

	// lastStockRetryLead is how long before its deadline such demand asks for the last time. It covers both margins and
	// the rounding of the wire format, so that an attempt that has waited until its own deadline is not repeated.
	lastStockRetryLead = 2*maxAttemptMargin + 5*time.Millisecond
)

// handleFailure retries, redirects or finishes a command whose attempt has the response r.
func (f pendingProposal) handleFailure(r Response) {
	if r.Outcome != NotApplied {
		f.maybeApplied, f.unknownOutcomeReason = true, r.Reason
	}
	f.lastReason, f.unavailableSince = r.Reason, r.UnavailableSince
	if f.mustAwaitStock(r) {
		f.retryAfterPause()
		return
	}
	switch nextAction(r, f.p.NotIdempotent) {
	case actionFinish:
		f.finishAll(r)
	case actionRedirect:
		f.redirect(r.Shard)
	case actionFollowHint:
		f.followHint()
	case actionWait:
		f.waitForLeader()
	}
}

// retryAction is what the dispatcher does after a failed attempt.
type retryAction uint8

const (
	actionFinish     retryAction = iota // return the failure
	actionRedirect                      // start again at another shard
	actionFollowHint                    // retry immediately at the hinted leader
	actionWait                          // wait in the shard's leaderQueue
)

// nextAction decides whether and how to retry after the failure r, unless mustAwaitStock applies.
func nextAction(r Response, noRetry bool) retryAction {
	switch {
	case r.Outcome == NotApplied:
		return actionAfterNotApplied(r)
	case noRetry:
		return actionFinish
	}
	return actionWait
}

// actionAfterNotApplied chooses a retry if the reason may be transient or specific to one node.
func actionAfterNotApplied(r Response) retryAction {
	switch r.Reason {
	case ReasonNotLeader:
		if r.Leader != "" {
			return actionFollowHint
		}
		return actionWait
	case ReasonNotReady, ReasonNoReplica, ReasonStopping, ReasonLeadershipLost, ReasonStoreError, ReasonUnreachable:
		return actionWait
	case ReasonHomeShardChanged:
		return actionRedirect
	default: // none, overloaded, deadline, invalid, stock unreachable, restoring, memory full, withdrawn
		return actionFinish
	}
}

// mustAwaitStock reports whether r is a leader's early rejection of new demand that has to wait for a shard that is
// down. The leader decides from the time that is left, and knows neither the original timeout nor the earlier attempts.
func (f pendingProposal) mustAwaitStock(r Response) bool {
	if r.Reason != ReasonStockUnreachable || f.p.Class() != allocator.ClassDemand {
		return false
	}
	left := time.Until(f.deadline)
	mayBeEarly := !IsLongTimeout(left - 2*maxAttemptMargin) // The dispatcher and the connection each take a margin.
	return mayBeEarly && left > lastStockRetryLead && !f.failsIfShardDown()
}

// retryAfterPause starts another attempt after stockRetryPause, or earlier if the deadline is near.
func (f pendingProposal) retryAfterPause() {
	f.lastReason, f.unavailableSince = ReasonNone, time.Time{} // They concern another shard, and must not explain a later failure.
	if w, ok := f.beginWait(); ok {
		time.AfterFunc(min(stockRetryPause, time.Until(f.deadline)-lastStockRetryLead), w.resume)
	}
}

// failsIfShardDown reports whether the proposal ends at once if it needs a shard that is down. A pull does, because its
// requests can get their units elsewhere.
func (f pendingProposal) failsIfShardDown() bool {
	isPull := len(f.p.WaitingRequests) > 0
	return (f.mayFailEarly || isPull) && !f.maybeApplied
}

// redirect starts again at the shard that handles the command since the cluster was split.
func (f pendingProposal) redirect(to allocator.ShardID) {
	next := *f.p
	next.RedirectedFromShard0 = f.p.Shard == 0
	next.Shard = to
	f.p = &next
	f.followedHint, f.lastReason, f.unavailableSince = false, ReasonNone, time.Time{}
	f.start(time.Now())
}

// followHint retries immediately at the hinted leader. After a second hint in a row it waits instead, because
// two nodes may name each other as the leader.
func (f pendingProposal) followHint() {
	f.followedHint = !f.followedHint
	if f.followedHint {
		f.startAttempt(time.Now())
	} else {
		f.waitForLeader()
	}
}

// waitForLeader records the last failure in the directory, and adds the command to its shard's queue, unless the
// command does not wait for a shard that is down.
func (f pendingProposal) waitForLeader() {
	f.d.dir.RecordFailure(f.p.Shard, f.lastReason, f.unavailableSince)
	lane := laneDemand
	if f.p.Class().IsUrgent() {
		lane = laneUrgent
	}
	w, ok := f.beginWait()
	if ok && !f.d.dir.queues[f.p.Shard].add(w, lane, f.failsIfShardDown()) && f.d.endStep(w.stepID) {
		f.giveUp(ReasonDeadline)
	}
}

// retryWait is the step between two attempts.
type retryWait struct {
	pending   pendingProposal
	stepID    uint64
	isAborted atomic.Bool
}

// beginWait returns a wait that the caller must resume. If the dispatcher is closed, it finishes the command and returns false.
func (f pendingProposal) beginWait() (*retryWait, bool) {
	w := &retryWait{pending: f}
	if !f.d.beginStep(w, f.deadline, &w.stepID) {
		f.giveUp(ReasonStopping)
		return nil, false
	}
	return w, true
}

// hasEnded implements waiter.
func (w *retryWait) hasEnded() bool { return w.isAborted.Load() || w.pending.shouldAbandon() }

// resume implements waiter.
func (w *retryWait) resume() {
	if w.pending.d.endStep(w.stepID) {
		w.pending.startAttempt(time.Now())
	}
}

// abort implements step.
func (w *retryWait) abort(reason Reason) {
	w.isAborted.Store(true)
	w.pending.giveUp(reason)
}
