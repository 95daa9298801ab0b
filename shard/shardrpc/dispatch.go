package shardrpc

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/deadlines"
)

const (
	// DefaultTimeout is for requests without a deadline.
	DefaultTimeout = 2 * time.Second

	// If a shard has no usable leader, the dispatcher retries after pauses that
	// double between these limits, with jitter. The first is a round trip on a
	// local network; the last makes 20 attempts a second during an election.
	minBackoff = time.Millisecond
	maxBackoff = 50 * time.Millisecond
)

// DispatcherConfig configures a Dispatcher.
type DispatcherConfig struct {
	Directory *Directory
	Metrics   *Metrics // may be nil
	// MaxUnderWay limits the proposals in flight; 0: the constant MaxUnderWay.
	MaxUnderWay int
}

// Dispatcher sends commands to their shard's leader. It follows hints, waits
// during elections, and retries commands that may not have been applied, until
// the proposal's deadline.
//
// How a proposal ends:
//
//   - applied: the result is returned.
//   - overloaded, invalid, stock unreachable: returned at once.
//   - moved: the shard that decides it is asked instead.
//   - unknown: the same command is sent again, which is safe for all commands
//     except those marked Once. After one unknown attempt the proposal can't
//     end as NotApplied, whatever later attempts return.
//   - otherwise: retried until the deadline, then returned with the last reason
//     and the start of the outage.
//
// There is no goroutine per proposal: it continues in callbacks of nodes and
// timers. All methods are safe for concurrent use.
type Dispatcher struct {
	dir           *Directory
	maxInFlight   int
	metrics       *Metrics
	attempts      *outcomeCounters
	proposals     *outcomeCounters
	inFlightGauge prometheus.Gauge

	mu       sync.Mutex
	inFlight *deadlines.Set[*pendingProposal]
	nextID   uint64
	closed   bool
}

// NewDispatcher makes a dispatcher.
func NewDispatcher(cfg DispatcherConfig) *Dispatcher {
	m := cfg.Metrics.orUnregistered()
	d := &Dispatcher{
		dir: cfg.Directory, maxInFlight: cfg.MaxUnderWay, metrics: m,
		attempts: newOutcomeCounters(m.attempts), proposals: newOutcomeCounters(m.proposals), inFlightGauge: m.inFlight,
	}
	if d.maxInFlight <= 0 {
		d.maxInFlight = MaxUnderWay
	}
	d.inFlight = deadlines.New[*pendingProposal](d.expireOverdue)
	return d
}

// Directory is the directory of leaders that the dispatcher uses.
func (d *Dispatcher) Directory() *Directory { return d.dir }

// Close ends all proposals in flight and refuses new ones, with ReasonStopping.
func (d *Dispatcher) Close() {
	d.mu.Lock()
	d.closed = true
	pending := d.inFlight.Clear()
	d.mu.Unlock()
	for _, f := range pending {
		f.abort(ReasonStopping)
	}
}

// Propose sends a command to the leader of its shard. It does not block. It
// calls p.Done exactly once, at the deadline at the latest (or a few
// milliseconds later on a busy machine). A zero deadline means DefaultTimeout. p
// must not be changed afterwards.
func (d *Dispatcher) Propose(p *Proposal) {
	now := time.Now()
	f := &pendingProposal{d: d, p: p, deadline: p.Deadline, maybeApplied: p.unknownReason != ReasonNone, unknownReason: p.unknownReason}
	if f.deadline.IsZero() {
		f.deadline = now.Add(DefaultTimeout)
	}
	if reason := d.admit(f, now); reason != ReasonNone {
		d.finish(p, Response{Outcome: NotApplied, Reason: reason, Shard: p.Shard})
		return
	}
	d.inFlightGauge.Inc()
	f.startAttemptAt(now)
}

// admit adds f to the proposals in flight, or returns the reason for refusing
// it.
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
	case d.inFlight.Len() >= d.maxInFlight && !f.p.Final:
		return ReasonOverloaded // not for Final ones: they move the units that others wait for
	}
	d.nextID++
	f.id = d.nextID
	d.inFlight.Add(f.id, f.deadline, f)
	return ReasonNone
}

// removeInFlight removes f from the proposals in flight; false if it has ended already.
func (d *Dispatcher) removeInFlight(f *pendingProposal) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, ok := d.inFlight.Take(f.id)
	return ok
}

// expireOverdue ends the proposals past their deadline.
func (d *Dispatcher) expireOverdue() {
	d.mu.Lock()
	overdue := d.inFlight.Due(time.Now())
	d.mu.Unlock()
	for _, f := range overdue {
		f.abort(ReasonDeadline)
	}
}

// finish updates metrics and calls Done. It adds the start of the outage to a
// failure, if the directory knows it; for another shard's stock only the home
// shard does.
func (d *Dispatcher) finish(p *Proposal, r Response) {
	d.proposals.count(r)
	if r.Outcome != Applied && (r.Since.IsZero() || r.Reason != ReasonStockUnreachable) {
		if _, since := d.dir.Trouble(r.Shard); !since.IsZero() {
			r.Since = since
		}
	}
	p.Done(r)
}

// Do applies a command and waits for the outcome until ctx ends. Without a
// deadline it waits DefaultTimeout. If ctx is canceled, the outcome is Unknown,
// and the command may still be applied.
func (d *Dispatcher) Do(ctx context.Context, shard allocator.ShardID, command []byte) Response {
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
		return <-response // the proposal ends now too, with a better reason
	}
	abandoned.Store(true)
	return Response{Outcome: Unknown, Reason: ReasonDeadline, Shard: shard}
}

// pendingProposal is a proposal in flight.
type pendingProposal struct {
	d            *Dispatcher
	p            *Proposal
	deadline     time.Time
	id           uint64
	firstAttempt Proposal // the first attempt; others are rare

	// mu guards the following fields. It is never held while a Node or Done is
	// called.
	mu            sync.Mutex
	finished      bool     // Done was or will be called
	attempt       int      // number of the last attempt
	currentNode   NodeID   // node asked by the current attempt; empty if there is none
	maybeApplied  bool     // an attempt may have been applied
	unknownReason Reason   // reason of the last unknown outcome
	followedHint  bool     // the last attempt followed a hint
	backoffs      int      // pauses so far
	lastResponse  Response // outcome of the last attempt
}

// startAttempt starts the next attempt, if a leader is known.
func (f *pendingProposal) startAttempt() { f.startAttemptAt(time.Now()) }

// startAttemptAt is try for a caller that has just read the clock.
func (f *pendingProposal) startAttemptAt(now time.Time) {
	if f.shouldAbandon() {
		if f.d.removeInFlight(f) {
			f.abort(ReasonDeadline)
		}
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
	f.attempt++
	f.currentNode = id
	attempt := f.attempt
	f.mu.Unlock()

	p := &f.firstAttempt
	if attempt > 1 { // the first node may still use f.first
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

// traceAttempt makes an attempt at a node a step of the proposal's request.
func (p *Proposal) traceAttempt(node NodeID) {
	span, done := p.Span.Start("propose"), p.Done
	span.Text("stockade.node", string(node))
	span.Number("stockade.shard", int64(p.Shard))
	p.Span, p.Done = span, func(r Response) {
		if r.Outcome != Applied {
			span.Text("stockade.outcome", r.Outcome.String()+": "+r.Reason.String())
		}
		span.End()
		done(r)
	}
}

// shouldAbandon reports whether to stop retrying because nobody waits for the outcome.
func (f *pendingProposal) shouldAbandon() bool {
	if f.p.Abandoned == nil || !f.p.Abandoned.Load() {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.maybeApplied || !f.p.Unkeyed
}

// attemptDeadline is the deadline of an attempt, slightly before the proposal's.
// So a node that has not applied the command can still report that in time;
// otherwise the outcome would be unknown.
func attemptDeadline(now, deadline time.Time) time.Time {
	const share = 8
	return deadline.Add(-min(deadline.Sub(now)/share, maxBackoff))
}

// handleResponse processes an attempt's outcome. It ignores answers to earlier
// attempts and repeated ones, which would be bugs of a node.
func (f *pendingProposal) handleResponse(attempt int, r Response) {
	f.d.attempts.count(r)
	if r.Reason != ReasonStockUnreachable && r.Reason != ReasonMoved {
		r.Shard = f.p.Shard
	}
	f.mu.Lock()
	from := f.currentNode
	if attempt != f.attempt || from == "" {
		f.mu.Unlock()
		return
	}
	f.currentNode = ""
	if r.Outcome != Applied && r.Outcome != NotApplied {
		f.maybeApplied, f.unknownReason = true, r.Reason
	}
	f.lastResponse = r
	f.mu.Unlock()

	f.d.updateDirectory(f.p.Shard, from, r)
	switch next := nextAction(r, f.p.Once); next {
	case actionComplete:
		f.complete(r)
	case actionFollowHint:
		f.followHint(r)
	case actionBackOff:
		f.retryAfterBackoff(r)
	}
}

// followHint tries the hinted node at once, but not twice in a row: two nodes may
// name each other.
func (f *pendingProposal) followHint(r Response) {
	f.mu.Lock()
	again := f.followedHint
	f.followedHint = !again
	f.mu.Unlock()
	if again {
		f.retryAfterBackoff(r)
		return
	}
	f.startAttempt()
}

// retryWithoutLeader retries later. An earlier attempt's reason is kept, because it
// explains more than that no leader is known.
func (f *pendingProposal) retryWithoutLeader() {
	f.mu.Lock()
	if f.lastResponse.Reason == ReasonNone {
		f.lastResponse.Reason = ReasonNotLeader
	}
	last := f.lastResponse
	f.mu.Unlock()
	f.retryAfterBackoff(last)
}

// retryAfterBackoff retries after a pause.
func (f *pendingProposal) retryAfterBackoff(r Response) {
	f.d.dir.Failed(f.p.Shard, r.Reason, r.Since)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.finished {
		return
	}
	pause := min(minBackoff<<min(f.backoffs, 10), maxBackoff)
	f.backoffs++
	time.AfterFunc(pause/2+rand.N(pause/2), f.startAttempt)
}

// complete ends the proposal with the last attempt's outcome.
func (f *pendingProposal) complete(r Response) {
	if !f.d.removeInFlight(f) {
		return
	}
	f.mu.Lock()
	f.finished = true
	elsewhere, doubt := r.Outcome == NotApplied && r.Reason == ReasonMoved, ReasonNone
	if f.maybeApplied && r.Outcome != Applied {
		doubt = f.unknownReason
		r.Outcome, r.Reason = Unknown, f.unknownReason
	}
	f.mu.Unlock()
	f.d.inFlightGauge.Dec()
	if elsewhere {
		f.redirect(r.Shard, doubt)
		return
	}
	f.d.finish(f.p, r)
}

// redirect goes on at another shard, which decides the proposal since the cluster was split. doubt is why an attempt may
// have been applied.
func (f *pendingProposal) redirect(to allocator.ShardID, unknownReason Reason) {
	next := *f.p
	next.Cleared, next.Shard, next.Deadline, next.unknownReason = f.p.Shard == 0, to, f.deadline, unknownReason
	f.d.Propose(&next)
}

// abort ends a proposal, already removed from those in flight, at its deadline.
// It prefers the reason of the last failure to reason.
func (f *pendingProposal) abort(reason Reason) {
	f.mu.Lock()
	f.finished = true
	r := Response{Outcome: NotApplied, Reason: reason, Shard: f.p.Shard}
	switch {
	case f.currentNode != "":
		r.Outcome = Unknown
	case f.maybeApplied:
		r.Outcome, r.Reason = Unknown, f.unknownReason
	case f.lastResponse.Reason != ReasonNone && reason == ReasonDeadline:
		r.Reason, r.Since = f.lastResponse.Reason, f.lastResponse.Since
	}
	f.mu.Unlock()
	f.d.inFlightGauge.Dec()
	f.d.finish(f.p, r)
}

// retryAction is what to do after an attempt.
type retryAction uint8

const (
	actionComplete   retryAction = iota // end the proposal
	actionFollowHint                    // try the hinted node at once
	actionBackOff                       // retry after a pause
)

// nextAction decides what to do after an attempt. No other code decides about
// retries.
func nextAction(r Response, noRetry bool) retryAction {
	switch {
	case r.Outcome == Applied:
		return actionComplete
	case r.Outcome == NotApplied:
		return actionAfterNotApplied(r)
	case noRetry:
		return actionComplete
	}
	return actionBackOff
}

// actionAfterNotApplied retries if the reason may be temporary or limited to one node.
func actionAfterNotApplied(r Response) retryAction {
	switch r.Reason {
	case ReasonNotLeader:
		if r.Leader != "" {
			return actionFollowHint
		}
		return actionBackOff
	case ReasonNotReady, ReasonNoReplica, ReasonStopping, ReasonLeadershipLost, ReasonStore, ReasonUnreachable:
		return actionBackOff
	default: // none, overloaded, deadline, invalid, stock unreachable, restoring, memory full, moved
		return actionComplete
	}
}

// updateDirectory updates the directory from an attempt's outcome.
func (d *Dispatcher) updateDirectory(shard allocator.ShardID, from NodeID, r Response) {
	if r.Outcome == Applied {
		d.dir.Succeeded(shard)
		return
	}
	switch r.Reason {
	case ReasonNotLeader:
		d.dir.Forget(shard, from)
		if r.Leader != from {
			d.dir.Learn(shard, r.Leader)
		}
	case ReasonNoReplica, ReasonStopping, ReasonLeadershipLost, ReasonStore, ReasonUnreachable:
		d.dir.Forget(shard, from)
	case ReasonDeadline:
		d.dir.Failed(shard, r.Reason, r.Since)
	default: // does not concern the leader
	}
}
