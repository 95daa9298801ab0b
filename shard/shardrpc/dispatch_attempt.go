package shardrpc

import (
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
)

// maxAttemptMargin limits how much earlier than its proposal an attempt ends.
const maxAttemptMargin = 50 * time.Millisecond

// attempt is the step in which a node has the commands of a proposal. They leave it one by one.
type attempt struct {
	pending pendingProposal
	node    NodeID
	sent    Proposal
	stepID  uint64

	hasLeft   []atomic.Bool // The goroutine that sets a command's flag is responsible for that command.
	remaining atomic.Int32  // the commands that have not left
	applied   atomic.Int32  // the commands that have left with their results
}

// sendTo starts an attempt at a node.
func (f pendingProposal) sendTo(id NodeID, node Node, now time.Time) {
	a := &attempt{pending: f, node: id, sent: *f.p, hasLeft: make([]atomic.Bool, len(f.p.Commands))}
	a.remaining.Store(int32(len(f.p.Commands)))
	if !f.d.beginStep(a, f.deadline, &a.stepID) {
		f.giveUp(ReasonStopping)
		return
	}
	a.sent.Deadline = attemptDeadline(now, f.deadline)
	a.sent.Done = a.handleResponse
	if a.sent.Span != nil {
		a.sent.traceAttempt(id)
	}
	node.Propose(&a.sent)
}

// attemptDeadline returns the deadline of an attempt, which is slightly before the proposal's deadline. The margin
// lets a node that has not applied the command report that in time. Otherwise the outcome would be unknown.
func attemptDeadline(now, deadline time.Time) time.Time {
	const marginDivisor = 8
	return deadline.Add(-min(deadline.Sub(now)/marginDivisor, maxAttemptMargin))
}

// handleResponse processes the response to one command. A response that comes after the deadline, or that a faulty node
// repeats, is still counted in the metrics, and updates the directory.
func (a *attempt) handleResponse(index int, r Response) {
	d, shard := a.pending.d, a.pending.p.Shard
	if r.Reason != ReasonStockUnreachable && r.Reason != ReasonHomeShardChanged {
		r.Shard = shard
	}
	isAwaited := !a.hasLeft[index].Swap(true)
	if isAwaited && r.Outcome == Applied {
		a.finishApplied(index, r)
		return
	}
	d.attemptCounters.count(r, 1)
	d.updateDirectory(shard, a.node, r)
	if isAwaited {
		a.countDown()
		a.pending.only(index).handleFailure(r)
	}
}

// finishApplied passes on a command's result. The work that the commands can share is done for the first or the last one.
func (a *attempt) finishApplied(index int, r Response) {
	if a.applied.Add(1) == 1 {
		a.pending.d.updateDirectory(a.pending.p.Shard, a.node, r)
	}
	a.countDown()
	a.pending.p.Done(index, r)
}

// countDown records that a command has left. After the last one, it ends the step and counts the applied commands.
func (a *attempt) countDown() {
	if a.remaining.Add(-1) > 0 {
		return
	}
	d := a.pending.d
	d.endStep(a.stepID)
	applied := int(a.applied.Load())
	d.countInFlight(-applied)
	d.attemptCounters.count(Response{Outcome: Applied}, applied)
	d.proposalCounters.count(Response{Outcome: Applied}, applied)
}

// abort implements step. The node may still apply the commands that have no response.
func (a *attempt) abort(reason Reason) {
	for i := range a.hasLeft {
		if !a.hasLeft[i].Swap(true) {
			a.countDown()
			a.pending.finish(i, Response{Outcome: Unknown, Reason: reason, Shard: a.pending.p.Shard})
		}
	}
}

// traceAttempt creates a child span for an attempt at node, and wraps p.Done to end that span with the last response. The span
// names the first failure.
func (p *Proposal) traceAttempt(node NodeID) {
	span, done := p.Span.StartChild("propose"), p.Done
	span.SetString("stockade.node", string(node))
	span.SetInt("stockade.shard", int64(p.Shard))
	var (
		firstFailure sync.Once
		responses    atomic.Int32
	)
	p.Span = span
	p.Done = func(index int, r Response) {
		if r.Outcome != Applied {
			firstFailure.Do(func() { span.SetString("stockade.outcome", r.Outcome.String()+": "+r.Reason.String()) })
		}
		if int(responses.Add(1)) == len(p.Commands) {
			span.End()
		}
		done(index, r)
	}
}

// updateDirectory records what the response r from node from reveals about the shard's leader and availability.
func (d *Dispatcher) updateDirectory(shard allocator.ShardID, from NodeID, r Response) {
	if r.Outcome == Applied {
		d.dir.RecordSuccess(shard)
		return
	}
	if isRejectionByLeader(r) {
		d.dir.queues[shard].recordServed()
	}
	switch r.Reason {
	case ReasonNotLeader:
		d.dir.ForgetLeader(shard, from)
		if r.Leader != from {
			d.dir.LearnLeader(shard, r.Leader)
		}
	case ReasonNoReplica, ReasonStopping, ReasonLeadershipLost, ReasonStoreError, ReasonUnreachable:
		d.dir.ForgetLeader(shard, from)
	case ReasonDeadline:
		d.dir.RecordFailure(shard, r.Reason, r.UnavailableSince)
	default: // The other reasons say nothing about the leader.
	}
}

// isRejectionByLeader reports whether r is a final rejection that shows that waiting for a leader is over.
func isRejectionByLeader(r Response) bool {
	if r.Outcome != NotApplied || r.Reason == ReasonDeadline || r.Reason == ReasonInvalid { // These need no leader.
		return false
	}
	next := actionAfterNotApplied(r)
	return next == actionFinish || next == actionRedirect
}
