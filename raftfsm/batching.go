package raftfsm

import (
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/raftfsm/outcome"
)

// results extracts the entry's results from Raft's response. It returns an error if the shard is being restored, or
// if the state machine has failed.
func (f *inflight) results(response any) (*AppliedEntry, error) {
	want := len(f.items) + len(f.own)
	if response == errClosed { //nolint:errorlint // The state machine returns this error unwrapped.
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
	default: // A wake-up is already pending.
	}
}

// proposeNext proposes one entry. It returns false if no entry can be proposed now.
func (p *Proposer) proposeNext() bool {
	// Read the progress before locking, so that submitters do not wait for the state machine.
	progress := p.fsm.Progress()
	f, late := p.nextEntry(progress)
	p.backlog.finish(late, outcome.NotApplied, outcome.Deadline)
	if f == nil {
		return false
	}
	p.propose(f)
	return true
}

// nextEntry starts an entry for queued items or for a tick. The entry is nil if there is nothing to propose, or if
// too many entries are in flight. It also returns the items whose deadline has passed.
func (p *Proposer) nextEntry(progress Progress) (f *inflight, late []*Item) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	inFlight := p.backlog.inFlight() // The count cannot rise meanwhile, because entries start only here.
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
	f.opening = p.term.opening
	f.own = p.ownCommands(progress, inFlight)
	p.term.opening = false
	return f, late
}

// ownCommands returns the commands that the proposer puts into an entry before the items. The state hash check
// comes first, to be as close as possible to its checkpoint. The other commands bring the shard's rules version,
// sales state and return window up to date with the cluster. The caller holds mu.
func (p *Proposer) ownCommands(progress Progress, inFlight int) (own [][]byte) {
	if audit := p.auditCommand(progress); audit != nil {
		own = append(own, audit)
	}
	// In a new shard this is the very first command, which lets the shard accept idempotency keys of any age.
	if raise := p.rulesDue(progress); raise != nil {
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

// wantedReturnWindow returns the return window that the shard should have, given its current one. A shorter window
// purges receipts permanently, and this node's configuration may be stale. The proposer therefore only lengthens
// the window, or replaces the ledger's placeholder value. The code that shortens the window proposes that change
// itself.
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

// rulesUpgradeCommand returns the command that brings the shard's rules up to the cluster's format. It returns nil
// if the rules are up to date.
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

// missedSalesGeneration returns the cluster's sales generation if it is newer than the shard's. Otherwise it
// returns zero.
func (p *Proposer) salesDue(progress Progress) allocator.SalesTurn {
	if now := p.fsm.cfg.SalesTurn; now != nil && now() > progress.SalesTurn {
		return now()
	}
	return 0
}

// stateHashCommand returns an encoded VerifyStateHash for the last checkpoint, which makes every replica compare
// its state with the leader's. It returns nil if there is no checkpoint or if that one was already proposed. The
// caller holds mu.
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
	f.times.Proposed = time.Now() // The entry's items are final at this point.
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

// awaitEntry waits until an entry is applied or fails, and then completes its items.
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
		f.times.Applying = applied.began
		c.Times = &f.times
	} else {
		p.failed(f)
	}
	open := p.backlog.end(f, err == nil)
	// Do this before the items' callbacks, so that they do not delay the next entry.
	p.wakeUp()
	if open {
		p.backlog.deliver(f, applied, c)
	}
}

// handleFailedEntry delays the next tick. If the failed entry was the first of the term, the next entry takes that
// role.
func (p *Proposer) failed(f *inflight) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.term.tickAfter = time.Now().Add(tickRetry)
	p.term.opening = p.term.opening || f.opening
}

// isTickDue reports whether to propose a tick, which is an entry without items. A tick starts a term, carries the
// proposer's own commands, or advances log time so that reservations expire.
//
// Except for the start of a term, no tick is due while an entry is in flight, because that entry's timestamp may be
// late enough. The run loop checks again when the entry has ended. The caller holds mu.
func (p *Proposer) tickDue(progress Progress, now time.Time, inFlight int) bool {
	if p.draining || now.Before(p.term.tickAfter) {
		return false
	}
	if p.term.opening {
		return true
	}
	// A longer return window must reach the shard before the current one purges any receipts.
	raised := progress.ReturnsFor != 0 && p.returnsDue(progress.ReturnsFor) > progress.ReturnsFor
	if inFlight != 0 {
		return false
	}
	if raised || p.rulesDue(progress) != nil || p.salesDue(progress) != 0 {
		return true
	}
	return progress.HasDue && p.clock.Until(tickAt(progress)) == 0
}

// nextTickTime returns the earliest useful timestamp for a tick. It is later than the current log time, because the
// state does only a limited amount of work per timestamp.
func tickAt(progress Progress) allocator.Millis {
	return max(progress.Due, progress.Now+1)
}

// armTick sets or stops the timer for the next tick. Until the shard uses the newest rules, the timer also polls
// for a newer cluster format. While sales are stopped, it polls for their resumption. The caller holds mu.
func (p *Proposer) armTick(progress Progress, now time.Time, inFlight int) {
	p.ticker.Stop()
	needsPolling := progress.Rules != allocator.NewestRules || progress.SalesTurn.Stopped()
	needsTick := progress.HasDue || needsPolling || p.term.opening
	if p.draining || inFlight > 0 || !needsTick {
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
