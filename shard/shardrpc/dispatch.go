package shardrpc

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/deadlines"
	"stockade/internal/overload"
)

const (
	// DefaultTimeout is the timeout of a proposal that has no deadline.
	DefaultTimeout = 2 * time.Second

	// maxAttemptMargin limits how much earlier than its proposal an attempt ends.
	maxAttemptMargin = 50 * time.Millisecond

	// stockRetryPause is the pause before new demand asks again for the units of a shard that is down.
	stockRetryPause = 250 * time.Millisecond

	// lastStockRetryLead is how long before its deadline such demand asks for the last time. It covers both margins and
	// the rounding of the wire format, so that an attempt that has waited until its own deadline is not repeated.
	lastStockRetryLead = 2*maxAttemptMargin + 5*time.Millisecond
)

// DispatcherConfig configures a Dispatcher.
type DispatcherConfig struct {
	Directory *Directory
	Metrics   *Metrics // may be nil
	// MaxInFlight limits the number of proposals in flight. If it is 0, the limit is DefaultMaxInFlight.
	MaxInFlight int
}

// Dispatcher sends commands and reads to the leader of their shard. It follows leader hints, waits during
// elections, and retries until the deadline.
//
// The response to an attempt determines what happens next:
//   - Applied: the result is returned.
//   - A rejection that another node would repeat, such as overload or an invalid command: it is returned immediately.
//   - ReasonStockUnreachable: it is returned too, unless the leader should have waited (see mustAwaitStock).
//   - ReasonHomeShardChanged: the proposal is redirected to the shard that handles it since a split.
//   - Unknown: the same command is sent again, which is safe unless it is marked NotIdempotent. After one unknown
//     outcome, the proposal cannot end as NotApplied, whatever later attempts return.
//   - A transient failure: the command waits in the shard's leaderQueue for another attempt. If the deadline passes, or
//     the queue rejects the command, the response has the last reason and the start of the outage.
//
// A proposal has no goroutine of its own. It advances in callbacks from nodes and queues. All methods are safe for
// concurrent use.
type Dispatcher struct {
	dir              *Directory
	maxInFlight      int
	metrics          *Metrics
	attemptCounters  *outcomeCounters
	proposalCounters *outcomeCounters
	inFlightGauge    prometheus.Gauge
	awaitedHoles     awaitedHoles

	mu       sync.Mutex
	inFlight *deadlines.Set[*pendingProposal]
	closed   bool
}

// NewDispatcher returns a dispatcher that finds leaders in cfg.Directory.
func NewDispatcher(cfg DispatcherConfig) *Dispatcher {
	m := cfg.Metrics.orUnregistered()
	d := &Dispatcher{
		dir: cfg.Directory, maxInFlight: cfg.MaxInFlight, metrics: m,
		attemptCounters: newOutcomeCounters(m.attempts), proposalCounters: newOutcomeCounters(m.proposals), inFlightGauge: m.inFlight,
	}
	if d.maxInFlight <= 0 {
		d.maxInFlight = DefaultMaxInFlight
	}
	d.inFlight = deadlines.New[*pendingProposal](d.expireOverdue)
	return d
}

// Directory returns the directory of leaders that the dispatcher uses.
func (d *Dispatcher) Directory() *Directory { return d.dir }

// IsShardDown reports whether a shard is down. See Directory.IsDown.
func (d *Dispatcher) IsShardDown(shard allocator.ShardID) bool { return d.dir.IsDown(shard) }

// Close aborts all proposals in flight and rejects later ones with ReasonStopping.
func (d *Dispatcher) Close() {
	d.mu.Lock()
	d.closed = true
	pending := d.inFlight.TakeAll()
	d.mu.Unlock()
	for _, f := range pending {
		f.abort(ReasonStopping)
	}
}

// Propose sends a command to the leader of its shard, and does not block. It calls p.Done exactly once, no later
// than the deadline (or a few milliseconds later on a busy machine). A zero deadline means DefaultTimeout. The
// caller must not modify p afterwards.
func (d *Dispatcher) Propose(p *Proposal) {
	now := time.Now()
	f := &pendingProposal{
		d:                    d,
		p:                    p,
		deadline:             p.Deadline,
		maybeApplied:         p.maybeAppliedBeforeRedirect,
		unknownOutcomeReason: p.unknownReasonBeforeRedirect,
	}
	if f.deadline.IsZero() {
		f.deadline = now.Add(DefaultTimeout)
	}
	f.mayFailEarly = p.MayFailEarly(now)
	if reason := d.admit(f, now); reason != ReasonNone {
		d.finish(p, f.finalResponse(Response{Outcome: NotApplied, Reason: reason, Shard: p.Shard}))
		return
	}
	d.inFlightGauge.Inc()
	f.startAttemptAt(now)
}

// admit adds f to the proposals in flight and returns ReasonNone, or returns the reason for rejecting f.
func (d *Dispatcher) admit(f *pendingProposal, now time.Time) Reason {
	switch {
	case int(f.p.Shard) >= d.dir.Shards():
		return ReasonInvalid
	case !f.deadline.After(now):
		return ReasonDeadline
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.closed:
		return ReasonStopping
	case d.inFlight.Len() >= d.maxInFlight && !f.p.NoPull:
		// NoPull proposals are exempt, because they move the units that other proposals wait for.
		d.metrics.overloadRejections.Count(overload.CommandsInFlight, 1)
		return ReasonOverloaded
	}
	f.id = d.inFlight.Add(f.deadline, f)
	return ReasonNone
}

// removeInFlight removes f from the proposals in flight. It returns false if f was already removed.
func (d *Dispatcher) removeInFlight(f *pendingProposal) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, ok := d.inFlight.Take(f.id)
	return ok
}

// expireOverdue aborts the proposals whose deadline has passed.
func (d *Dispatcher) expireOverdue() {
	d.mu.Lock()
	overdue := d.inFlight.TakeOverdue(time.Now())
	d.mu.Unlock()
	for _, f := range overdue {
		f.abort(ReasonDeadline)
	}
}

// finish updates the metrics and calls p.Done. For a failure, it adds the start of the outage if the directory
// knows it. With ReasonStockUnreachable, a start time reported by the home shard takes precedence.
func (d *Dispatcher) finish(p *Proposal, r Response) {
	d.proposalCounters.count(r)
	if r.Outcome != Applied && (r.UnavailableSince.IsZero() || r.Reason != ReasonStockUnreachable) {
		if _, since := d.dir.Outage(r.Shard); !since.IsZero() {
			r.UnavailableSince = since
		}
	}
	p.Done(r)
}

// ProposeAndWait proposes a command and waits for the outcome until ctx ends. If ctx has no deadline, it waits for
// DefaultTimeout. If ctx is canceled, the outcome is Unknown, and the command may still be applied.
func (d *Dispatcher) ProposeAndWait(ctx context.Context, shard allocator.ShardID, command []byte) Response {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(DefaultTimeout)
	}
	response, abandoned := make(chan Response, 1), new(atomic.Bool)
	d.Propose(&Proposal{
		Shard: shard, Command: command, Deadline: deadline, Abandoned: abandoned, Done: func(r Response) { response <- r },
	})
	select {
	case r := <-response:
		return r
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return <-response // The proposal expires now too, and has a more specific reason.
	}
	abandoned.Store(true)
	return Response{Outcome: Unknown, Reason: ReasonDeadline, Shard: shard}
}

// pendingProposal tracks a proposal across all its attempts.
type pendingProposal struct {
	d            *Dispatcher
	p            *Proposal
	deadline     time.Time
	id           uint64
	firstAttempt Proposal // storage for the first attempt, which saves an allocation

	mayFailEarly bool // the result of Proposal.MayFailEarly at the start

	// mu guards the following fields. It is never held while a Node or Done is
	// called.
	mu                   sync.Mutex
	finished             bool     // Done was or will be called
	attemptNumber        int      // number of the last attempt
	currentNode          NodeID   // node that has the current attempt; empty between attempts
	maybeApplied         bool     // Some attempt had an unknown outcome.
	unknownOutcomeReason Reason   // reason of the last unknown outcome
	followedHint         bool     // The last retry followed a leader hint.
	lastResponse         Response // outcome of the last attempt
}

// startAttempt sends the proposal to the presumed leader, or queues it if no leader is known.
func (f *pendingProposal) startAttempt() { f.startAttemptAt(time.Now()) }

// startAttemptAt is like startAttempt, for a caller that has just read the clock.
func (f *pendingProposal) startAttemptAt(now time.Time) {
	if f.shouldAbandon() {
		f.giveUp()
		return
	}
	id, node, ok := f.d.dir.Leader(f.p.Shard)
	if !ok {
		f.retryWithoutLeader()
		return
	}
	f.mu.Lock()
	if f.finished {
		f.mu.Unlock()
		return
	}
	f.attemptNumber++
	f.currentNode = id
	attempt := f.attemptNumber
	f.mu.Unlock()

	p := &f.firstAttempt
	if attempt > 1 { // The first node may still be using f.firstAttempt.
		p = new(Proposal)
	}
	*p = *f.p
	p.Deadline = attemptDeadline(now, f.deadline)
	p.Done = func(r Response) { f.handleResponse(attempt, r) }
	if p.Span != nil {
		p.traceAttempt(id)
	}
	node.Propose(p)
}

// traceAttempt creates a child span for an attempt at node, and wraps p.Done to end that span.
func (p *Proposal) traceAttempt(node NodeID) {
	span, done := p.Span.StartChild("propose"), p.Done
	span.SetString("stockade.node", string(node))
	span.SetInt("stockade.shard", int64(p.Shard))
	p.Span = span
	p.Done = func(r Response) {
		if r.Outcome != Applied {
			span.SetString("stockade.outcome", r.Outcome.String()+": "+r.Reason.String())
		}
		span.End()
		done(r)
	}
}

// shouldAbandon reports whether to stop retrying because the caller has stopped waiting. An unkeyed reservation
// that may have been applied is never abandoned.
func (f *pendingProposal) shouldAbandon() bool {
	if f.p.Abandoned == nil || !f.p.Abandoned.Load() {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.maybeApplied || !f.p.UnkeyedReservation
}

// attemptDeadline returns the deadline of an attempt, which is slightly before the proposal's deadline. The margin
// lets a node that has not applied the command report that in time. Otherwise the outcome would be unknown.
func attemptDeadline(now, deadline time.Time) time.Time {
	const marginDivisor = 8
	return deadline.Add(-min(deadline.Sub(now)/marginDivisor, maxAttemptMargin))
}

// handleResponse processes the response to an attempt. It ignores duplicate responses and responses to earlier
// attempts, which only a faulty node would send.
func (f *pendingProposal) handleResponse(attempt int, r Response) {
	f.d.attemptCounters.count(r)
	if r.Reason != ReasonStockUnreachable && r.Reason != ReasonHomeShardChanged {
		r.Shard = f.p.Shard
	}
	f.mu.Lock()
	from := f.currentNode
	if attempt != f.attemptNumber || from == "" {
		f.mu.Unlock()
		return
	}
	f.currentNode = ""
	if r.Outcome != Applied && r.Outcome != NotApplied {
		f.maybeApplied, f.unknownOutcomeReason = true, r.Reason
	}
	f.lastResponse = r
	f.mu.Unlock()

	f.d.updateDirectory(f.p.Shard, from, r)
	if isRejectionByLeader(r) {
		f.d.dir.queues[f.p.Shard].recordServed()
	}
	if f.mustAwaitStock(r) {
		f.retryAfterPause()
		return
	}
	switch next := nextAction(r, f.p.NotIdempotent); next {
	case actionComplete:
		f.complete(r)
	case actionFollowHint:
		f.followHint(r)
	case actionWait:
		f.waitForLeader(r)
	}
}

// mustAwaitStock reports whether r is a leader's early rejection of new demand that has to wait for a shard that is
// down. The leader decides from the time that is left, and knows neither the original timeout nor the earlier attempts.
func (f *pendingProposal) mustAwaitStock(r Response) bool {
	if r.Reason != ReasonStockUnreachable || allocator.CommandClass(f.p.Command) != allocator.ClassDemand {
		return false
	}
	left := time.Until(f.deadline)
	mayBeEarly := !IsLongTimeout(left - 2*maxAttemptMargin) // The dispatcher and the connection each take a margin.
	return mayBeEarly && left > lastStockRetryLead && !f.failsIfShardDown()
}

// retryAfterPause starts another attempt after stockRetryPause, or earlier if the deadline is near.
func (f *pendingProposal) retryAfterPause() {
	f.mu.Lock()
	f.lastResponse = Response{} // It concerns another shard, and must not explain a later failure of this one.
	f.mu.Unlock()
	time.AfterFunc(min(stockRetryPause, time.Until(f.deadline)-lastStockRetryLead), f.resume)
}

// failsIfShardDown reports whether the proposal ends at once if it needs a shard that is down. A pull does, because its
// requests can get their units elsewhere.
func (f *pendingProposal) failsIfShardDown() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	isPull := len(f.p.WaitingRequests) > 0
	return (f.mayFailEarly || isPull) && !f.maybeApplied
}

// followHint retries immediately at the hinted leader. After a second hint in a row it waits instead, because
// two nodes may name each other as the leader.
func (f *pendingProposal) followHint(r Response) {
	f.mu.Lock()
	again := f.followedHint
	f.followedHint = !again
	f.mu.Unlock()
	if again {
		f.waitForLeader(r)
		return
	}
	f.startAttempt()
}

// retryWithoutLeader queues the proposal because no leader is known. It keeps the reason of an earlier attempt, which
// is more informative.
func (f *pendingProposal) retryWithoutLeader() {
	f.mu.Lock()
	if f.lastResponse.Reason == ReasonNone {
		f.lastResponse.Reason = ReasonNotLeader
	}
	last := f.lastResponse
	f.mu.Unlock()
	f.waitForLeader(last)
}

// waitForLeader records the failure r in the directory, and adds the proposal to its shard's queue, unless the
// proposal does not wait for a shard that is down.
func (f *pendingProposal) waitForLeader(r Response) {
	f.d.dir.RecordFailure(f.p.Shard, r.Reason, r.UnavailableSince)
	lane := laneDemand
	if allocator.CommandClass(f.p.Command).IsUrgent() {
		lane = laneUrgent
	}
	if !f.d.dir.queues[f.p.Shard].add(f, lane, f.failsIfShardDown()) {
		f.giveUp()
	}
}

// hasEnded implements waiter.
func (f *pendingProposal) hasEnded() bool { return f.isFinished() || f.shouldAbandon() }

// resume implements waiter.
func (f *pendingProposal) resume() {
	if !f.isFinished() {
		f.startAttempt()
	}
}

func (f *pendingProposal) isFinished() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.finished
}

// giveUp finishes the proposal with the response that it would get at its deadline.
func (f *pendingProposal) giveUp() {
	if f.d.removeInFlight(f) {
		f.abort(ReasonDeadline)
	}
}

// complete finishes the proposal with the response r, or redirects it if r has ReasonHomeShardChanged.
func (f *pendingProposal) complete(r Response) {
	if !f.d.removeInFlight(f) {
		return
	}
	f.mu.Lock()
	f.finished = true
	f.mu.Unlock()
	f.d.inFlightGauge.Dec()
	if r.Outcome == NotApplied && r.Reason == ReasonHomeShardChanged {
		f.redirect(r.Shard)
		return
	}
	f.d.finish(f.p, f.finalResponse(r))
}

// finalResponse returns the response for a proposal that ends with r. If any attempt may have been applied, a failure
// becomes Unknown. No attempt may be in progress, because finalResponse does not lock f.mu.
func (f *pendingProposal) finalResponse(r Response) Response {
	if f.maybeApplied && r.Outcome != Applied {
		r.Outcome, r.Reason = Unknown, f.unknownOutcomeReason
	}
	return r
}

// redirect proposes the command again at the shard that handles it since the cluster was split. No attempt may be in
// progress, because redirect does not lock f.mu.
func (f *pendingProposal) redirect(to allocator.ShardID) {
	next := *f.p
	next.RedirectedFromShard0 = f.p.Shard == 0
	next.Shard = to
	next.Deadline = f.deadline
	next.WaitsForDownShards = !f.mayFailEarly
	next.maybeAppliedBeforeRedirect = f.maybeApplied
	next.unknownReasonBeforeRedirect = f.unknownOutcomeReason
	f.d.Propose(&next)
}

// abort finishes a proposal that has expired or was abandoned, or whose dispatcher is closing. The caller has
// already removed f from the proposals in flight. ReasonDeadline is replaced by the reason of the last failure, if
// there is one.
func (f *pendingProposal) abort(reason Reason) {
	f.mu.Lock()
	f.finished = true
	r := Response{Outcome: NotApplied, Reason: reason, Shard: f.p.Shard}
	switch {
	case f.currentNode != "":
		r.Outcome = Unknown
	case f.maybeApplied:
		r.Outcome, r.Reason = Unknown, f.unknownOutcomeReason
	case f.lastResponse.Reason != ReasonNone && reason == ReasonDeadline:
		r.Reason, r.UnavailableSince = f.lastResponse.Reason, f.lastResponse.UnavailableSince
	}
	f.mu.Unlock()
	f.d.inFlightGauge.Dec()
	f.d.finish(f.p, r)
}

// retryAction is what the dispatcher does after an attempt.
type retryAction uint8

const (
	actionComplete   retryAction = iota // complete the proposal
	actionFollowHint                    // retry immediately at the hinted leader
	actionWait                          // wait in the shard's leaderQueue
)

// nextAction decides whether and how to retry after the response r, unless mustAwaitStock applies.
func nextAction(r Response, noRetry bool) retryAction {
	switch {
	case r.Outcome == Applied:
		return actionComplete
	case r.Outcome == NotApplied:
		return actionAfterNotApplied(r)
	case noRetry:
		return actionComplete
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
	default: // none, overloaded, deadline, invalid, stock unreachable, restoring, memory full, home shard changed, withdrawn
		return actionComplete
	}
}

// isRejectionByLeader reports whether r is a final rejection that shows that waiting for a leader is over.
func isRejectionByLeader(r Response) bool {
	if r.Outcome != NotApplied || r.Reason == ReasonDeadline || r.Reason == ReasonInvalid { // These need no leader.
		return false
	}
	return actionAfterNotApplied(r) == actionComplete
}

// updateDirectory records what the response r from node from reveals about the shard's leader and availability.
func (d *Dispatcher) updateDirectory(shard allocator.ShardID, from NodeID, r Response) {
	if r.Outcome == Applied {
		d.dir.RecordSuccess(shard)
		return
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
