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
	// It is longer than a restarted node needs to catch up. A transfer pauses sales, so each failed attempt doubles
	// the delay for that replica, at most maxLeaderTransferDelayDoublings times.
	leaderTransferDelay             = 5 * time.Second
	maxLeaderTransferDelayDoublings = 4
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
func (p *placer) isBottleneck(server string, others []readyServer, voters int) bool {
	self := readyServer{p.self, peerDisk{latency: p.replica.env.disks.latency()}}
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
	for _, server := range want {
		if server == p.self {
			break
		}
		if slices.ContainsFunc(others, func(s readyServer) bool { return s.name == server && !s.disk.slow }) {
			return server
		}
	}
	return ""
}

// maybeTransferLeadership transfers leadership to a server once the transfer delay has passed and the server is
// ready.
func (p *placer) maybeTransferLeadership(ctx context.Context, to string) {
	if p.leaderTransferWantedSince.IsZero() {
		p.leaderTransferWantedSince = time.Now()
	}
	delay := leaderTransferDelay << min(p.failedLeaderTransfers[to], maxLeaderTransferDelayDoublings)
	if time.Since(p.leaderTransferWantedSince) < delay || p.postponesBalancing(ctx, to) || !p.isReadyToLead(ctx, to) {
		return
	}
	p.replica.log.Info("transferring leadership", "replica", to)
	p.transferLeadership(ctx, to, p.transferAfterFlush)
}

// postponesBalancing reports whether a transfer would only balance the leaders, from a saturated node to a busy one. Such a
// transfer gains little, and tends to time out and to cause further elections.
func (p *placer) postponesBalancing(ctx context.Context, to string) bool {
	env := p.replica.env
	if !env.cfg.cpuLoad().IsSaturated {
		return false
	}
	c := env.cluster()
	mayKeepLeading := slices.Contains(c.ServerIDs(p.replica.shard), p.self) && c.PinnedLeader(int(p.replica.shard)) == ""
	if !mayKeepLeading || p.penalty(c, p.self) > p.penalty(c, to) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	statuses := env.fetchStatuses(ctx, []shardrpc.NodeID{clusterconfig.NodeOf(to)})
	return !slices.ContainsFunc(statuses, func(s shardrpc.Status) bool { return s.HasSpareCPU })
}

// isReadyToLead reports whether a voter can take over. A disk is known to be slow only after some seconds, so
// isReadyToLead checks the current latency too. A server that was chosen despite its slow disk is the best there is.
func (p *placer) isReadyToLead(ctx context.Context, server string) bool {
	others, voters := p.readyVoters(ctx)
	i := slices.IndexFunc(others, func(s readyServer) bool { return s.name == server })
	if i < 0 {
		return false
	}
	isChosenDespiteDisk := p.replica.env.disks.isSlow(clusterconfig.NodeOf(server))
	return isChosenDespiteDisk || !others[i].disk.slow && !p.isBottleneck(server, others, voters)
}

// transferLeadership stops the proposer and calls transfer. If this replica remains the leader, it resumes proposing.
func (p *placer) transferLeadership(ctx context.Context, to string, transfer func(context.Context, string) error) {
	p.leaderTransferWantedSince = time.Now()
	p.replica.proposer.StopLeading(shardrpc.ReasonNotReady)
	err := transfer(ctx, to)
	if err == nil || ctx.Err() != nil || !p.group.IsLeader() {
		return
	}
	p.failedLeaderTransfers[to]++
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
