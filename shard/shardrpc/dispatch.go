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
	dir       *Directory
	limit     int
	metrics   *Metrics
	attempts  *ended
	proposals *ended
	underWay  prometheus.Gauge

	mu     sync.Mutex
	flying *deadlines.Set[*inflight]
	nextID uint64
	closed bool
}

// NewDispatcher makes a dispatcher.
func NewDispatcher(cfg DispatcherConfig) *Dispatcher {
	m := cfg.Metrics.orNone()
	d := &Dispatcher{
		dir: cfg.Directory, limit: cfg.MaxUnderWay, metrics: m,
		attempts: newEnded(m.attempts), proposals: newEnded(m.proposals), underWay: m.underWay,
	}
	if d.limit <= 0 {
		d.limit = MaxUnderWay
	}
	d.flying = deadlines.New[*inflight](d.expire)
	return d
}

// Directory is the directory of leaders that the dispatcher uses.
func (d *Dispatcher) Directory() *Directory { return d.dir }

// Close ends all proposals in flight and refuses new ones, with ReasonStopping.
func (d *Dispatcher) Close() {
	d.mu.Lock()
	d.closed = true
	left := d.flying.Clear()
	d.mu.Unlock()
	for _, f := range left {
		f.giveUp(ReasonStopping)
	}
}

// Propose sends a command to the leader of its shard. It does not block. It
// calls p.Done exactly once, at the deadline at the latest (or a few
// milliseconds later on a busy machine). A zero deadline means DefaultTimeout. p
// must not be changed afterwards.
func (d *Dispatcher) Propose(p *Proposal) {
	now := time.Now()
	f := &inflight{d: d, p: p, deadline: p.Deadline, maybe: p.doubt != ReasonNone, doubt: p.doubt}
	if f.deadline.IsZero() {
		f.deadline = now.Add(DefaultTimeout)
	}
	if reason := d.admit(f, now); reason != ReasonNone {
		d.finish(p, Response{Outcome: NotApplied, Reason: reason, Shard: p.Shard})
		return
	}
	d.underWay.Inc()
	f.tryAt(now)
}

// admit adds f to the proposals in flight, or returns the reason for refusing
// it.
func (d *Dispatcher) admit(f *inflight, now time.Time) Reason {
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
	case d.flying.Len() >= d.limit && !f.p.Final:
		return ReasonOverloaded // not for Final ones: they move the units that others wait for
	}
	d.nextID++
	f.id = d.nextID
	d.flying.Add(f.id, f.deadline, f)
	return ReasonNone
}

// take removes f from the proposals in flight; false if it has ended already.
func (d *Dispatcher) take(f *inflight) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, ok := d.flying.Take(f.id)
	return ok
}

// expire ends the proposals past their deadline.
func (d *Dispatcher) expire() {
	d.mu.Lock()
	over := d.flying.Due(time.Now())
	d.mu.Unlock()
	for _, f := range over {
		f.giveUp(ReasonDeadline)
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
	answer, left := make(chan Response, 1), new(atomic.Bool)
	d.Propose(&Proposal{
		Shard: shard, Command: command, Deadline: deadline, Abandoned: left, Done: func(r Response) { answer <- r },
	})
	select {
	case r := <-answer:
		return r
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return <-answer // the proposal ends now too, with a better reason
	}
	left.Store(true)
	return Response{Outcome: Unknown, Reason: ReasonDeadline, Shard: shard}
}

// inflight is a proposal in flight.
type inflight struct {
	d        *Dispatcher
	p        *Proposal
	deadline time.Time
	id       uint64
	first    Proposal // the first attempt; others are rare

	// mu guards the following fields. It is never held while a Node or Done is
	// called.
	mu      sync.Mutex
	over    bool     // Done was or will be called
	attempt int      // number of the last attempt
	asked   NodeID   // node asked by the current attempt; empty if there is none
	maybe   bool     // an attempt may have been applied
	doubt   Reason   // reason of the last unknown outcome
	hinted  bool     // the last attempt followed a hint
	pauses  int      // pauses so far
	last    Response // outcome of the last attempt
}

// try starts the next attempt, if a leader is known.
func (f *inflight) try() { f.tryAt(time.Now()) }

// tryAt is try for a caller that has just read the clock.
func (f *inflight) tryAt(now time.Time) {
	if f.abandoned() {
		if f.d.take(f) {
			f.giveUp(ReasonDeadline)
		}
		return
	}
	id, node, ok := f.d.dir.Leader(f.p.Shard)
	if !ok {
		f.noLeader()
		return
	}
	f.mu.Lock()
	if f.over {
		f.mu.Unlock()
		return
	}
	f.attempt++
	f.asked = id
	attempt := f.attempt
	f.mu.Unlock()

	p := &f.first
	if attempt > 1 { // the first node may still use f.first
		p = new(Proposal)
	}
	*p = *f.p
	p.Deadline = attemptDeadline(now, f.deadline)
	p.Done = func(r Response) { f.answered(attempt, r) }
	if p.Span != nil {
		p.trace(id)
	}
	node.Propose(p)
}

// trace makes an attempt at a node a step of the proposal's request.
func (p *Proposal) trace(node NodeID) {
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

// abandoned reports whether to stop retrying because nobody waits for the outcome.
func (f *inflight) abandoned() bool {
	if f.p.Abandoned == nil || !f.p.Abandoned.Load() {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.maybe || !f.p.Unkeyed
}

// attemptDeadline is the deadline of an attempt, slightly before the proposal's.
// So a node that has not applied the command can still report that in time;
// otherwise the outcome would be unknown.
func attemptDeadline(now, deadline time.Time) time.Time {
	const share = 8
	return deadline.Add(-min(deadline.Sub(now)/share, maxBackoff))
}

// answered processes an attempt's outcome. It ignores answers to earlier
// attempts and repeated ones, which would be bugs of a node.
func (f *inflight) answered(attempt int, r Response) {
	f.d.attempts.count(r)
	if r.Reason != ReasonStockUnreachable && r.Reason != ReasonMoved {
		r.Shard = f.p.Shard
	}
	f.mu.Lock()
	from := f.asked
	if attempt != f.attempt || from == "" {
		f.mu.Unlock()
		return
	}
	f.asked = ""
	if r.Outcome != Applied && r.Outcome != NotApplied {
		f.maybe, f.doubt = true, r.Reason
	}
	f.last = r
	f.mu.Unlock()

	f.d.note(f.p.Shard, from, r)
	switch next := nextStep(r, f.p.Once); next {
	case stepEnd:
		f.end(r)
	case stepFollow:
		f.follow(r)
	case stepPause:
		f.pauseFor(r)
	}
}

// follow tries the hinted node at once, but not twice in a row: two nodes may
// name each other.
func (f *inflight) follow(r Response) {
	f.mu.Lock()
	again := f.hinted
	f.hinted = !again
	f.mu.Unlock()
	if again {
		f.pauseFor(r)
		return
	}
	f.try()
}

// noLeader retries later. An earlier attempt's reason is kept, because it
// explains more than that no leader is known.
func (f *inflight) noLeader() {
	f.mu.Lock()
	if f.last.Reason == ReasonNone {
		f.last.Reason = ReasonNotLeader
	}
	last := f.last
	f.mu.Unlock()
	f.pauseFor(last)
}

// pauseFor retries after a pause.
func (f *inflight) pauseFor(r Response) {
	f.d.dir.Failed(f.p.Shard, r.Reason, r.Since)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.over {
		return
	}
	pause := min(minBackoff<<min(f.pauses, 10), maxBackoff)
	f.pauses++
	time.AfterFunc(pause/2+rand.N(pause/2), f.try)
}

// end ends the proposal with the last attempt's outcome.
func (f *inflight) end(r Response) {
	if !f.d.take(f) {
		return
	}
	f.mu.Lock()
	f.over = true
	elsewhere, doubt := r.Outcome == NotApplied && r.Reason == ReasonMoved, ReasonNone
	if f.maybe && r.Outcome != Applied {
		doubt = f.doubt
		r.Outcome, r.Reason = Unknown, f.doubt
	}
	f.mu.Unlock()
	f.d.underWay.Dec()
	if elsewhere {
		f.moved(r.Shard, doubt)
		return
	}
	f.d.finish(f.p, r)
}

// moved goes on at another shard, which decides the proposal since the cluster was split. doubt is why an attempt may
// have been applied.
func (f *inflight) moved(to allocator.ShardID, doubt Reason) {
	next := *f.p
	next.Cleared, next.Shard, next.Deadline, next.doubt = f.p.Shard == 0, to, f.deadline, doubt
	f.d.Propose(&next)
}

// giveUp ends a proposal, already removed from those in flight, at its deadline.
// It prefers the reason of the last failure to reason.
func (f *inflight) giveUp(reason Reason) {
	f.mu.Lock()
	f.over = true
	r := Response{Outcome: NotApplied, Reason: reason, Shard: f.p.Shard}
	switch {
	case f.asked != "":
		r.Outcome = Unknown
	case f.maybe:
		r.Outcome, r.Reason = Unknown, f.doubt
	case f.last.Reason != ReasonNone && reason == ReasonDeadline:
		r.Reason, r.Since = f.last.Reason, f.last.Since
	}
	f.mu.Unlock()
	f.d.underWay.Dec()
	f.d.finish(f.p, r)
}

// step is what to do after an attempt.
type step uint8

const (
	stepEnd    step = iota // end the proposal
	stepFollow             // try the hinted node at once
	stepPause              // retry after a pause
)

// nextStep decides what to do after an attempt. No other code decides about
// retries.
func nextStep(r Response, once bool) step {
	switch {
	case r.Outcome == Applied:
		return stepEnd
	case r.Outcome == NotApplied:
		return afterNotApplied(r)
	case once:
		return stepEnd
	}
	return stepPause
}

// afterNotApplied retries if the reason may be temporary or limited to one node.
func afterNotApplied(r Response) step {
	switch r.Reason {
	case ReasonNotLeader:
		if r.Leader != "" {
			return stepFollow
		}
		return stepPause
	case ReasonNotReady, ReasonNoReplica, ReasonStopping, ReasonLeadershipLost, ReasonStore, ReasonUnreachable:
		return stepPause
	default: // none, overloaded, deadline, invalid, stock unreachable, restoring, memory full, moved
		return stepEnd
	}
}

// note updates the directory from an attempt's outcome.
func (d *Dispatcher) note(shard allocator.ShardID, from NodeID, r Response) {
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
