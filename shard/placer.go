package shard

import (
	"context"
	"fmt"
	"slices"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/raftgroup"
	"stockade/shard/shardrpc"
)

const (
	// placementInterval is how often a leader compares its Raft group with the cluster configuration.
	placementInterval = time.Second
	// leaderTransferDelay is how long another replica must be the preferred leader before it receives leadership.
	// It is longer than a restarted node needs to catch up. A transfer pauses sales, so each failed attempt doubles
	// the delay for that replica, at most maxLeaderTransferDelayDoublings times.
	leaderTransferDelay             = 5 * time.Second
	maxLeaderTransferDelayDoublings = 4
)

// placer moves a shard's Raft group to the nodes that the cluster configuration assigns to it. It runs on the
// leader for one term. Each step is derived only from the current and the wanted members, so the next leader can
// continue an unfinished move.
type placer struct {
	replica *replica
	group   *raftgroup.Group
	self    string // The Raft server ID of this replica.
	term    uint64
	// leaderTransferWantedSince is when another replica became the preferred leader, or the time of the last transfer
	// attempt. It is zero while this replica should lead.
	leaderTransferWantedSince time.Time
	failedLeaderTransfers     map[string]int // The number of failed leadership transfers, by server ID.
}

func newPlacer(r *replica, term uint64) *placer {
	return &placer{
		replica:               r,
		group:                 r.group,
		self:                  string(r.env.groupConfig.Self),
		term:                  term,
		failedLeaderTransfers: make(map[string]int),
	}
}

// run adjusts the group until the term ends.
func (p *placer) run(ctx context.Context) {
	tick := time.NewTicker(placementInterval)
	defer tick.Stop()
	for {
		for ctx.Err() == nil && p.applyNextChange(ctx) { // Apply changes until none is possible.
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// applyNextChange performs the next membership change or leadership transfer. It reports whether the membership
// changed.
func (p *placer) applyNextChange(ctx context.Context) bool {
	want := p.wantedServers(p.replica.env.cluster())
	have, index := p.group.Servers()
	for i, s := range have {
		have[i].CaughtUp = !s.Voter && slices.Contains(want, s.Name) && p.isReadyToVote(ctx, s.Name)
	}
	action, server := placement.NextAction(have, want, p.self)
	switch action {
	case placement.TransferLeadership:
		p.maybeTransferLeadership(ctx, server)
		return false
	case placement.Wait:
		if server == "" && want[0] != p.self {
			p.maybeTransferLeadership(ctx, want[0])
		} else {
			p.leaderTransferWantedSince = time.Time{}
		}
		return false
	}
	description := membershipChangeLogMessages[action]
	if err := p.group.ChangeMembership(ctx, action, server, index); err != nil {
		p.replica.log.Info("cannot change Raft group membership yet", "change", description, "replica", server, "error", err)
		return false
	}
	p.replica.log.Info(description, "replica", server)
	return true
}

// membershipChangeLogMessages contains the log message for each membership change.
var membershipChangeLogMessages = map[placement.Action]string{
	placement.AddNonvoter: "adding replica as a non-voter",
	placement.Promote:     "promoting replica to voter",
	placement.Remove:      "removing replica",
}

// wantedServers returns the server IDs that c assigns to the shard, with the best candidate for leadership first.
func (p *placer) wantedServers(c *clusterconfig.Cluster) []string {
	servers := c.ServerIDs(p.replica.shard)
	penalty := func(server string) int {
		node := clusterconfig.NodeOf(server)
		switch m, _ := c.Member(node); {
		case !p.group.IsServerCaughtUp(server):
			return 3
		case m.State != clusterconfig.Serving:
			return 2
		case p.replica.env.reachability.isPartitioned(node):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(servers, func(a, b string) int { return penalty(a) - penalty(b) })
	return servers
}

// isReadyToVote reports whether a replica has caught up and would vote. A replica that is being rebuilt does not
// vote.
func (p *placer) isReadyToVote(ctx context.Context, server string) bool {
	if !p.group.IsServerCaughtUp(server) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for _, status := range p.replica.env.fetchStatuses(ctx, []shardrpc.NodeID{clusterconfig.NodeOf(server)}) {
		for _, s := range status.Shards {
			if s.Shard == p.replica.shard {
				return !s.Rebuilding
			}
		}
	}
	return false
}

// maybeTransferLeadership transfers leadership to a server once the transfer delay has passed and the server is
// ready. It first stops the proposer and waits for the proposals in flight, so that no outcome becomes unknown.
func (p *placer) maybeTransferLeadership(ctx context.Context, to string) {
	if p.leaderTransferWantedSince.IsZero() {
		p.leaderTransferWantedSince = time.Now()
	}
	delay := leaderTransferDelay << min(p.failedLeaderTransfers[to], maxLeaderTransferDelayDoublings)
	if time.Since(p.leaderTransferWantedSince) < delay || !p.isReadyToVote(ctx, to) {
		return
	}
	p.leaderTransferWantedSince = time.Now()
	p.replica.log.Info("transferring leadership", "replica", to)
	p.replica.proposer.StopLeading(shardrpc.ReasonNotReady)
	err := p.group.Barrier(ctx)
	if err == nil {
		err = p.group.TransferLeadership(ctx, to)
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	p.failedLeaderTransfers[to]++
	if restartErr := p.replica.proposer.StartLeading(p.term); restartErr != nil {
		err = fmt.Errorf("%w; %w", err, restartErr)
	}
	p.replica.log.Info("leadership transfer failed", "replica", to, "error", err)
}
