package shard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// This file has the methods that decide when and how leadership moves. placement.ChooseSuccessor decides where.

const (
	// leaderTransferDelay is how long a transfer must promise a gain before a leader that can stay hands over.
	// It is longer than a restarted node needs to catch up. leaderBackoff can add to it.
	leaderTransferDelay = 5 * time.Second
	// slowDiskFlushTimeout is how long a leader with a slow disk waits for the proposals in flight before it gives up
	// leadership. takeoverTimeout is how long it then waits for its term to end.
	slowDiskFlushTimeout = 500 * time.Millisecond
	takeoverTimeout      = 2 * time.Second
	// minTakeoverInterval limits how often a replica asks for a takeover. A takeover that fails can make the same
	// replica the leader of another term.
	minTakeoverInterval = 10 * time.Second
)

// handOverLeadership transfers leadership away from a replica that is stopping or cannot serve. It calls beforeTransfer
// once it has chosen the successor, so that the choice does not prolong a pause of sales. A replica that does not lead, or
// is the only voter, only calls beforeTransfer.
//
// If there is no successor at all, Raft chooses the most up-to-date voter. An election would choose no better, and would
// pause sales for longer.
func (r *replica) handOverLeadership(ctx context.Context, beforeTransfer func()) error {
	var successor string
	if r.group.IsLeader() {
		facts := r.describeGroup(r.env.cluster())
		r.probeFollowers(ctx, facts, func(v placement.Voter) bool { return isCaughtUp(v) || v.Connected })
		successor = placement.ChooseSuccessor(facts, placement.MustLeave)
	}
	beforeTransfer()
	err := r.group.TransferLeadership(ctx, successor)
	if err != nil && successor != "" {
		r.backoff.recordFailure(successor)
	}
	return err
}

// reviewLeadership transfers leadership if another voter should lead, and reports whether it has tried to. It requests
// the statuses of the followers at most once.
func (p *placer) reviewLeadership(ctx context.Context, facts *placement.Group) bool {
	r := p.replica
	mayRebalance := p.delay.hasPassed(facts.PossibleGain())
	mayEscape := facts.Leader.SlowDisk && time.Since(r.lastTakeoverRequest) >= minTakeoverInterval
	mayBeRecovering := func(v placement.Voter) bool { return v.BackedOff && isCaughtUp(v) }
	if mayRebalance || mayEscape || slices.ContainsFunc(facts.Followers, mayBeRecovering) {
		r.probeFollowers(ctx, facts, isCaughtUp)
	}
	r.backoff.update(facts.Followers)
	return mayEscape && p.escapeSlowDisk(ctx, facts) || mayRebalance && p.rebalance(ctx, facts)
}

// escapeSlowDisk asks a successor to take over at once. It returns false if there is none.
func (p *placer) escapeSlowDisk(ctx context.Context, facts *placement.Group) bool {
	successor := placement.ChooseSuccessor(facts, placement.EscapeSlowDisk)
	if successor == placement.Stay {
		return false
	}
	p.replica.lastTakeoverRequest = time.Now()
	p.replica.log.Info("giving up leadership because the disk is slow", "replica", successor)
	p.transferLeadership(ctx, successor, p.transferWithoutDisk)
	return true
}

// rebalance transfers leadership to a better leader. It returns false if there is none.
func (p *placer) rebalance(ctx context.Context, facts *placement.Group) bool {
	successor := placement.ChooseSuccessor(facts, placement.Rebalance)
	if successor == placement.Stay {
		p.logCPUWait(facts)
		if facts.PossibleGain() == placement.EvenLoad {
			p.delay.restart() // This state lasts as long as a node is down, so it is checked less often.
		}
		return false
	}
	p.replica.log.Info("transferring leadership", "replica", successor)
	p.transferLeadership(ctx, successor, p.transferAfterFlush)
	return true
}

// logCPUWait logs once per term that only a lack of CPU time prevents a transfer. No status shows that reason.
func (p *placer) logCPUWait(facts *placement.Group) {
	if p.hasLoggedCPUWait || !facts.LeaderSaturated {
		return
	}
	unsaturated := *facts
	unsaturated.LeaderSaturated = false
	if successor := placement.ChooseSuccessor(&unsaturated, placement.Rebalance); successor != placement.Stay {
		p.hasLoggedCPUWait = true
		p.replica.log.Info("postponing the leadership transfer until this node or its successor has spare CPU time", "replica", successor)
	}
}

// transferDelay measures for how long a transfer has promised a gain.
type transferDelay struct {
	gain  placement.Gain
	since time.Time
}

// hasPassed records the gain that is possible now, and reports whether it has been possible for leaderTransferDelay.
func (d *transferDelay) hasPassed(gain placement.Gain) bool {
	if gain > d.gain {
		d.restart()
	}
	d.gain = gain
	return gain != placement.NoGain && time.Since(d.since) >= leaderTransferDelay
}

func (d *transferDelay) restart() { d.since = time.Now() }

// transferLeadership stops the proposer and calls transfer. If this replica remains the leader, it resumes proposing.
func (p *placer) transferLeadership(ctx context.Context, to string, transfer func(context.Context, string) error) {
	p.delay.restart()
	p.replica.proposer.StopLeading(shardrpc.ReasonNotReady)
	err := transfer(ctx, to)
	if err == nil || ctx.Err() != nil || !p.group.IsLeader() {
		return
	}
	p.replica.backoff.recordFailure(to)
	if restartErr := p.replica.proposer.StartLeading(p.term); restartErr != nil {
		err = fmt.Errorf("%w; %w", err, restartErr)
	}
	p.replica.log.Info("leadership transfer failed", "replica", to, "error", err)
}

// transferAfterFlush waits for the proposals in flight, so that no outcome becomes unknown, and then transfers
// leadership. The proposer must be stopped.
func (p *placer) transferAfterFlush(ctx context.Context, to string) error {
	if err := p.group.Barrier(ctx); err != nil {
		return err
	}
	return p.group.TransferLeadership(ctx, to)
}

// transferWithoutDisk transfers leadership even if this node cannot commit anything in time. Clients retry the
// proposals that are still in flight. The proposer must be stopped.
func (p *placer) transferWithoutDisk(ctx context.Context, to string) error {
	flushCtx, cancelFlush := context.WithTimeout(ctx, slowDiskFlushTimeout)
	defer cancelFlush()
	_ = p.group.Barrier(flushCtx) // The transfer continues in any case.
	p.replica.proposer.StopLeading(shardrpc.ReasonNotLeader)

	ctx, cancel := context.WithTimeout(ctx, takeoverTimeout)
	defer cancel()
	if err := p.group.RequestTakeover(ctx, to); err != nil {
		return err
	}
	<-ctx.Done() // The caller ignores the error if the term has ended.
	return errNoTakeover
}

var errNoTakeover = errors.New("the other replica has not taken over")
