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
	delay   transferDelay

	hasLoggedCPUWait bool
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
	cluster := p.replica.env.cluster()
	have, want := p.describeServers(ctx, cluster)
	action, server := placement.NextAction(have, want, p.self)
	changesMembership := action != placement.Wait && action != placement.TransferLeadership
	facts := p.replica.describeGroup(cluster)
	if action == placement.TransferLeadership {
		facts.AllowOutgoingSuccessors()
	} else if server != "" {
		facts.MarkMoving()
	}
	triedTransfer := p.reviewLeadership(ctx, facts)
	if triedTransfer || !changesMembership {
		return false
	}
	if action == placement.Remove && p.awaitsBackfill(ctx, server, have, want) {
		if !slices.Contains(p.replica.otherVoters(), server) {
			return false
		}
		// With an additional voter, the loss of one zone could cost the quorum, and a backfill can take an hour.
		action = placement.Demote
	}
	description := membershipChangeLogMessages[action]
	if err := p.group.ChangeMembership(ctx, action, server); err != nil {
		p.replica.log.Info("cannot change Raft group membership yet", "change", description, "replica", server, "error", err)
		return false
	}
	p.replica.log.Info(description, "replica", server)
	return true
}

// describeServers returns the current and the wanted members of the group.
func (p *placer) describeServers(ctx context.Context, c *clusterconfig.Cluster) (have, want []placement.Server) {
	connected := p.replica.env.connectedPeers()
	describe := func(name string) placement.Server {
		member, isMember := c.Member(clusterconfig.NodeOf(name))
		isConnected := isMember && member.ServerID() == name && slices.Contains(connected, member.ID)
		return placement.Server{Name: name, Node: string(clusterconfig.NodeOf(name)), Zone: member.Zone, Reachable: name == p.self || isConnected}
	}
	for _, name := range c.ServerIDs(p.replica.shard) {
		want = append(want, describe(name))
	}
	for _, current := range p.group.Servers() {
		s := describe(current.Name)
		s.Voter = current.Voter
		s.CaughtUp = !s.Voter && s.Reachable && placement.HasServer(want, s.Name) && p.isReadyToVote(ctx, s.Name)
		have = append(have, s)
	}
	return have, want
}

// awaitsBackfill reports whether an old replica must stay in the group, because a wanted replica may still need its
// event history. A group with an unreachable voter does not wait, because removals precede its repair.
func (p *placer) awaitsBackfill(ctx context.Context, oldServer string, have, want []placement.Server) bool {
	var wantedPeers []shardrpc.NodeID
	for _, s := range have {
		if !s.Reachable && (s.Voter || s.Name == oldServer) {
			return false
		}
		if s.Voter && s.Name != p.self && placement.HasServer(want, s.Name) {
			wantedPeers = append(wantedPeers, clusterconfig.NodeOf(s.Name))
		}
	}
	statuses := p.replica.probe(ctx, wantedPeers...)
	isBackfilling := func(s shardrpc.ShardStatus) bool { return s.Shard == p.replica.shard && s.BackfillPercent != nil }
	return len(statuses) < len(wantedPeers) || p.replica.backfill.percent() != nil ||
		slices.ContainsFunc(statuses, func(s shardrpc.Status) bool { return slices.ContainsFunc(s.Shards, isBackfilling) })
}

// membershipChangeLogMessages contains the log message for each membership change.
var membershipChangeLogMessages = map[placement.Action]string{
	placement.AddNonvoter: "adding replica as a non-voter",
	placement.Promote:     "promoting replica to voter",
	placement.Demote:      "keeping replica as a non-voter until its event history is copied",
	placement.Remove:      "removing replica",
}

// isReadyToVote reports whether a non-voter has caught up and would vote.
func (p *placer) isReadyToVote(ctx context.Context, server string) bool {
	if !p.group.IsServerCaughtUp(server) {
		return false
	}
	statuses := p.replica.probe(ctx, clusterconfig.NodeOf(server))
	return len(statuses) > 0 && p.replica.votingReplicaOf(&statuses[0]) != nil
}
