package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/raftfsm/outcome"
)

// Item is one command to be written to the log.
type Item struct {
	// Command is encoded, and must not change until Done is called.
	Command []byte
	// Deadline is when the result becomes useless. An item that still waits for its entry then is
	// dropped; one in flight gets its result all the same. It should have a monotonic reading, or else
	// changes of the wall clock move it. Zero: none.
	Deadline time.Time
	// Done is required. It is called exactly once, on any goroutine, possibly within
	// Submit. It must not block: thousands may follow in the same loop.
	Done func(Completion)
	// With are items that shall enter the log in the same entry, if there is room. Urgent ones go first in it.
	With []*Item

	flow    int            // set by Submit
	refused outcome.Reason // why it was not queued
}

// Completion is the outcome of an item.
type Completion struct {
	Outcome outcome.Outcome
	Reason  outcome.Reason
	// Result is the encoded allocator.Result if the outcome is Applied. It must not be
	// changed, and shares memory with the other results of the entry: copy it to keep it.
	Result []byte
	// Times are those of the entry if the outcome is Applied, else nil.
	Times *Times
}

// Times is when an entry took its steps in this process.
type Times struct {
	Proposed time.Time // taken from the queue, to be given to Raft
	Applying time.Time // committed, and begun to be applied
	Applied  time.Time
}

// Applier is the part of *raft.Raft that a Proposer needs. Apply hands an entry over within
// the timeout; the future ends when the entry is applied here or has failed.
type Applier interface {
	Apply(cmd []byte, timeout time.Duration) raft.ApplyFuture
}

// Limits bound a Proposer.
type Limits struct {
	MaxBatchCommands int // commands in one entry
	MaxBatchBytes    int // bytes of the commands in one entry, at least allocator.MaxCommandLen
	MaxInFlight      int // entries in flight
	MaxQueueCommands int // commands waiting for an entry
	MaxQueueBytes    int // their bytes
	// MaxQueueWait is how long a reservation may wait for an entry, estimated from the current
	// pace. It is refused at once if it would wait longer, or if its result is expected after
	// three quarters of the time to its deadline. Other commands are not.
	MaxQueueWait time.Duration
	// EnqueueTimeout bounds how long Raft's main loop may take to accept an entry. It is
	// blocked by one disk write at most.
	EnqueueTimeout time.Duration
}

// DefaultLimits suit replicas on one machine and on several.
func DefaultLimits() Limits {
	return Limits{
		MaxBatchCommands: 4096,    // about a millisecond of apply
		MaxBatchBytes:    1 << 20, // an efficient size for an fsync and a network write
		// More would make smaller entries: with 2 and several shards, throughput was 10 to 20 % lower. It must
		// stay 1, because a node takes what is before the last commands in its log for committed (provenCommit
		// in package shard).
		MaxInFlight:      1,
		MaxQueueCommands: 65_536,   // a tenth of a second at full speed
		MaxQueueBytes:    64 << 20, // the same for large commands
		// Absorbs a burst of half a second. A longer queue would add latency without
		// throughput.
		MaxQueueWait:   500 * time.Millisecond,
		EnqueueTimeout: time.Second,
	}
}

// Validate checks that all limits are positive and allow for the largest command.
func (l Limits) Validate() error {
	if l.MaxBatchCommands < 1 || l.MaxInFlight < 1 || l.MaxQueueCommands < 1 || l.MaxQueueWait <= 0 || l.EnqueueTimeout <= 0 {
		return fmt.Errorf("proposer limits: all must be positive: %+v", l)
	}
	if l.MaxBatchBytes < allocator.MaxCommandLen || l.MaxQueueBytes < allocator.MaxCommandLen {
		return fmt.Errorf("proposer limits: the byte limits must fit a command of %d bytes: %+v", allocator.MaxCommandLen, l)
	}
	return nil
}

// tickRetry is the pause after a failed tick, so that an idle leader does not spin
// while Raft refuses entries.
const tickRetry = 50 * time.Millisecond

// tickCheck is how often a leader looks whether something is due. Go's timers stand still while
// the machine sleeps, and log time does not.
const tickCheck = time.Second

// ErrClockNotSet is returned by Start if LogClock.ColdStart must be called first.
var ErrClockNotSet = errors.New("log clock is not set")

// ProposerConfig configures a Proposer. All fields are required.
type ProposerConfig struct {
	Raft       Applier
	FSM        *FSM // of the same replica; the proposer uses its clock and metrics too
	Limits     Limits
	ReturnsFor allocator.Millis // how long sold units can be returned at least, unless FSMConfig.ReturnsFor says it
}

// Proposer is the group commit of one replica: it collects commands for the next log entry
// while earlier entries are being committed. No timer delays an entry: it is proposed as
// soon as fewer than MaxInFlight are in flight, with the commands queued by then. So an
// idle shard answers at once, and a busy one makes larger entries. To wait for fuller ones gained nothing.
//
// It proposes between Start and Stop, which follow leadership. All methods are safe for
// concurrent use.
//
// Goroutines: run, from NewProposer to Close; one await per entry in flight, until Raft
// ends its future; and the functions of the two timers, which don't block.
type Proposer struct {
	raft    Applier
	fsm     *FSM
	clock   *LogClock
	metrics *Metrics
	backlog *backlog

	returnsFor allocator.Millis

	wake    chan struct{} // wakes run; capacity 1
	closing chan struct{} // closed by Close
	ended   chan struct{} // closed when run has returned
	encoder EntryEncoder  // used by run only

	// mu guards the following fields. Nothing blocks under it. The backlog's lock may be
	// taken under it.
	mu       sync.Mutex
	leading  bool
	term     termState   // the last one that it led in
	draining bool        // Drain or Close was called: no more items are accepted
	closed   bool        // Close was called
	ticker   *time.Timer // wakes run when the state has something due
}

// termState is what a proposer has done in a term.
type termState struct {
	number    uint64
	opening   bool      // the first entry was not proposed yet
	audited   uint64    // the last checkpoint whose audit was proposed
	tickAfter time.Time // no tick before this
}

// NewProposer returns a proposer that refuses everything until Start.
func NewProposer(cfg ProposerConfig) (*Proposer, error) {
	if cfg.Raft == nil || cfg.FSM == nil {
		return nil, errors.New("new proposer: Raft and FSM are required")
	}
	if err := cfg.Limits.Validate(); err != nil {
		return nil, err
	}
	if cfg.ReturnsFor < 1 || cfg.ReturnsFor > allocator.MaxReturnsFor {
		return nil, fmt.Errorf("new proposer: invalid return window of %d ms", cfg.ReturnsFor)
	}
	p := &Proposer{
		raft:    cfg.Raft,
		fsm:     cfg.FSM,
		clock:   cfg.FSM.cfg.Clock,
		metrics: cfg.FSM.cfg.Metrics,

		returnsFor: cfg.ReturnsFor,

		wake:    make(chan struct{}, 1),
		closing: make(chan struct{}),
		ended:   make(chan struct{}),
	}
	p.backlog = newBacklog(cfg.Limits, p.metrics, p.wakeUp)
	p.ticker = stoppedTimer(p.wakeUp)
	go p.run()
	return p, nil
}

// stoppedTimer returns a timer that runs f when it is armed by Reset.
func stoppedTimer(f func()) *time.Timer {
	t := time.AfterFunc(time.Hour, f)
	t.Stop()
	return t
}

// Submit queues an item, and those with it. It does not block: an item that can't be queued is
// completed before Submit returns.
func (p *Proposer) Submit(it *Item) {
	for _, no := range p.backlog.admit(it) {
		p.backlog.callDone([]*Item{no}, outcome.NotApplied, no.refused)
	}
}

// Start begins to propose. The caller must lead in term, and have applied a barrier of that
// term. It proposes an entry at once, empty if need be, whose stamp tells every replica
// this leader's log time. Start does nothing if called again for the same term, or after
// Drain or Close.
func (p *Proposer) Start(term uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.draining || p.leading && p.term.number == term {
		return nil
	}
	if !p.clock.Lead() {
		return ErrClockNotSet
	}
	p.leading, p.term = true, termState{number: term, opening: true}
	p.backlog.accept()
	p.wakeUp()
	return nil
}

// Stop ends what Start began. Waiting items, and those submitted before the next Start, are
// completed as NotApplied with the given reason, which is NotLeader,
// NotReady (elected again, but the barrier is not applied) or Stopping. Entries in flight
// continue. Stop may be called in any state.
func (p *Proposer) Stop(why outcome.Reason) {
	p.mu.Lock()
	p.leading = false
	p.ticker.Stop()
	p.clock.Follow()
	refusing := why
	if p.draining {
		refusing = outcome.Stopping
	}
	waiting := p.backlog.stop(refusing)
	p.mu.Unlock()
	p.backlog.finish(waiting, outcome.NotApplied, why)
}

// Drain refuses new items from now on as NotApplied for Stopping, and waits until all
// earlier ones are completed and their Done has returned. If ctx ends first, it refuses
// those that still wait for an entry too, and returns an error.
func (p *Proposer) Drain(ctx context.Context) error {
	p.mu.Lock()
	p.draining = true
	p.backlog.refuse(outcome.Stopping)
	p.mu.Unlock()
	select {
	case <-p.backlog.whenIdle():
		return nil
	case <-ctx.Done():
		p.Stop(outcome.Stopping)
		return fmt.Errorf("drain proposer: %w", context.Cause(ctx))
	}
}

// Close ends the proposer. Waiting items are NotApplied and those in flight Unknown, both
// for Stopping. It waits for run, which may be handing an entry to Raft, for EnqueueTimeout
// at most. It does not wait for Raft's futures: one in the state machine when Raft shut
// down may never end, and its await goroutine leaks.
func (p *Proposer) Close() {
	p.mu.Lock()
	first := !p.closed
	p.closed, p.draining = true, true
	p.mu.Unlock()
	p.Stop(outcome.Stopping)
	if first {
		close(p.closing)
	}
	<-p.ended // every entry is encoded now
	p.backlog.abandon()
}
