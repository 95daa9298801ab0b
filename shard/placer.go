package shard

import (
	"context"
	"maps"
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
	if !p.group.IsLeader() { // On a slow disk, the context of a term ends late, because Raft first writes the next term.
		return false
	}
	want := p.wantedServers(p.replica.env.cluster())
	if successor := p.successorOfSlowLeader(ctx, want); successor != "" {
		p.replica.lastTakeoverRequest = time.Now()
		p.replica.log.Info("giving up leadership because the disk is slow", "replica", successor)
		p.transferLeadership(ctx, successor, p.transferWithoutDisk)
		return false
	}
	have := p.group.Servers()
	for i, s := range have {
		have[i].CaughtUp = !s.Voter && slices.Contains(want, s.Name) && len(p.readyServers(ctx, s.Name)) > 0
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
		member, _ := env.cluster().Member(node)
		switch {
		case s.Name == p.self:
		case !s.Voter || member.ServerID() != s.Name || !slices.Contains(connected, node):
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

// wantedServers returns the server IDs that c assigns to the shard, with the best candidate for leadership first.
func (p *placer) wantedServers(c *clusterconfig.Cluster) []string {
	servers := c.ServerIDs(p.replica.shard)
	slices.SortStableFunc(servers, func(a, b string) int { return p.penalty(c, a) - p.penalty(c, b) })
	return servers
}

// penalty returns how unsuitable a server is as the leader. It is 0 for a healthy server.
func (p *placer) penalty(c *clusterconfig.Cluster, server string) int {
	node := clusterconfig.NodeOf(server)
	switch m, _ := c.Member(node); {
	case !p.group.IsServerCaughtUp(server):
		return 6
	case m.State != clusterconfig.Serving:
		return 5
	case p.replica.env.reachability.isPartitioned(node):
		return 4
	}
	total := 0 // The disks still decide if all links are poor.
	if p.replica.env.links.isPoor(node) {
		total += 2
	}
	if p.replica.env.disks.isSlow(node) {
		total++
	}
	return total
}

// readyServer is a replica that has caught up and would vote, with the current state of its disk.
type readyServer struct {
	name string
	disk peerDisk
}

// readyServers returns those of the given other servers that have caught up and would vote. A replica that is being
// rebuilt does not vote.
func (p *placer) readyServers(ctx context.Context, servers ...string) (ready []readyServer) {
	names := make(map[shardrpc.NodeID]string)
	for _, server := range servers {
		if p.group.IsServerCaughtUp(server) {
			names[clusterconfig.NodeOf(server)] = server
		}
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	isReady := func(s shardrpc.ShardStatus) bool { return s.Shard == p.replica.shard && !s.Rebuilding && !s.CatchingUp }
	for _, status := range p.replica.env.fetchStatuses(ctx, slices.Collect(maps.Keys(names))) {
		if slices.ContainsFunc(status.Shards, isReady) {
			ready = append(ready, readyServer{names[status.Node], diskOf(&status)})
		}
	}
	return ready
}

// readyVoters returns the other voters that have caught up and would vote, and the number of all voters.
func (p *placer) readyVoters(ctx context.Context) (ready []readyServer, voters int) {
	var others []string
	for _, s := range p.group.Servers() {
		if s.Voter && s.Name != p.self {
			others = append(others, s.Name)
		}
	}
	return p.readyServers(ctx, others...), len(others) + 1
}
