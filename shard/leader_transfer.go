package shard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// This file has the methods with which a placer moves leadership to another replica.

const (
	// leaderTransferDelay is how long another replica must be the preferred leader before it receives leadership.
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

// isBottleneck reports whether a quorum without the given server has much faster disks than that server. The argument
// others lists the ready voters other than the leader.
func (p *placer) isBottleneck(server string, others []probedServer, voters int) bool {
	self := probedServer{name: p.self, disk: peerDisk{latency: p.replica.env.disks.latency()}}
	var sample placement.DiskSample
	var latencies []time.Duration
	for _, s := range append(slices.Clone(others), self) {
		if s.name == server {
			sample.Latency = s.disk.latency
		} else if s.disk.latency > 0 {
			latencies = append(latencies, s.disk.latency)
		}
	}
	sample.Baseline = placement.QuorumLatency(latencies, voters)
	return sample.IsSlow()
}

// successorOfSlowLeader returns the voter that should take over at once because this node's disk is slow, or "" if
// there is none. The other voters must form a fast quorum. Without one, commits would be no faster, and the successor
// would need the vote of this replica, which may have a longer log.
func (p *placer) successorOfSlowLeader(ctx context.Context, want []string) string {
	isSlow := p.replica.env.disks.isSlow(clusterconfig.NodeOf(p.self))
	if !isSlow || want[0] == p.self || time.Since(p.replica.lastTakeoverRequest) < minTakeoverInterval {
		return ""
	}
	others, voters := p.readyVoters(ctx)
	if !p.isBottleneck(p.self, others, voters) {
		return ""
	}
	for _, server := range want[:positionIn(want, p.self)] {
		isSuitable := func(s probedServer) bool { return s.name == server && s.canLead() && !s.disk.slow }
		if slices.ContainsFunc(others, isSuitable) && !p.replica.backoff.isWaiting(server) {
			return server
		}
	}
	return ""
}

// maybeTransferLeadership transfers leadership to the first of the candidates that can lead, once the transfer delay has
// passed.
func (p *placer) maybeTransferLeadership(ctx context.Context, candidates []string) {
	if p.leaderTransferWantedSince.IsZero() {
		p.leaderTransferWantedSince = time.Now()
	}
	if time.Since(p.leaderTransferWantedSince) < leaderTransferDelay {
		return
	}
	others, voters := p.readyVoters(ctx)
	if len(others) == 0 {
		p.maybeTransferWithoutStatuses(ctx, candidates)
		return
	}
	for _, to := range candidates {
		i := slices.IndexFunc(others, func(s probedServer) bool { return s.name == to })
		isUnfit := i >= 0 && others[i].fitness == unfitToLead
		isWaiting := p.replica.backoff.isWaiting(to)
		if isWaiting && !isUnfit && p.mayKeepLeading(to) {
			// The server is fit, or in one of its short outages. A transfer to the next candidate would only add an election.
			// If the outage lasts, the leaders stay unbalanced, which costs less.
			return
		}
		if i < 0 || isWaiting || !others[i].canLead() {
			continue
		}
		if p.hasSuitableDisk(others[i], others, voters) && !p.postponesBalancing(ctx, to) {
			p.replica.log.Info("transferring leadership", "replica", to)
			p.transferLeadership(ctx, to, p.transferAfterFlush)
		}
		return
	}
}

// maybeTransferWithoutStatuses lets a drained leader hand over although no other voter has reported that it is ready.
// Otherwise, a node that cannot open connections could never be drained.
func (p *placer) maybeTransferWithoutStatuses(ctx context.Context, candidates []string) {
	r := p.replica
	if self, _ := r.env.cluster().Member(clusterconfig.NodeOf(p.self)); self.State == clusterconfig.Serving {
		return
	}
	if to := r.chooseSuccessor(ctx); slices.Contains(candidates, to) && !r.backoff.isWaiting(to) {
		r.log.Info("transferring leadership", "replica", to)
		p.transferLeadership(ctx, to, p.transferAfterFlush)
	}
}

// updateBackoffs restarts the backoff of the voters that cannot lead now. A flapping node therefore receives leadership
// only after a whole backoff without an outage.
func (p *placer) updateBackoffs(ctx context.Context) {
	r := p.replica
	for _, server := range r.otherVoters() {
		switch {
		case r.env.disks.isSlow(clusterconfig.NodeOf(server)):
			r.backoff.clear(server) // The server gave up leadership on purpose, and the disk monitor delays its return.
		case r.backoff.isWaiting(server) && !slices.ContainsFunc(r.probeServers(ctx, server), probedServer.canLead):
			r.backoff.restart(server)
		}
	}
}

// mayKeepLeading reports whether this replica is assigned to the shard, and is as suitable a leader as another server.
func (p *placer) mayKeepLeading(other string) bool {
	r, c := p.replica, p.replica.env.cluster()
	return slices.Contains(c.ServerIDs(r.shard), p.self) && r.leaderPenalty(c, p.self) <= r.leaderPenalty(c, other)
}

// postponesBalancing reports whether a transfer would only balance the leaders, from a saturated node to a busy one. Such a
// transfer gains little, and tends to time out and to cause further elections.
func (p *placer) postponesBalancing(ctx context.Context, to string) bool {
	env := p.replica.env
	isPinned := env.cluster().PinnedLeader(int(p.replica.shard)) != ""
	if !env.cfg.cpuLoad().IsSaturated || isPinned || !p.mayKeepLeading(to) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	statuses := env.fetchStatuses(ctx, []shardrpc.NodeID{clusterconfig.NodeOf(to)})
	return !slices.ContainsFunc(statuses, func(s shardrpc.Status) bool { return s.HasSpareCPU })
}

// hasSuitableDisk reports whether the disk of a voter allows it to take over. A disk is known to be slow only after some
// seconds, so hasSuitableDisk checks the current latency too. A server that was chosen despite its slow disk is the best
// there is.
func (p *placer) hasSuitableDisk(server probedServer, others []probedServer, voters int) bool {
	isChosenDespiteDisk := p.replica.env.disks.isSlow(clusterconfig.NodeOf(server.name))
	return isChosenDespiteDisk || !server.disk.slow && !p.isBottleneck(server.name, others, voters)
}

// transferLeadership stops the proposer and calls transfer. If this replica remains the leader, it resumes proposing.
func (p *placer) transferLeadership(ctx context.Context, to string, transfer func(context.Context, string) error) {
	p.leaderTransferWantedSince = time.Now()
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
