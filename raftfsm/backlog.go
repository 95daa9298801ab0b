package raftfsm

import (
	"slices"
	"sync"
	"time"

	"stockade/raftfsm/outcome"
)

const (
	// alwaysAdmitDivisor sets the queue length that is admitted regardless of throughput, as a fraction of
	// MaxBatchCommands. One slow disk write must not cause so few commands to be rejected.
	smallPart = 4
	// sweepInterval is the minimum time between two sweeps for expired deadlines, each of which examines every
	// queued item. It is also how late a missed deadline may be reported.
	sweepInterval = 5 * time.Millisecond
)

// pendingSet tracks the items of a Proposer that are not completed, both those in the queue and those in entries in
// flight. It rejects items that would wait too long, and drops queued items whose deadline passes. It completes the
// other items when their entry is applied or fails.
type backlog struct {
	limits  Limits
	metrics *Metrics
	wake    func() // Called when the queue stops being empty. It must not block.

	// mu guards the following fields. Code that holds it must not block or call Item.Done. The goroutine that
	// removes an item from queue, or an entry from inflights, completes the affected items. Each item is therefore
	// completed exactly once.
	mu        sync.Mutex
	refusing  outcome.Reason // The reason for rejecting items, or None while items are accepted.
	queue     queue
	pace      pace
	inflights []*inflight
	open      int           // The number of admitted items whose Done has not returned.
	idle      chan struct{} // Closed when no item or entry remains. It is nil if no caller waits.

	sweeper   *time.Timer // Runs sweep at sweepAt.
	sweepAt   time.Time   // Zero if the timer is not armed.
	lastSweep time.Time
}

// newPendingSet returns a pendingSet that rejects all items until startAccepting is called.
func newBacklog(limits Limits, metrics *Metrics, wake func()) *backlog {
	b := &backlog{limits: limits, metrics: metrics, wake: wake, refusing: outcome.NotLeader}
	b.sweeper = stoppedTimer(b.sweep)
	return b
}

// startAccepting starts to admit items, and resets the throughput estimate.
func (b *backlog) accept() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refusing = outcome.None
	b.pace = pace{}
}

// startRejecting rejects all further items with the given reason.
func (b *backlog) refuse(why outcome.Reason) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refusing = why
}

// rejectAndDrain rejects all further items, and removes and returns the queued ones. The caller must complete them.
func (b *backlog) stop(why outcome.Reason) []*Item {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refusing = why
	return b.queue.drain()
}

// admit queues an item and the items in its BatchWith. It returns the items that it rejects.
func (b *backlog) admit(it *Item) (refused []*Item) {
	// Decode before locking, so that submitters do that work concurrently.
	it.inspect()
	for _, with := range it.With {
		with.inspect()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.enter(it) {
		refused = append(refused, it)
	}
	for _, with := range it.With {
		if !b.enter(with) {
			refused = append(refused, with)
		}
	}
	b.updateGauges()
	return refused
}

// enqueue queues an item and returns true, or sets the item's rejectReason and returns false. The caller holds mu.
func (b *backlog) enter(it *Item) bool {
	switch {
	case it.refused != outcome.None: // The command is invalid.
	case b.refusing != outcome.None:
		it.refused = b.refusing
	case b.full(it):
		it.refused = outcome.Overloaded
	}
	if it.refused != outcome.None {
		return false
	}
	b.open++
	b.queue.push(it)
	if b.queue.len() == 1 {
		b.wake()
	}
	if !it.Deadline.IsZero() && (b.sweepAt.IsZero() || it.Deadline.Before(b.sweepAt)) {
		b.armSweep(it.Deadline, time.Now())
	}
	return true
}

// isOverloaded reports whether an item must be rejected because the queue is full or the item would wait too long.
// An item that is rejected now can be retried elsewhere, whereas at its deadline it cannot. The caller holds mu.
func (b *backlog) full(it *Item) bool {
	l := &b.limits
	if b.queue.len() >= l.MaxQueueCommands || b.queue.bytes+len(it.Command) > l.MaxQueueBytes {
		return true
	}
	if it.flow == urgent || b.queue.len() == 0 {
		return false
	}
	ahead := b.queue.ahead(it.flow)
	if ahead < l.MaxBatchCommands/smallPart {
		return false
	}
	if b.pace.wait(ahead) > l.MaxQueueWait {
		return true
	}
	if it.Deadline.IsZero() {
		return false
	}
	// The result arrives later than that, because the entries in flight and the item's own entry must be committed
	// too.
	for _, f := range b.inflights {
		ahead += len(f.items)
	}
	ahead += min(b.queue.len(), l.MaxBatchCommands)
	wait := b.pace.wait(ahead)
	return wait > 0 && wait > time.Until(it.Deadline)*3/4
}

// inflightEntry is a log entry from its creation until its Raft future completes.
type inflight struct {
	items   []*Item  // Never modified.
	own     [][]byte // The proposer's own commands, which precede the items.
	opening bool     // This is the first entry of the leader's term.
	times   Times
}

// inFlightCount returns the number of entries in flight.
func (b *backlog) inFlight() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.inflights)
}

// takeBatch starts an entry with queued items. The entry is nil if no item is ready. It also removes and returns
// the items whose deadline has passed, which the caller must complete.
func (b *backlog) take(now time.Time) (f *inflight, late []*Item) {
	b.mu.Lock()
	defer b.mu.Unlock()
	items, late := b.queue.pop(&b.limits, now)
	if len(items) > 0 {
		f = b.begin(items)
	}
	b.updateGauges()
	return f, late
}

// startEmptyEntry starts an entry without items, for a tick.
func (b *backlog) tick() *inflight {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.updateGauges()
	return b.begin(nil)
}

// startEntry creates an entry and adds it to the entries in flight. The caller holds mu.
func (b *backlog) begin(items []*Item) *inflight {
	f := &inflight{items: items}
	b.inflights = append(b.inflights, f)
	return f
}

// endEntry removes an entry from the entries in flight. It returns false if abandon has already completed the
// entry's items.
func (b *backlog) end(f *inflight, applied bool) (open bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.inflights, f)
	if i < 0 {
		return false
	}
	b.inflights = slices.Delete(b.inflights, i, i+1)
	if applied {
		b.pace.committed(len(f.items), b.queue.len() > 0, time.Now())
	}
	b.updateGauges()
	b.signalIdle()
	return true
}

// completeEntry completes the items of an entry that has ended. The argument applied is nil unless the outcome is
// Applied.
func (b *backlog) deliver(f *inflight, applied *AppliedEntry, c Completion) {
	for i, it := range f.items {
		if applied != nil {
			c.Result = applied.Result(len(f.own) + i)
		}
		it.Done(c)
	}
	b.metrics.proposals[c.Outcome].Add(float64(len(f.items)))
	b.completed(len(f.items))
}

// abandon completes the items in flight with the outcome Unknown and the reason Stopping. A completed item's owner
// may overwrite its command. The caller must therefore ensure that all started entries are encoded, and that no
// more entries start.
func (b *backlog) abandon() {
	b.mu.Lock()
	var lost []*Item
	for _, f := range b.inflights {
		lost = append(lost, f.items...)
	}
	b.inflights = nil
	b.sweeper.Stop()
	b.signalIdle()
	b.mu.Unlock()
	b.finish(lost, outcome.Unknown, outcome.Stopping)
}

// failItems completes admitted items without a result.
func (b *backlog) finish(items []*Item, o outcome.Outcome, why outcome.Reason) {
	if len(items) > 0 {
		b.callDone(items, o, why)
		b.completed(len(items))
	}
}

// callDone calls Done with an outcome that has no result, and counts that outcome in the metrics.
func (b *backlog) callDone(items []*Item, o outcome.Outcome, why outcome.Reason) {
	for _, it := range items {
		it.Done(Completion{Outcome: o, Reason: why})
	}
	b.metrics.proposals[o].Add(float64(len(items)))
}

// markCompleted records that Done has returned for n admitted items.
func (b *backlog) completed(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open -= n
	b.signalIdle()
}

// whenIdle returns a channel that is closed when all items are completed and no entry is in flight.
func (b *backlog) whenIdle() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.idle == nil {
		b.idle = make(chan struct{})
	}
	idle := b.idle
	b.signalIdle()
	return idle
}

// signalIdle closes the channel from whenIdle if no item or entry remains. The caller holds mu.
func (b *backlog) signalIdle() {
	if b.idle != nil && b.open == 0 && len(b.inflights) == 0 {
		close(b.idle)
		b.idle = nil
	}
}

// sweep completes the queued items whose deadline has passed, and schedules the next sweep.
func (b *backlog) sweep() {
	now := time.Now()
	b.mu.Lock()
	late, earliest := b.queue.expire(now)
	b.sweepAt = time.Time{}
	b.lastSweep = now
	if !earliest.IsZero() {
		b.armSweep(earliest, now)
	}
	b.updateGauges()
	b.mu.Unlock()
	b.finish(late, outcome.NotApplied, outcome.Deadline)
}

// armSweep sets the timer for the next sweep. The caller holds mu.
func (b *backlog) armSweep(at, now time.Time) {
	if soonest := b.lastSweep.Add(sweepInterval); at.Before(soonest) {
		at = soonest
	}
	b.sweepAt = at
	b.sweeper.Reset(at.Sub(now))
}

// updateGauges exports the queue length and the number of entries in flight. The caller holds mu.
func (b *backlog) updateGauges() {
	b.metrics.queueCommands.Set(float64(b.queue.len()))
	b.metrics.inFlight.Set(float64(len(b.inflights)))
}
