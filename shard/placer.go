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
	want := cluster.ServerIDs(p.replica.shard)
	have := p.group.Servers()
	for i, s := range have {
		have[i].CaughtUp = !s.Voter && slices.Contains(want, s.Name) && p.isReadyToVote(ctx, s.Name)
	}
	action, server := placement.NextAction(have, want, p.self)
	changesMembership := action != placement.Wait && action != placement.TransferLeadership
	awaitsNewReplica := action == placement.Wait && server != ""
	triedTransfer := p.reviewLeadership(ctx, cluster, changesMembership || awaitsNewReplica)
	if triedTransfer || !changesMembership {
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
	statuses := p.replica.probe(ctx, wantedPeers...)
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

// isReadyToVote reports whether a non-voter has caught up and would vote.
func (p *placer) isReadyToVote(ctx context.Context, server string) bool {
	if !p.group.IsServerCaughtUp(server) {
		return false
	}
	statuses := p.replica.probe(ctx, clusterconfig.NodeOf(server))
	return len(statuses) > 0 && p.replica.votingReplicaOf(&statuses[0]) != nil
}
