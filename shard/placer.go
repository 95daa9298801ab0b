package shard

import (
	"context"
	"slices"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/raftgroup"
	"stockade/shard/shardrpc"
)

// placementInterval is how often a leader compares its Raft group with the cluster configuration.
const placementInterval = time.Second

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
}

func newPlacer(r *replica, term uint64) *placer {
	return &placer{replica: r, group: r.group, self: string(r.env.groupConfig.Self), term: term}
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
	if !p.group.IsLeader() { // On a slow disk, the context of a term ends late, because Raft first writes the next term.
		return false
	}
	want := p.replica.wantedServers(p.replica.env.cluster())
	p.updateBackoffs(ctx)
	if successor := p.successorOfSlowLeader(ctx, want); successor != "" {
		p.replica.lastTakeoverRequest = time.Now()
		p.replica.log.Info("giving up leadership because the disk is slow", "replica", successor)
		p.transferLeadership(ctx, successor, p.transferWithoutDisk)
		return false
	}
	have := p.group.Servers()
	for i, s := range have {
		have[i].CaughtUp = !s.Voter && slices.Contains(want, s.Name) && p.isReadyToVote(ctx, s.Name)
	}
	betterLeaders := want[:positionIn(want, p.self)]
	action, server := placement.NextAction(have, want, p.self)
	switch action {
	case placement.TransferLeadership:
		p.maybeTransferLeadership(ctx, betterLeaders)
		return false
	case placement.Wait:
		if server == "" && want[0] != p.self {
			p.maybeTransferLeadership(ctx, betterLeaders)
		} else {
			p.leaderTransferWantedSince = time.Time{}
		}
		return false
	}
	if action == placement.Remove && p.awaitsBackfill(ctx, have, want) {
		return false
	}
	description := membershipChangeLogMessages[action]
	if err := p.group.ChangeMembership(ctx, action, server); err != nil {
		p.replica.log.Info("cannot change Raft group membership yet", "change", description, "replica", server, "error", err)
		return false
	}
	p.replica.log.Info(description, "replica", server)
	return true
}

// awaitsBackfill reports whether an old replica must stay in the group, because a wanted replica may still need its
// event history. A group with an unreachable server does not wait, because removals precede its repair.
func (p *placer) awaitsBackfill(ctx context.Context, have []placement.Server, want []string) bool {
	env := p.replica.env
	connected := env.connectedPeers()
	var wantedPeers []shardrpc.NodeID
	for _, s := range have {
		node := clusterconfig.NodeOf(s.Name)
		member, isMember := env.cluster().Member(node)
		switch {
		case s.Name == p.self:
		case !s.Voter || !isMember || member.ServerID() != s.Name || !slices.Contains(connected, node):
			return false
		case slices.Contains(want, s.Name):
			wantedPeers = append(wantedPeers, node)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	statuses := env.fetchStatuses(ctx, wantedPeers)
	isBackfilling := func(s shardrpc.ShardStatus) bool { return s.Shard == p.replica.shard && s.BackfillPercent != nil }
	return len(statuses) < len(wantedPeers) || p.replica.backfill.percent() != nil ||
		slices.ContainsFunc(statuses, func(s shardrpc.Status) bool { return slices.ContainsFunc(s.Shards, isBackfilling) })
}

// membershipChangeLogMessages contains the log message for each membership change.
var membershipChangeLogMessages = map[placement.Action]string{
	placement.AddNonvoter: "adding replica as a non-voter",
	placement.Promote:     "promoting replica to voter",
	placement.Remove:      "removing replica",
}

// wantedServers returns the server IDs that c assigns to the shard, with the best candidate for leadership first. The
// result is meaningful only on the leader.
func (r *replica) wantedServers(c *clusterconfig.Cluster) []string {
	return r.rankServers(c, r.leaderPenalty)
}

// rankServers returns the server IDs that c assigns to the shard, by ascending penalty and then in their assigned order.
func (r *replica) rankServers(c *clusterconfig.Cluster, penalty func(*clusterconfig.Cluster, string) int) []string {
	servers := c.ServerIDs(r.shard)
	slices.SortStableFunc(servers, func(a, b string) int { return penalty(c, a) - penalty(c, b) })
	return servers
}

// positionIn returns the position of a server in a ranking. A server that the ranking lacks comes last.
func positionIn(ranking []string, server string) int {
	if i := slices.Index(ranking, server); i >= 0 {
		return i
	}
	return len(ranking)
}

// leaderPenalty returns how unsuitable a server is as the leader. It is 0 for a healthy server. The result is meaningful
// only on the leader.
func (r *replica) leaderPenalty(c *clusterconfig.Cluster, server string) int {
	if !r.group.IsServerCaughtUp(server) {
		return 6
	}
	return r.nodePenalty(c, server)
}

// nodePenalty returns the part of leaderPenalty that every replica knows.
func (r *replica) nodePenalty(c *clusterconfig.Cluster, server string) int {
	node := clusterconfig.NodeOf(server)
	switch m, _ := c.Member(node); {
	case m.State != clusterconfig.Serving:
		return 5
	case r.env.reachability.isPartitioned(node):
		return 4
	}
	total := 0 // The disks still decide if all links are poor.
	if r.env.links.isPoor(node) {
		total += 2
	}
	if r.env.disks.isSlow(node) {
		total++
	}
	return total
}

// readyVoters returns the other voters that have caught up and would vote, and the number of all voters.
func (p *placer) readyVoters(ctx context.Context) (ready []probedServer, voters int) {
	others := p.replica.otherVoters()
	ready = slices.DeleteFunc(p.replica.probeServers(ctx, others...), func(s probedServer) bool { return !s.wouldVote })
	return ready, len(others) + 1
}

// isReadyToVote reports whether a non-voter has caught up and would vote.
func (p *placer) isReadyToVote(ctx context.Context, server string) bool {
	return slices.ContainsFunc(p.replica.probeServers(ctx, server), func(s probedServer) bool { return s.wouldVote })
}
