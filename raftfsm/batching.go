package raftfsm

import (
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/raftfsm/outcome"
)

// results returns the results in Raft's response; an error if the state machine
// has failed.
func (f *inflight) results(response any) (*AppliedEntry, error) {
	want := len(f.items) + len(f.own)
	if response == errClosed { //nolint:errorlint // it is the state machine's own answer
		return nil, errClosed
	}
	applied, ok := response.(*AppliedEntry)
	if !ok || applied.Len() != want {
		return nil, errNoResult
	}
	return applied, nil
}

// run proposes entries until Close. It sleeps while there is nothing to propose
// or too many entries are in flight.
func (p *Proposer) run() {
	defer close(p.ended)
	for {
		select {
		case <-p.wake:
		case <-p.closing:
			return
		}
		for p.proposeNext() {
		}
	}
}

// wakeUp wakes run. It does not block.
func (p *Proposer) wakeUp() {
	select {
	case p.wake <- struct{}{}:
	default: // run will wake up anyway
	}
}

// proposeNext proposes one entry. It returns false if there is none.
func (p *Proposer) proposeNext() bool {
	// Outside the lock, so that submitters don't wait for the state machine.
	progress := p.fsm.Progress()
	f, late := p.nextEntry(progress)
	p.backlog.finish(late, outcome.NotApplied, outcome.Deadline)
	if f == nil {
		return false
	}
	p.propose(f)
	return true
}

// nextEntry takes queued items for the next entry, unless too many are in
// flight. late are items past their deadline.
func (p *Proposer) nextEntry(progress Progress) (f *inflight, late []*Item) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	inFlight := p.backlog.inFlight() // it can only fall: entries begin here
	if !p.leading || inFlight >= p.backlog.limits.MaxInFlight {
		return nil, nil
	}
	f, late = p.backlog.take(now)
	if f == nil && p.tickDue(progress, now, inFlight) {
		f = p.backlog.tick()
	}
	if f == nil {
		p.armTick(progress, now, inFlight)
		return nil, late
	}
	f.opening, f.own = p.term.opening, p.ownCommands(progress, inFlight)
	p.term.opening = false
	return f, late
}

// ownCommands are those that the proposer itself adds to an entry, before the items: an audit, to be as close as
// possible to its checkpoint, and what brings the time for returns, a stop of sales and the rules of a new format into the state. The caller
// holds mu.
func (p *Proposer) ownCommands(progress Progress, inFlight int) (own [][]byte) {
	if audit := p.auditCommand(progress); audit != nil {
		own = append(own, audit)
	}
	if raise := p.rulesDue(progress); raise != nil { // the first command of a new shard, which then takes keys of any age
		own = append(own, raise.AppendTo(nil))
	}
	if turn := p.salesDue(progress); turn != 0 {
		own = append(own, (&allocator.SetSales{Turn: turn}).AppendTo(nil))
	}
	if span := p.returnsDue(progress.ReturnsFor); span != progress.ReturnsFor && inFlight == 0 {
		own = append(own, (&allocator.KeepReceipts{For: span}).AppendTo(nil))
	}
	return own
}

// returnsDue gives the time for returns that a shard shall have. A shorter one forgets sales for good, and what this node knows may
// be outdated: so it only raises the time, or replaces the placeholder. Who lowers it proposes that himself.
func (p *Proposer) returnsDue(kept allocator.Millis) allocator.Millis {
	const placeholder = allocator.MaxReturnsFor
	if p.fsm.cfg.Format() < format.Receipts {
		return kept
	}
	least := p.returnsFor
	if set := p.fsm.cfg.ReturnsFor; set != nil && set() != 0 {
		least = set()
	}
	return max(min(least, placeholder-1), kept%placeholder)
}

// rulesDue returns the command that brings the shard's rules up to the cluster's format. It returns nil if the rules
// are up to date.
func (p *Proposer) rulesDue(progress Progress) allocator.Command {
	used := p.fsm.cfg.Format()
	rules := min(allocator.Rules(used), allocator.NewestRules)
	switch {
	case used >= format.Rules && progress.Rules < rules:
		return &allocator.RaiseRules{To: rules}
	case used >= format.Facts && !progress.Facts:
		return &allocator.BeginFacts{}
	}
	return nil
}

// salesDue gives the turn of sales that the shard has missed; 0: none.
func (p *Proposer) salesDue(progress Progress) allocator.SalesTurn {
	if now := p.fsm.cfg.SalesTurn; now != nil && now() > progress.SalesTurn {
		return now()
	}
	return 0
}

// auditCommand returns an audit of the last checkpoint, once per checkpoint,
// with which every replica compares its state. The caller holds mu.
func (p *Proposer) auditCommand(progress Progress) []byte {
	if !progress.HasCheckpoint || progress.Checkpoint <= p.term.audited {
		return nil
	}
	p.term.audited = progress.Checkpoint
	audit := allocator.Audit{Applied: progress.Checkpoint, Hash: progress.CheckpointHash}
	return audit.AppendTo(nil)
}

// propose encodes an entry and hands it to Raft.
func (p *Proposer) propose(f *inflight) {
	f.times.Proposed = time.Now() // all its items are there
	p.encoder.Begin(p.fsm.cfg.Format(), p.clock.Stamp())
	if f.opening {
		p.encoder.opening()
	}
	for _, command := range f.own {
		p.encoder.Add(command)
	}
	for _, it := range f.items {
		p.encoder.Add(it.Command)
	}
	entry := p.encoder.Finish()
	p.metrics.batchCommands.Observe(float64(len(f.items)))
	p.metrics.batchBytes.Add(float64(len(entry)))

	p.fsm.awaited.Add(1)
	future := p.raft.Apply(entry, p.backlog.limits.EnqueueTimeout)
	go p.await(f, future)
}

// await waits for the end of an entry and completes its items.
func (p *Proposer) await(f *inflight, future raft.ApplyFuture) {
	var applied *AppliedEntry
	err := future.Error()
	p.fsm.awaited.Add(-1)
	f.times.Applied = time.Now()
	p.metrics.commit.Observe(f.times.Applied.Sub(f.times.Proposed).Seconds())
	if err == nil {
		applied, err = f.results(future.Response())
	}
	c := classify(err)
	if err == nil {
		f.times.Applying, c.Times = applied.began, &f.times
	} else {
		p.failed(f)
	}
	open := p.backlog.end(f, err == nil)
	p.wakeUp() // before the items' callbacks, so that the next entry does not wait for them
	if open {
		p.backlog.deliver(f, applied, c)
	}
}

// failed delays the next tick after an entry that has failed, which may have been the term's first.
func (p *Proposer) failed(f *inflight) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.term.tickAfter = time.Now().Add(tickRetry)
	p.term.opening = p.term.opening || f.opening
}

// tickDue reports whether to propose an entry without commands: the first of a
// term, one that raises the rules version, or one whose stamp lets the state expire reservations. There is no such
// tick while an entry is in flight, because its stamp may be late enough; run
// checks again when it has ended. The caller holds mu.
func (p *Proposer) tickDue(progress Progress, now time.Time, inFlight int) bool {
	if p.draining || now.Before(p.term.tickAfter) {
		return false
	}
	if p.term.opening {
		return true
	}
	raised := progress.ReturnsFor != 0 && p.returnsDue(progress.ReturnsFor) > progress.ReturnsFor // before the old time drops anything
	return inFlight == 0 && (raised || p.rulesDue(progress) != nil || p.salesDue(progress) != 0 || progress.HasDue && p.clock.Until(tickAt(progress)) == 0)
}

// tickAt is the stamp that a tick needs. It must be new, because the state does
// only a limited amount of work per stamp.
func tickAt(progress Progress) allocator.Millis {
	return max(progress.Due, progress.Now+1)
}

// armTick sets or stops the timer for the next tick. Until the shard uses the newest rules it looks now and then whether the cluster has a newer
// format, and while sales are stopped whether they were resumed. The caller holds mu.
func (p *Proposer) armTick(progress Progress, now time.Time, inFlight int) {
	p.ticker.Stop()
	if p.draining || inFlight > 0 || !progress.HasDue && progress.Rules == allocator.NewestRules && !progress.SalesTurn.Stopped() && !p.term.opening {
		return
	}
	wait := p.term.tickAfter.Sub(now)
	if !p.term.opening {
		next := tickCheck
		if progress.HasDue {
			next = min(next, p.clock.Until(tickAt(progress)))
		}
		wait = max(wait, next)
	}
	p.ticker.Reset(max(0, wait))
}
