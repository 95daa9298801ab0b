package shardrpc

import "time"

// pendingProposal is a proposal in flight, together with the outcomes of its earlier attempts. Each step gets its own copy, so
// it needs no lock.
type pendingProposal struct {
	d            *Dispatcher
	p            *Proposal
	deadline     time.Time
	mayFailEarly bool // the result of Proposal.MayFailEarly at the start

	maybeApplied         bool      // Some attempt had an unknown outcome.
	unknownOutcomeReason Reason    // reason of the last unknown outcome
	followedHint         bool      // The last retry followed a leader hint.
	lastReason           Reason    // why the last attempt failed
	unavailableSince     time.Time // the start of the outage that the last attempt reported
}

// only returns the state with which one of the commands continues.
func (f pendingProposal) only(index int) pendingProposal {
	f.p = f.p.Only(index)
	return f
}

// start makes the first attempt at a shard.
func (f pendingProposal) start(now time.Time) {
	switch {
	case int(f.p.Shard) >= f.d.dir.Shards():
		f.finishAll(Response{Outcome: NotApplied, Reason: ReasonInvalid, Shard: f.p.Shard})
	case !f.deadline.After(now):
		f.giveUp(ReasonDeadline)
	default:
		f.startAttempt(now)
	}
}

// startAttempt sends the commands to the presumed leader, or queues them if no leader is known.
func (f pendingProposal) startAttempt(now time.Time) {
	if f.shouldAbandon() {
		f.giveUp(ReasonDeadline)
		return
	}
	if id, node, ok := f.d.dir.Leader(f.p.Shard); ok {
		f.sendTo(id, node, now)
		return
	}
	if f.lastReason == ReasonNone { // The reason of an earlier attempt is more informative.
		f.lastReason = ReasonNotLeader
	}
	for i := range f.p.Commands {
		f.only(i).waitForLeader()
	}
}

// shouldAbandon reports whether to stop retrying because the caller has stopped waiting. An unkeyed reservation
// that may have been applied is never abandoned.
func (f pendingProposal) shouldAbandon() bool {
	if f.p.Abandoned == nil || !f.p.Abandoned.Load() {
		return false
	}
	return !f.maybeApplied || !f.p.UnkeyedReservation
}

// giveUp finishes commands that no node has at the moment. ReasonDeadline is replaced by the reason of the last failure, if
// there is one.
func (f pendingProposal) giveUp(reason Reason) {
	r := Response{Outcome: NotApplied, Reason: reason, Shard: f.p.Shard}
	if reason == ReasonDeadline && f.lastReason != ReasonNone && !f.maybeApplied {
		r.Reason, r.UnavailableSince = f.lastReason, f.unavailableSince
	}
	f.finishAll(r)
}

// finishAll finishes all commands with the failure r. If any attempt may have been applied, the outcome becomes Unknown.
func (f pendingProposal) finishAll(r Response) {
	if f.maybeApplied {
		r.Outcome, r.Reason = Unknown, f.unknownOutcomeReason
	}
	for i := range f.p.Commands {
		f.finish(i, r)
	}
}

// finish counts a failed command and calls Done. It adds the start of the outage if the directory knows it. With
// ReasonStockUnreachable, a start time reported by the home shard takes precedence.
func (f pendingProposal) finish(index int, r Response) {
	f.d.countInFlight(-1)
	f.d.proposalCounters.count(r, 1)
	if r.UnavailableSince.IsZero() || r.Reason != ReasonStockUnreachable {
		if _, since := f.d.dir.Outage(r.Shard); !since.IsZero() {
			r.UnavailableSince = since
		}
	}
	f.p.Done(index, r)
}
